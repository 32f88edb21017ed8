# Each target is one or two commands; `make help` lists them.
TARGET  := x86_64-unknown-linux-gnu
BINARY  := $(or $(CARGO_TARGET_DIR),target)/$(TARGET)/release/baton
DESTDIR ?=
PREFIX  ?= /usr
OCF_DIR ?= $(PREFIX)/lib/ocf/resource.d/baton
SBIN    := $(DESTDIR)$(PREFIX)/sbin
AGENTS  := $(DESTDIR)$(OCF_DIR)
SHARE   := $(DESTDIR)$(PREFIX)/share
UNITS   := $(DESTDIR)$(PREFIX)/lib/systemd/system
DOC     := $(SHARE)/doc/baton
STAGE   := stage
RUST_NOTICES = $(wildcard $(shell rustc --print sysroot)/share/doc/rust/COPYRIGHT-library.html)

.DEFAULT_GOAL := help
.PHONY: help build check audit test demo bench soak install stage packages test-versions test-more clean $(BINARY)

help: ## this text
	@sed -nE 's/^([a-z-]+):.*## (.*)/  make \1\t\2/p' $(MAKEFILE_LIST) | expand -t 23

build: $(BINARY) ## the static binary, in target/

$(BINARY):
	cargo build --release

check: ## the fast inner loop: format, lints, unit and contract tests; no cluster; installs what is missing
	tests/setup check
	cargo fmt --check
	rustfmt --check --edition 2024 src/cloud/*.rs src/fence/backend/*.rs src/fence/backend/*/mod.rs
	cargo clippy --all-targets -- -D warnings
	cargo test --bins --test contract --test metadata --test tidy

# Advisories need a database from the network: cargo deny check advisories
audit: ## licences, duplicates and sources of the dependencies (deny.toml); installs cargo-deny if it is missing
	cargo deny --version >/dev/null 2>&1 || cargo install --locked cargo-deny@0.20.2
	cargo deny check bans licenses sources

test: ## every test, on real clusters too; installs what is missing
	tests/run

demo: ## a real failover under load, four times, with its timeline; installs what is missing
	tests/demo $(ARGS)

bench: ## throughput beside other setups (docs/performance.md), what a client sees of each fault, and what the agents cost
	tests/setup bench
	$(MAKE) --no-print-directory stage
	cargo test --quiet --test cluster -- --repeat 5 server-killed power-off switchover server-frozen
	LAB_FLAVOUR=sid cargo test --quiet --test cluster -- --repeat 9 switchover-one-way
	cargo test --quiet --release --test comparison -- --nocapture
	cargo test --quiet --release --test server --test replication --test netns --test fence cost -- --ignored --nocapture --test-threads 1
	tests/rebuild-speed
	tests/bench/run

soak: ## FAULTS=n faults and as many administrators' commands in random order (SEED=s: the same again), until a promise is broken: then the lab is kept
	tests/setup
	$(MAKE) --no-print-directory stage
	cargo test --quiet --test cluster -- soak $(or $(FAULTS),100) $(SEED) $(ARGS)

# A cluster calls these programs at any moment, also while they are replaced. `install` alone removes a file and writes it
# anew, so each gets a name that nobody calls and is renamed: $(call put,MODE,FILES,DIRECTORY), $(call link,NAME).
put  = set -e; for file in $(2); do install -m $(1) $$file $(3)/.new; mv -fT $(3)/.new $(3)/$$(basename $$file); done
link = ln -sfr $(SBIN)/baton $(dir $(1)).new && mv -fT $(dir $(1)).new $(1)

install: $(BINARY) ## the binary, its links, metadata, manual, examples and docs under DESTDIR
	install -d $(SBIN) $(AGENTS) $(UNITS) $(SHARE)/baton/ocf-metadata $(DOC)/docs $(DOC)/crm-examples
	$(call put,755,$(BINARY),$(SBIN))
	$(call link,$(AGENTS)/mysql)
	$(call link,$(AGENTS)/floating-ip)
	$(call link,$(SBIN)/fence_baton)
	$(BINARY) generate $(SHARE)
	$(call put,644,packaging/baton-handover.service,$(UNITS))
	$(call put,644,ocf-metadata/*.xml,$(SHARE)/baton/ocf-metadata)
	$(call put,644,README.md CHANGELOG.md LICENSE $(RUST_NOTICES),$(DOC))
	packaging/notices $(TARGET) >$(DOC)/.new && chmod 644 $(DOC)/.new && mv -fT $(DOC)/.new $(DOC)/THIRD-PARTY-NOTICES
	$(call put,644,docs/*.md docs/*.svg,$(DOC)/docs)
	$(call put,644,crm-examples/*,$(DOC)/crm-examples)

stage: ## the tree that `make install` makes, for the lab
	rm -rf $(STAGE)
	$(MAKE) install DESTDIR=$(CURDIR)/$(STAGE)

packages: stage ## a .deb and an .rpm of that tree, in target/packages; installs what is missing
	tests/setup packages
	packaging/build

test-versions: ## the server and replication tests on MySQL 8.0 and 8.4 and MariaDB 10.11 and 11.8; installs what is missing
	tests/setup
	for on in 'with-mysql 8.0' 'with-mysql 8.4' 'in-lab bookworm' 'in-lab trixie'; do tests/$$on server --quiet && tests/$$on replication --quiet || exit; done
	for flavour in bookworm trixie; do tests/in-lab $$flavour on_mariadb --quiet || exit; done
	tests/with-mysql 8.0 on_mysql --quiet

test-more: packages test-versions ## what `make test` leaves out: other server versions, more acts and tests with MySQL, gigabytes, more set-ups, packages on a running cluster (FROM=commit: the older version)
	tests/in-lab sid replication --quiet decisions:: observation::
	tests/in-lab trixie replication statements:: --ignored
	tests/with-mysql 8.4 replication statements:: --ignored
	cargo test --quiet --test cluster -- more 3
	for flavour in trixie sid; do LAB_FLAVOUR=$$flavour LAB_SIZE=2 cargo test --quiet --test cluster -- pair-rebuild-of-2-gb || exit; done
	tests/packages $(FROM)
	for flavour in trixie sid; do LAB_FLAVOUR=$$flavour tests/upgrade-cluster || exit; done
	cargo test --quiet --test upgrade -- --ignored --skip record_fixtures
	tests/in-lab sid upgrade --quiet --include-ignored --skip record_fixtures
	cargo test --test bare -- --ignored --nocapture --test-threads 1
	tests/machines
	for flavour in trixie sid; do LAB_FLAVOUR=$$flavour tests/power-cuts || exit; done

clean:
	cargo clean
	rm -rf $(STAGE)

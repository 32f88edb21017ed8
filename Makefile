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
MORE    := test-versions test-faults test-upgrades test-setups test-machines
NOTICES := $(dir $(BINARY))THIRD-PARTY-NOTICES
RUST_NOTICES = $(wildcard $(shell rustc --print sysroot)/share/doc/rust/COPYRIGHT-library.html)

.DEFAULT_GOAL := help
.PHONY: help build check reference audit test demo bench soak install stage packages test-more $(MORE) test-tools clean $(BINARY)

help: ## show this help
	@sed -nE 's/^([a-z-]+):.*## (.*)/  make \1\t\2/p' $(MAKEFILE_LIST) | expand -t 23

build: $(BINARY) ## build the static binary in target/

$(BINARY):
	cargo build --release

$(NOTICES): $(BINARY) Cargo.lock packaging/notices
	packaging/notices $(TARGET) >$@.$$$$ && mv -fT $@.$$$$ $@

check: ## quick checks without a cluster: format, lints, unit and contract tests; installs missing tools
	tests/setup check
	cargo fmt --check
	rustfmt --check --edition 2024 src/cloud/*.rs src/fence/backend/*.rs src/fence/backend/*/mod.rs
	cargo clippy --all-targets -- -D warnings
	cargo test --bins --test contract --test metadata --test tidy

reference: ## regenerate the command, parameter and JSON references in docs/
	UPDATE=1 cargo test --bins cli::reference

# Advisories need a database from the network: cargo deny check advisories
audit: ## check the licences, duplicates and sources of dependencies (deny.toml); installs cargo-deny if missing
	cargo deny --version >/dev/null 2>&1 || cargo install --locked cargo-deny@0.20.2
	cargo deny check bans licenses sources

test: ## run the test suite, including tests on real clusters; installs missing tools
	tests/run

demo: ## show four real failovers under load, each with its timeline; installs missing tools
	tests/demo $(ARGS)

bench: ## measure throughput against other setups, client downtime for each fault, and the agents' overhead
	tests/setup bench
	$(MAKE) --no-print-directory packages
	cargo test --quiet --test cluster -- --repeat 5 server-killed power-off switchover server-frozen
	LAB_FLAVOUR=sid cargo test --quiet --test cluster -- --repeat 9 switchover-one-way
	cargo test --quiet --release --test comparison -- --nocapture
	cargo test --quiet --release --test server --test replication --test netns --test fence --test serve cost -- --ignored --nocapture --test-threads 1
	cargo test --quiet --test bare cost -- --ignored --nocapture --test-threads 1
	tests/rebuild-speed
	tests/bench/dual-primary
	failed=0; for flavour in trixie sid; do LAB_FLAVOUR=$$flavour LAB_SIZE=2 cargo test --quiet --bench failover || failed=1; done; \
	tests/bench/run && exit $$failed

soak: ## inject FAULTS=n random faults and as many admin commands (SEED=s repeats a run); keeps the lab if a guarantee is violated
	tests/setup
	$(MAKE) --no-print-directory stage
	cargo test --quiet --test cluster -- soak $(or $(FAULTS),100) $(SEED) $(ARGS)

# A cluster calls these programs at any moment, also while they are replaced. `install` alone removes a file and writes it
# anew, so each gets a name that nobody calls and is renamed: $(call put,MODE,FILES,DIRECTORY), $(call link,NAME).
put  = set -e; for file in $(2); do install -m $(1) $$file $(3)/.new; mv -fT $(3)/.new $(3)/$$(basename $$file); done
link = ln -sfr $(SBIN)/baton $(dir $(1)).new && mv -fT $(dir $(1)).new $(1)

install: $(BINARY) $(NOTICES) ## install the binary, its links, metadata, man pages, examples, docs and licence notices under DESTDIR
	install -d $(SBIN) $(AGENTS) $(UNITS) $(SHARE)/baton/ocf-metadata $(SHARE)/baton/hooks $(SHARE)/baton/web $(DOC)/docs $(DOC)/crm-examples
	$(call put,755,$(BINARY),$(SBIN))
	$(call link,$(AGENTS)/mysql)
	$(call link,$(AGENTS)/dual-primary)
	$(call link,$(AGENTS)/floating-ip)
	$(call link,$(SBIN)/fence_baton)
	$(BINARY) generate $(SHARE)
	$(call put,644,packaging/*.service,$(UNITS))
	$(call put,644,packaging/haproxy.cfg packaging/prometheus-rules.yml,$(SHARE)/baton)
	$(call put,644,ocf-metadata/*.xml,$(SHARE)/baton/ocf-metadata)
	$(call put,755,packaging/hooks/*,$(SHARE)/baton/hooks)
	$(call put,644,packaging/web/*,$(SHARE)/baton/web)
	$(call put,644,README.md CHANGELOG.md LICENSE $(NOTICES) $(RUST_NOTICES),$(DOC))
	$(call put,644,docs/*.md docs/*.svg docs/*.png,$(DOC)/docs)
	$(call put,644,crm-examples/*,$(DOC)/crm-examples)

stage: ## run `make install` into stage/, for the lab
	rm -rf $(STAGE)
	$(MAKE) install DESTDIR=$(CURDIR)/$(STAGE)

packages: stage ## build a .deb and an .rpm in target/packages; installs missing tools
	tests/setup packages
	packaging/build

test-more: ## run what `make test` omits: the five targets below, even if one fails; takes hours
	$(MAKE) --no-print-directory --keep-going $(MORE)

test-versions: test-tools ## run the server and replication tests on MySQL 8.0, 8.4 and 9 and MariaDB 10.11 and 11.8
	for on in 'with-mysql 8.0' 'with-mysql 8.4' 'in-lab bookworm' 'in-lab trixie'; do tests/$$on server --quiet && tests/$$on replication --quiet || exit; done
	for flavour in bookworm trixie; do tests/in-lab $$flavour on_mariadb --quiet || exit; done
	tests/with-mysql 8.0 on_mysql --quiet
	tests/in-lab sid replication --quiet decisions:: observation::
	tests/in-lab trixie replication statements:: --ignored
	tests/with-mysql 8.4 replication statements:: --ignored

test-faults: test-tools stage ## run the remaining cluster scenarios, and rebuilds of 2 GB
	cargo test --quiet --test cluster -- more 3
	for flavour in trixie sid; do LAB_FLAVOUR=$$flavour LAB_SIZE=2 cargo test --quiet --test cluster -- pair-rebuild-of-2-gb || exit; done

test-upgrades: test-tools packages ## upgrade running clusters and stored state of older versions (FROM=commit: the older package)
	tests/packages $(FROM)
	for flavour in trixie sid; do LAB_FLAVOUR=$$flavour tests/upgrade-cluster || exit; done
	cargo test --quiet --test upgrade -- --ignored --skip record_fixtures
	tests/in-lab sid upgrade --quiet --include-ignored --skip record_fixtures

test-setups: test-tools packages ## run the remaining tests of baton setup: migrations, clouds, the web site, two primaries
	cargo test --test bare -- --ignored --skip cost --test-threads 3

test-machines: test-tools stage ## test watchdogs and power cuts on virtual machines
	tests/machines
	for flavour in trixie sid; do LAB_FLAVOUR=$$flavour tests/power-cuts || exit; done

test-tools:
	tests/setup
	tests/setup images

clean:
	cargo clean
	rm -rf $(STAGE)

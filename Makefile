# Each target is one or two commands; `make help` lists them.
TARGET  := $(shell uname -m)-unknown-linux-gnu
BINARY  := $(or $(CARGO_TARGET_DIR),target)/$(TARGET)/release/baton
BUILD   := cargo build --release --target $(TARGET)
# Writes the man pages and completions. A cross-build names a baton binary that runs here.
GENERATOR = $(BINARY)
DESTDIR ?=
PREFIX  ?= /usr
OCF_DIR ?= $(PREFIX)/lib/ocf/resource.d/baton
SBIN    := $(DESTDIR)$(PREFIX)/sbin
AGENTS  := $(DESTDIR)$(OCF_DIR)
SHARE   := $(DESTDIR)$(PREFIX)/share
UNITS   := $(DESTDIR)$(PREFIX)/lib/systemd/system
DOC     := $(SHARE)/doc/baton
STAGE   := stage
NOTICES := $(dir $(BINARY))THIRD-PARTY-NOTICES
MANUAL  := mdbook=$$(tests/tools/install mdbook) && PATH=$$mdbook:$$PATH packaging/manual
RUST_NOTICES = $(wildcard $(shell rustc --print sysroot)/share/doc/rust/COPYRIGHT-library.html)

.DEFAULT_GOAL := help
.PHONY: help build check lint reference manual audit msrv test test-cluster test-topics demo bench bench-backup bench-failover bench-production bench-availability soak install stage packages release release-check test-machines clean $(BINARY)

help: ## show this help
	@sed -nE 's/^([a-z-]+):.*## (.*)/  make \1\t\2/p' $(MAKEFILE_LIST) | expand -t 23

build: $(BINARY) ## build the static binary in target/

$(BINARY):
	tests/tools/install build
	$(BUILD)

$(NOTICES): $(BINARY) Cargo.lock packaging/notices
	packaging/notices $(TARGET) >$@.$$$$ && mv -fT $@.$$$$ $@

check: ## quick checks without a cluster: format, lints, licences, unit and contract tests; installs missing tools
	tests/tools/run check

lint: ## run rustfmt, clippy, shellcheck, the type checker and the licence check; installs missing tools
	tests/tools/run lint

reference: ## regenerate the command, parameter, JSON and state references in docs/
	UPDATE=1 cargo test --bins cli::reference

manual: ## build the manual as a searchable site in target/manual; installs mdbook if missing
	$(MANUAL) target/manual

# Advisories need a database from the network: cargo deny check advisories
audit: ## check the licences, duplicates and sources of dependencies (deny.toml); installs cargo-deny if missing
	tests/tools/install check
	cargo deny check bans licenses sources

MSRV = $(shell sed -nE 's/^rust-version = "(.*)"/\1.0/p' Cargo.toml | cut -d . -f 1-3)
msrv: ## check that baton compiles with the rust-version of Cargo.toml; installs that toolchain if missing
	toolchain=$$(tests/tools/install rust $(MSRV)) && PATH=$$toolchain:$$PATH cargo check --locked --target-dir target/msrv

test: ## run the quick tests, with real failovers on MariaDB pairs: about ten minutes; installs missing tools
	tests/tools/run test

test-cluster: ## run the other tests of CI: every feature on real clusters, and MySQL; installs missing tools
	tests/tools/run test-cluster

test-topics: ## run the cluster and setup tests of TOPICS="slow watcher", which tests/README.md lists; installs missing tools
	tests/tools/run topics $(TOPICS)

release-check: ## run the tests that CI omits, or only some PARTS; resumes after an interruption, and with SINCE=commit reruns what a fix affects
	tests/tools/run release-check $(PARTS)

# Earlier names of the release check, and of its parts.
ALIASES := test-more test-versions test-faults test-upgrades test-setups
.PHONY: $(ALIASES)
$(ALIASES): release-check

test-machines: packages ## test watchdogs, AppArmor, power cuts and the Vagrant lab with libvirt on virtual machines
	tests/tools/install
	tests/suites/machines/watchdogs
	for flavour in sid sid-mariadb; do LAB_FLAVOUR=$$flavour tests/suites/machines/apparmor || exit; done
	for flavour in trixie sid; do LAB_FLAVOUR=$$flavour tests/suites/machines/power-cuts || exit; done
	tests/suites/machines/vagrant-libvirt

demo: ## show four real failovers under load, each with its timeline; installs missing tools
	tests/tools/demo $(ARGS)

# The tests that have time bounds, which hold only with BENCH=1.
TIMED := test(cost) | test(/^(fence::power|sys::(command|http|resolve)|cloud::tests|mysql::decide::tests::large)::/) \
	| binary(=contract) | binary(=fence) | binary(=netns) | binary(=server) \
	| (binary(=replication) & test(/^(received|failover|decisions::connecting)::/)) | test(a_server_is_added_and_another_one_leaves)

bench bench-availability bench-backup bench-failover bench-production soak: export BATON_BINARY = $(abspath $(BINARY))
bench: ## measure throughput against other setups, client downtime for each fault, and the agents' overhead
	tests/tools/install bench
	$(MAKE) --no-print-directory packages
	LAB_SIZE=3 cargo test --quiet --test cluster -- bench --repeat 5 server-killed power-off switchover server-frozen
	LAB_FLAVOUR=sid cargo test --quiet --test cluster -- bench --repeat 9 switchover-one-way
	BENCH=1 cargo nextest run --release --no-capture --run-ignored all --tests --filterset '$(TIMED)'
	tests/bench/rebuild-speed
	tests/bench/dual-primary
	failed=0; $(MAKE) --no-print-directory bench-availability || failed=1; \
	$(MAKE) --no-print-directory bench-production || failed=1; \
	$(MAKE) --no-print-directory bench-backup || failed=1; \
	$(MAKE) --no-print-directory bench-failover || failed=1; \
	for flavour in trixie sid; do LAB_FLAVOUR=$$flavour LAB_SIZE=2 cargo test --quiet --bench failover || failed=1; done; \
	tests/bench/run && exit $$failed

bench-availability: ## the part of `make bench` that measures how long each fault stops writes with setup's defaults
	tests/tools/install bench
	$(MAKE) --no-print-directory packages
	tests/bench/galera
	failed=0; for flavour in trixie mysql-8.4; do for size in 2 3; do \
	LAB_FLAVOUR=$$flavour LAB_SIZE=$$size cargo test --quiet --test cluster -- bench --timing default || failed=1; done; done; \
	exit $$failed

FLAVOURS = $(or $(LAB_FLAVOUR),trixie sid)
bench-production: ## the part of `make bench` that takes MEGABYTES=2000 of the production workload through a crash, a switchover and a rebuild
	tests/tools/install demo
	$(BUILD)
	for flavour in $(FLAVOURS); do LAB_FLAVOUR=$$flavour LAB_SIZE=2 TIMEOUT_FACTOR=$(or $(TIMEOUT_FACTOR),10) \
	cargo test --quiet --release --test cluster -- production --megabytes $(or $(MEGABYTES),2000) --seed $(or $(SEED),1) || exit; done

bench-backup: ## the part of `make bench` that backs up and restores MEGABYTES=2000 of the production workload, and a tenth of that
	tests/tools/install demo
	$(BUILD)
	failed=0; for flavour in $(FLAVOURS); do LAB_FLAVOUR=$$flavour LAB_SIZE=2 TIMEOUT_FACTOR=$(or $(TIMEOUT_FACTOR),10) \
	cargo test --quiet --test cluster -- backup-cost --megabytes $(or $(MEGABYTES),2000) --seed $(or $(SEED),1) || failed=1; \
	LAB_FLAVOUR=$$flavour LAB_SIZE=2 TIMEOUT_FACTOR=$(or $(TIMEOUT_FACTOR),10) \
	cargo test --quiet --test cluster -- rewind-cost --megabytes $(or $(MEGABYTES),2000) || failed=1; \
	LAB_FLAVOUR=$$flavour LAB_SIZE=2 TIMEOUT_FACTOR=$(or $(TIMEOUT_FACTOR),10) \
	cargo test --quiet --test cluster -- capped-disk --megabytes 150 || failed=1; done; \
	exit $$failed

CLUSTER = TIMEOUT_FACTOR=$(or $(TIMEOUT_FACTOR),10) cargo test --quiet --test cluster --

bench-failover: ## the part of `make bench` that fails over with a backlog, a slow node or a cold cache, at MEGABYTES="200 2000"
	tests/tools/install demo
	$(BUILD)
	failed=0; for flavour in $(FLAVOURS); do for megabytes in $(or $(MEGABYTES),200 2000); do for size in 2 3; do \
	LAB_FLAVOUR=$$flavour LAB_SIZE=$$size $(CLUSTER) failover-cost --repeat 1 --megabytes $$megabytes --seed 1 || failed=1; done; done; \
	LAB_FLAVOUR=$$flavour LAB_SIZE=2 $(CLUSTER) sweep || failed=1; done; \
	LAB_FLAVOUR=sid LAB_SIZE=2 $(CLUSTER) failover-cost crash-with-tail --repeat 50 && exit $$failed

soak: ## inject FAULTS=25 random faults and as many admin commands, on 2 and 3 nodes of each server, or with FAULTS=0 only ordinary load for MINUTES=30; keeps the lab if a guarantee is violated
	tests/tools/install demo
	$(BUILD)
	for flavour in $(FLAVOURS); do for size in $(or $(LAB_SIZE),$(if $(filter dual-primary,$(LAB_TOPOLOGY))$(filter 0,$(FAULTS)),2,2 3)); do \
	LAB_FLAVOUR=$$flavour LAB_SIZE=$$size cargo test --quiet --test cluster -- soak --faults $(or $(FAULTS),25) \
	$(MINUTES:%=--minutes %) $(SEED:%=--seed %) $(MEGABYTES:%=--megabytes %) $(ARGS) || exit; done; done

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
	$(GENERATOR) generate $(SHARE)
	$(call put,644,packaging/*.service packaging/*.timer,$(UNITS))
	$(call put,644,packaging/haproxy.cfg packaging/playbook.yml packaging/prometheus-rules.yml,$(SHARE)/baton)
	$(call put,644,ocf-metadata/*.xml,$(SHARE)/baton/ocf-metadata)
	$(call put,755,packaging/hooks/*,$(SHARE)/baton/hooks)
	$(call put,644,packaging/web/*,$(SHARE)/baton/web)
	$(call put,644,README.md CHANGELOG.md SECURITY.md LICENSE $(NOTICES) $(RUST_NOTICES),$(DOC))
	$(call put,644,docs/*.md docs/*.svg docs/*.png,$(DOC)/docs)
	$(call put,644,crm-examples/*,$(DOC)/crm-examples)
	$(MANUAL) $(DOC)/html

stage: ## run `make install` into stage/, for the lab
	rm -rf $(STAGE)
	$(MAKE) install DESTDIR=$(CURDIR)/$(STAGE)

packages: stage ## build a .deb and an .rpm in target/packages; installs missing tools
	tests/tools/install packages
	packaging/build

release: ## build the packages, static binaries and checksums for x86-64 and arm64 in target/dist; installs missing tools
	packaging/release

clean:
	cargo clean
	rm -rf $(STAGE)

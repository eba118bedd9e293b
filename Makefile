# The commands of this repository; each sets up what it needs first.

.DEFAULT_GOAL := help
.PHONY: help demo clean-demo test chaos failover engine upgrade lint fmt release deb deb-test bench sim fuzz ui screenshots

# Where scripts/setup puts the programs that the tests run.
TOOLS := $(or $(XDG_CACHE_HOME),$(HOME)/.cache)/ekiden/bin
export PATH := $(TOOLS):$(PATH):/usr/sbin
# Builds tests in a third of the time. Who has a wrapper of his own keeps it.
export RUSTC_WRAPPER ?= $(CURDIR)/scripts/rustc
# What the tests use; where all of it is there, no test may be skipped.
TESTED_WITH := build package docker consul prometheus python schemathesis dig curl busybox chromium node openid registry rsyslog faketime
# Most tests wait, for containers or for a condition: there is one more of them at once than there are cores.
THREADS := $(shell echo $$(($$(nproc) + 1)))
SEED ?= 1
MINUTES ?= 5
ROUNDS ?= 10
SUITE ?= forky

help: ## Shows this list.
	@sed -n 's/^\([a-z-]*\):.*## \(.*\)/  make \1\t\2/p' $(MAKEFILE_LIST) | expand -t 22

demo: ## Starts Ekiden on this machine's Docker engine and deploys a service of three instances.
	scripts/setup build docker
	scripts/ui --if-possible
	cargo build --workspace --locked
	scripts/with-docker scripts/demo

clean-demo: ## Removes the demo's service, stops Ekiden and forgets its data.
	scripts/with-docker scripts/demo stop
	rm -rf .demo

test: ## Runs every test: unit, property, simulation, end to end on real Docker and Consul.
	scripts/setup $(TESTED_WITH) compose
	scripts/ui --if-possible
	cargo build --workspace --locked
	EKIDEN_E2E=$$({ scripts/setup $(TESTED_WITH) && scripts/ui --if-possible; } 2>&1 | grep -q 'not available' || echo require) \
		RUST_TEST_THREADS=$(THREADS) scripts/with-docker cargo test --workspace --locked --no-fail-fast

engine: ## Runs the agent's tests on the Docker engine of another Debian: make engine SUITE=forky
	scripts/setup build lab machine docker consul
	cargo test --workspace --locked --no-run
	scripts/with-docker scripts/other-engine $(SUITE)

upgrade: ## Upgrades a cluster of an earlier commit's program to this one, while it is used: make upgrade FROM=COMMIT
	scripts/setup build docker busybox
	scripts/ui --if-possible
	cargo build --workspace --locked
	before=$$(scripts/earlier $(FROM)) && EKIDEN_BEFORE=$$before EKIDEN_E2E=require \
		scripts/with-docker cargo test --locked -p tests --test e2e -- upgrade --nocapture

chaos: ## Breaks a cluster on machines of its own, again and again, and looks whether it heals: make chaos MINUTES=5 SEED=1
	scripts/setup build lab docker consul faketime
	scripts/ui --if-possible
	cargo build --workspace --locked
	cargo test --workspace --locked --no-run
	MINUTES=$(MINUTES) SEED=$(SEED) FAULTS=$(FAULTS) QUIET=$(QUIET) scripts/with-docker scripts/lab chaos

failover: ## Measures how soon others serve when a node or a leader fails, beside Docker Swarm: make failover ROUNDS=10
	scripts/setup build lab docker consul faketime
	scripts/ui --if-possible
	cargo build --workspace --locked
	cargo test --workspace --locked --no-run
	ROUNDS=$(ROUNDS) scripts/with-docker scripts/lab failover::measures_ lost steady

ui: ## Builds the web UI; the next build of the program has it in it.
	scripts/ui

screenshots: ## Makes the README's pictures of the web UI anew, beside the service that make demo has left running.
	scripts/setup chromium node
	scripts/ui
	node ui/tests/screenshots.mjs http://127.0.0.1:8080 docs/images apps-light waiting-dark

lint: ## Checks form, lints, docs, licences and what may depend on what.
	scripts/setup build
	scripts/lint

fmt: ## Formats the sources.
	cargo fmt --all

release: ## Makes all that is shipped, in target/dist: program, debug information, Debian package, container image, SBOM, sums.
	scripts/setup build package
	scripts/ui
	scripts/release
	scripts/dist

deb: ## Builds the Debian package, target/dist/ekiden_VERSION_ARCH.deb.
	scripts/setup build package
	scripts/ui
	scripts/release
	scripts/deb

deb-test: ## Has the Debian package of the debug build live on a clean Debian with systemd: installed, used, upgraded, purged. As root.
	scripts/setup build package machine
	cargo build --workspace --locked
	mkdir -p target/deb-test
	objcopy --strip-all target/debug/ekiden target/deb-test/ekiden
	scripts/deb-test "$$(COMPRESSION=none scripts/deb target/deb-test/ekiden)"

bench: ## Measures against etcd, Docker Swarm and a bare client, and writes docs/benchmarks.md: make bench ONLY="plan api"
	scripts/setup build docker etcd
	cargo build --release --locked -p ekiden -p tests --bin ekiden --bin bench --features tests/bench
	scripts/with-docker target/release/bench $(ONLY)

sim: ## Replays one seed of the simulation: make sim SEED=7
	cargo run --locked -p tests --bin sim -- --seed $(SEED)

fuzz: ## Looks for bytes that break a reader of tests/src/fuzz.rs: make fuzz TARGET=app-json MINUTES=5
	scripts/setup fuzz
	scripts/fuzz "$(TARGET)" $(MINUTES)

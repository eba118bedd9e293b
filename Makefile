# Development commands. Each target installs its prerequisites first.

.DEFAULT_GOAL := help
.PHONY: help demo clean-demo test chaos disaster failover gateway services engine upgrade lint fmt release deb deb-test bench sim fuzz ui screenshots

# The directory into which scripts/setup installs test tools.
TOOLS := $(or $(XDG_CACHE_HOME),$(HOME)/.cache)/ekiden/bin
export PATH := $(TOOLS):$(PATH):/usr/sbin
# Cuts the build time of tests to a third. An existing RUSTC_WRAPPER takes precedence.
export RUSTC_WRAPPER ?= $(CURDIR)/scripts/rustc
# The setup groups that the tests need. With CI=true, a skipped test is a failure; see scripts/skip.
TESTED_WITH := build package docker consul prometheus python schemathesis dig curl jq openssl busybox chromium node openid registry rsyslog faketime pebble knot age wrk compose
# Most tests wait for containers or conditions, so run one more thread than there are cores.
THREADS := $(shell echo $$(($$(nproc) + 1)))
# The demo builds Ekiden's own crates unoptimized, in a third of the time. OPT_LEVEL=1 reuses the build of `make test`.
OPT_LEVEL ?= 0
SEED ?= 1
MINUTES ?= 5
ROUNDS ?= 10
SUITE ?= forky

help: ## Show this list
	@sed -n 's/^\([a-z-]*\):.*## \(.*\)/  make \1\t\2/p' $(MAKEFILE_LIST) | expand -t 22

demo: ## Start Ekiden on the local Docker daemon and deploy an app with three instances
	scripts/setup build docker
	scripts/ui --if-possible
	CARGO_PROFILE_DEV_OPT_LEVEL=$(OPT_LEVEL) cargo build --workspace --locked --bin ekiden
	scripts/with-docker scripts/demo

clean-demo: ## Remove the demo app, stop Ekiden and delete its data
	scripts/with-docker scripts/demo stop
	rm -rf .demo

test: ## Run the unit, property, simulation and end-to-end tests, with real Docker and Consul
	scripts/setup $(TESTED_WITH)
	scripts/ui --if-possible
	cargo build --workspace --locked
	RUST_TEST_THREADS=$(THREADS) scripts/list-skips scripts/with-docker cargo test --workspace --locked --no-fail-fast

engine: ## Run the agent tests against another Debian suite's Docker: make engine SUITE=forky
	scripts/setup build lab machine docker consul
	cargo test --workspace --locked --no-run
	scripts/with-docker scripts/other-engine $(SUITE)

upgrade: ## Test a rolling upgrade from an earlier commit under load: make upgrade FROM=COMMIT
	scripts/setup build docker busybox
	scripts/ui --if-possible
	cargo build --workspace --locked
	before=$$(scripts/earlier $(FROM)) && EKIDEN_BEFORE=$$before EKIDEN_E2E=require \
		scripts/with-docker cargo test --locked -p tests --test e2e -- upgrade --nocapture

chaos: ## Inject faults into a lab cluster and check that it recovers: make chaos MINUTES=5 SEED=1 STACK=1
	scripts/setup build lab docker consul faketime
	scripts/ui --if-possible
	cargo build --workspace --locked
	cargo test --workspace --locked --no-run
	MINUTES=$(MINUTES) SEED=$(SEED) FAULTS=$(FAULTS) QUIET=$(QUIET) STACK=$(STACK) scripts/with-docker scripts/lab chaos

disaster: ## Lose hosts and all servers under three databases, and recover with the printed commands
	scripts/setup build lab docker rclone
	scripts/ui --if-possible
	cargo build --workspace --locked
	cargo test --workspace --locked --no-run
	scripts/with-docker scripts/stack-images
	EKIDEN_E2E=require scripts/with-docker scripts/lab disaster

failover: ## Measure node and leader failover times against Docker Swarm: make failover ROUNDS=10
	scripts/setup build lab docker consul faketime
	scripts/ui --if-possible
	cargo build --workspace --locked
	cargo test --workspace --locked --no-run
	ROUNDS=$(ROUNDS) scripts/with-docker scripts/lab failover::measures_ lost steady

services: ## Test every type of backing service with a real server; `make test` covers only PostgreSQL
	scripts/setup build docker
	scripts/ui --if-possible
	cargo build --workspace --locked
	cargo test --workspace --locked --no-run
	EKIDEN_E2E=require scripts/with-docker cargo test --workspace --locked --test e2e -- --ignored databases::services databases::restores

gateway: ## Test the gateway on three lab hosts with real clients; AUTOBAHN=all adds the slow WebSocket cases
	scripts/setup build lab docker curl openssl pebble wrk h2load traefik grpcurl autobahn echo
	scripts/ui --if-possible
	cargo build --workspace --locked
	cargo test --workspace --locked --no-run
	AUTOBAHN=$(AUTOBAHN) scripts/with-docker scripts/lab gateway::protocols gateway::services gateway::consolidation \
		$(addprefix gateway::availability::,no_request_fails an_instance_stays errors_stop traefik)

ui: ## Build the web UI, which the next cargo build embeds
	scripts/ui

screenshots: ## Regenerate the README's screenshots; run make demo first
	scripts/setup chromium node
	scripts/ui
	node ui/tests/screenshots.mjs http://127.0.0.1:8080 docs/images apps-light waiting-dark

lint: ## Check formatting, lints, docs, licences and dependency rules
	scripts/setup build deny
	scripts/lint

fmt: ## Format the Rust sources
	cargo fmt --all

release: ## Build the binary, debug symbols, Debian package, container image, SBOM and checksums in target/dist
	scripts/setup build package
	scripts/ui
	scripts/release
	scripts/dist

deb: ## Build the Debian package, target/dist/ekiden_VERSION_ARCH.deb
	scripts/setup build package
	scripts/ui
	scripts/release
	scripts/deb

deb-test: ## Install, use, upgrade and purge a debug package on a clean Debian with systemd (needs root)
	scripts/setup build package machine
	cargo build --workspace --locked
	mkdir -p target/deb-test
	objcopy --strip-all target/debug/ekiden target/deb-test/ekiden
	scripts/deb-test "$$(COMPRESSION=none scripts/deb target/deb-test/ekiden)"

bench: ## Benchmark against etcd, Docker Swarm, other proxies and a bare client, and write docs/reference/benchmarks.md: make bench ONLY="plan api"
ifneq ($(filter gateway,$(or $(ONLY),gateway)),)
	scripts/setup build openssl wrk nginx haproxy traefik postgres
endif
ifeq ($(ONLY),gateway)
	cargo build --release --locked -p gateway --example bench_proxy
	cargo build --locked -p tests --bin bench --features bench
	ulimit -Sn 20000; target/debug/bench gateway
else
	scripts/setup build docker etcd
	cargo build --release --locked -p ekiden -p tests -p gateway --bin ekiden --bin bench --example bench_proxy \
		--features tests/bench
	ulimit -Sn 20000; scripts/with-docker target/release/bench $(ONLY)
endif

sim: ## Replay one simulation seed: make sim SEED=7
	cargo run --locked -p tests --bin sim -- --seed $(SEED)

fuzz: ## Fuzz a target from tests/src/fuzz.rs: make fuzz TARGET=app-json MINUTES=5
	scripts/setup fuzz
	scripts/fuzz "$(TARGET)" $(MINUTES)

# Development commands. Each target installs its prerequisites first.

.DEFAULT_GOAL := help
.PHONY: help demo clean-demo tools build test test-all three-hosts chaos disaster replicas problems quiet-hour replica-bench images image-bench init-test failover node-loss gateway services engine earlier upgrade lint docs rustdoc client-check fmt release release-test cargo-install deb deb-test ssh-setup bench sim fuzz ui screenshots

# The directory into which scripts/setup installs test tools.
TOOLS := $(or $(XDG_CACHE_HOME),$(HOME)/.cache)/ekiden/bin
export PATH := $(TOOLS):$(PATH):/usr/sbin
# Cuts the build time of tests to a third. An existing RUSTC_WRAPPER takes precedence.
export RUSTC_WRAPPER ?= $(CURDIR)/scripts/rustc
# The setup groups that the tests need. With CI=true, a skipped test is a failure; see scripts/skip.
TESTED_WITH := build package docker consul prometheus python schemathesis dig curl jq openssl busybox chromium node openid registry rsyslog faketime pebble knot smtp age wrk compose minio restic rsync locales nextest
THREE_HOSTS_TESTED_WITH := build lab docker rclone rsync psql
GATEWAY_TESTED_WITH := build lab docker curl openssl pebble wrk h2load traefik grpcurl autobahn echo
# Builds the binary and every test. All test targets use this one build, because other options would select other features.
BUILD_TESTS := cargo test --workspace --locked --no-run
# The demo optimizes nothing and omits what only a developer needs. BUILD=tests reuses the build of `make test` instead.
BUILD_DEMO := CARGO_INCREMENTAL=0 CARGO_PROFILE_DEV_DEBUG=0 CARGO_PROFILE_DEV_DEBUG_ASSERTIONS=false \
	cargo build --locked -p ekiden --config 'build.rustflags = ["-Copt-level=0"]'
# The last release.
FROM ?= 9c41bed3
# The releases whose CLIs make upgrade tests, oldest first.
RELEASES ?= 46e03b3 f92ec47 312b7a88 9c41bed3
SEED ?= 1
MINUTES ?= 5
ROUNDS ?= 10
SUITE ?= forky
ARCHITECTURES ?= amd64 arm64
# OPTIMIZE=0 leaves the Rust code of a release build unoptimized, to test the packaging in a fraction of the time.
RELEASE_FLAGS = $(if $(filter 0,$(OPTIMIZE)),COMPRESSION=none RUSTFLAGS="-Copt-level=0 -Cdebuginfo=0 -Cdebug-assertions=off -Ccodegen-units=16")

help: ## Show this list
	@sed -n 's/^\([a-z-]*\):.*## \(.*\)/  make \1\t\2/p' $(MAKEFILE_LIST) | expand -t 22

demo: ## Start Ekiden on the local Docker daemon and deploy an app with three instances
	scripts/setup build docker
	scripts/ui --if-possible
	$(if $(filter tests,$(BUILD)),$(BUILD_TESTS),$(BUILD_DEMO))
	scripts/with-docker scripts/demo

clean-demo: ## Remove the demo app, stop Ekiden and delete its data
	scripts/with-docker scripts/demo stop
	rm -rf .demo

tools: ## Install everything that CI needs, and build the database images
	scripts/setup $(sort $(TESTED_WITH) $(THREE_HOSTS_TESTED_WITH)) lint deny actionlint
	scripts/with-docker scripts/stack-images

build: ## Build the web UI, the binary and the tests
	scripts/setup build
	scripts/ui --if-possible
	$(BUILD_TESTS)

test: build ## Run the unit and property tests, a short simulation and each feature's main path; ONLY=TEXT selects any tests by name
	scripts/setup $(TESTED_WITH)
	scripts/list-skips scripts/with-docker scripts/test $(ONLY)

# Runs a suite in tests/suites, as in `make test-browser`.
test-%: tests/suites/%.txt build
	scripts/setup $(TESTED_WITH)
	scripts/list-skips scripts/with-docker scripts/test --suite $*

test-all: ## Run every test that is not a measurement (needs root), or some suites: make test-all SUITES="simulation gateway"
	.ci/run $(or $(SUITES),--all)

three-hosts: build ## Cut the power of a PostgreSQL primary on three lab hosts, and check every acknowledged commit (needs root)
	scripts/setup $(THREE_HOSTS_TESTED_WITH)
	scripts/with-docker scripts/stack-images
	EKIDEN_E2E=require DISK_SIZE=4G scripts/with-docker scripts/lab disaster::replicas::power_cut

engine: build ## Run the agent and gateway tests on another Debian suite's Docker, also on cgroup v2: make engine SUITE=forky
	scripts/setup build lab machine docker consul busybox curl jq
	scripts/other-engine $(SUITE)

earlier: ## Build the last release, or a commit, for make upgrade: make earlier FROM=COMMIT
	scripts/setup build libssl
	scripts/earlier $(FROM)

upgrade: build earlier ## Test an upgrade under load, and the released CLIs: make upgrade FROM=COMMIT RELEASES="COMMIT..."
	scripts/setup lab docker busybox openssl restic
	scripts/with-docker scripts/upgrade-test $(FROM) $(RELEASES)

chaos: build ## Inject faults into a lab cluster and check that it recovers: make chaos MINUTES=5 SEED=1 STACK=1
	scripts/setup build lab docker consul faketime
	MINUTES=$(MINUTES) SEED=$(SEED) FAULTS=$(FAULTS) QUIET=$(QUIET) STACK=$(STACK) scripts/with-docker scripts/lab chaos

disaster: build ## Lose hosts and all servers under three databases, recover with the printed commands, and move their volumes
	scripts/setup build lab docker rclone restic rsync
	scripts/with-docker scripts/stack-images
	EKIDEN_E2E=require DISK_SIZE=2G scripts/with-docker scripts/lab disaster::printed disaster::moves

replicas: build ## Take a replicated PostgreSQL through its life cycle, and through random faults: make replicas ROUNDS=10 SEED=1
	scripts/setup build lab docker rclone rsync patroni
	scripts/with-docker scripts/stack-images
	cargo test --workspace --locked --test it -- --ignored storage::replicas
	EKIDEN_E2E=require DISK_SIZE=4G ROUNDS=$(ROUNDS) SEED=$(SEED) \
		scripts/with-docker scripts/lab disaster::replicas::life_cycle disaster::replicas::faults

problems: build ## Inject 32 faults, and check that each is named and announced once: make problems FAULTS=disk-full,host-off
	scripts/setup build lab docker rclone restic rsync psql
	scripts/with-docker scripts/stack-images
	EKIDEN_E2E=require DISK_SIZE=8G FAULTS=$(FAULTS) scripts/with-docker scripts/lab disaster::problems::faults

quiet-hour: MINUTES = 60
quiet-hour: build ## Check that ordinary deploys, drains and backups send no message: make quiet-hour MINUTES=60
	scripts/setup build lab docker rclone restic rsync psql
	scripts/with-docker scripts/stack-images
	EKIDEN_E2E=require DISK_SIZE=8G MINUTES=$(MINUTES) scripts/with-docker scripts/lab disaster::problems::quiet

replica-bench: build ## Measure PostgreSQL failover against Patroni, and pgbench against replication behind HAProxy
	scripts/setup build lab docker rclone rsync patroni
	scripts/with-docker scripts/stack-images
	EKIDEN_E2E=require scripts/with-docker scripts/lab disaster::replicas::benchmark

images: build ## Test deploys without a registry on lab hosts: a one-line change, and a rollback after the loss of a node
	scripts/setup build lab docker
	HOSTS=4 scripts/with-docker scripts/lab images::deploy_of images::deploy_rolls_back

init-test: build ## Take Django, Express, FastAPI and static projects from ekiden init to a URL on a lab host (needs root)
	scripts/setup build lab docker python node curl
	scripts/with-docker scripts/stack-images
	scripts/with-docker tests/lab/init/run

image-bench: build ## Measure the delivery of a 500 MB image to three nodes against a registry
	scripts/setup build lab docker registry
	HOSTS=4 DISK_SIZE=4G scripts/with-docker scripts/lab images::benchmark

failover: build ## Measure node and leader failover times against Docker Swarm: make failover ROUNDS=10
	scripts/setup build lab docker consul faketime
	ROUNDS=$(ROUNDS) scripts/with-docker scripts/lab failover::measures_ lost steady

node-loss: build ## Test that a lost host's instances are replaced, and a slow host's are not
	scripts/setup build lab docker consul faketime
	scripts/with-docker scripts/lab lost steady

services: build ## Run only the tests of backing services, with real servers
	scripts/setup docker nextest
	EKIDEN_E2E=require scripts/with-docker scripts/test databases::services databases::restores

gateway: build ## Test the gateway on three lab hosts with real clients; AUTOBAHN=all adds the slow WebSocket cases
	scripts/setup $(GATEWAY_TESTED_WITH)
	AUTOBAHN=$(AUTOBAHN) scripts/with-docker scripts/lab gateway::availability,gateway::protocols,gateway::services gateway::consolidation

ui: ## Build the web UI, which the next cargo build embeds
	scripts/ui

screenshots: ## Regenerate the README's screenshots; run make demo first
	scripts/setup chromium node
	scripts/ui
	node ui/tests/screenshots.mjs http://127.0.0.1:8080 docs/images projects-light waiting-dark

lint: ## Check formatting, lints, licences and dependency rules
	scripts/setup build deny
	scripts/lint

docs: ## Build the searchable manual in target/docs/site, and check its links
	scripts/setup docs
	scripts/docs

rustdoc: ## Check the links and markup of doc comments
	scripts/setup build
	RUSTDOCFLAGS="-D warnings" cargo doc --workspace --no-deps --locked --quiet

client-check: ## Check that the CLI compiles for macOS and Windows
	scripts/setup build
	scripts/client-check

fmt: ## Format the Rust sources
	cargo fmt --all

release: ## Build the binaries, Debian packages, images and install.sh in target/dist: make release DOWNLOAD_URL=URL ARCHITECTURES="amd64 arm64"
	scripts/setup build package release
	scripts/ui
	$(RELEASE_FLAGS) scripts/release $(ARCHITECTURES)
	$(RELEASE_FLAGS) scripts/dist

release-test cargo-install: OPTIMIZE ?= 0
release-test: release ## Build an unoptimized release, and deploy an app with each binary, under qemu-user if necessary
	scripts/setup docker curl
	scripts/with-docker scripts/demo-image
	scripts/with-docker tests/release/check

cargo-install: ## Install the last commit with cargo install --git, and check that the binary has the web UI and deploys an app
	scripts/setup build package docker curl node
	scripts/with-docker scripts/demo-image
	$(RELEASE_FLAGS) cargo install --git "file://$(CURDIR)" --rev "$$(git rev-parse HEAD)" ekiden --locked --force \
		--root target/cargo-install --target-dir target/cargo-install/build
	scripts/with-docker tests/release/smoke target/cargo-install/bin/ekiden

deb: ## Build the Debian package for this machine, target/dist/ekiden_VERSION-COMMIT_ARCH.deb
	$(MAKE) release ARCHITECTURES="$$(dpkg --print-architecture)"

deb-test: build ## Install, use, upgrade and purge a debug package on a clean Debian with systemd (needs root)
	scripts/setup build package machine
	mkdir -p target/deb-test
	objcopy --strip-all target/debug/ekiden target/deb-test/ekiden
	scripts/deb-test "$$(COMPRESSION=none scripts/deb target/deb-test/ekiden)"

ssh-setup: build ## Create, maintain, upgrade and restore a cluster over SSH on clean Debian systems, and interrupt the set-up (needs root)
	scripts/setup build package lab machine docker curl jq openssl pebble knot minio rclone age consul dig
	scripts/stack-images
	tests/lab/setup/packages
	tests/lab/setup/interruptions
	tests/lab/setup/life-cycle

bench: ## Benchmark against etcd, Docker Swarm, other proxies and a bare client, and write docs/reference/benchmarks.md: make bench ONLY="plan api"
ifneq ($(filter gateway,$(or $(ONLY),gateway)),)
	scripts/setup build lab dig openssl wrk h2load nginx haproxy traefik postgres
endif
ifneq ($(filter bucket data,$(or $(ONLY),bucket)),)
	scripts/setup docker restic
endif
# These sections need neither the host's Docker daemon nor an optimized driver.
ifeq ($(filter-out bucket gateway routing-table,$(or $(ONLY),all)),)
	scripts/setup build
	$(if $(BENCH_EKIDEN),,cargo build --release --locked -p ekiden --bin ekiden)
	cargo build --locked -p tests --bin bench --features bench
	ulimit -Sn 20000; target/debug/bench $(ONLY)
else
	scripts/setup build docker etcd
	cargo build --release --locked -p ekiden -p tests --bin ekiden --bin bench --features tests/bench
	ulimit -Sn 20000; scripts/with-docker target/release/bench $(ONLY)
endif

sim: ## Replay one simulation seed: make sim SEED=7
	cargo run --locked -p tests --bin sim -- --seed $(SEED)

fuzz: ## Fuzz a target from tests/src/fuzz.rs: make fuzz TARGET=app-json MINUTES=5
	scripts/setup fuzz
	scripts/fuzz "$(TARGET)" $(MINUTES)

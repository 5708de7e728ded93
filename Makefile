# `make` without a target builds and runs the quick checks; `make help` lists the targets that are described after "##".

GO          ?= go
STATICCHECK  = $(GO) tool -modfile=tools/go.mod staticcheck
PACKAGES    ?= ./...
VERSION     ?= $(shell sed -n 's/^[[:space:]]*Version = "\(.*\)"$$/\1/p' client/options.go)
# Every build uses these flags, so that all share one build cache. Debug information takes a quarter of the compile time.
COMPILE      = -trimpath -gcflags=all=-dwarf=false
BUILD_FLAGS  = $(COMPILE) -ldflags "-s -w -X main.version=$(VERSION)"

.DEFAULT_GOAL := all

.PHONY: all
all: build lint test # build, lint, and the quick tests

.PHONY: help
help:
	@awk -F ':.*## ' '/^##@ /{print substr($$0, 5)} /^[a-z][a-z-]*:.*## /{printf "  %-14s %s\n", $$1, $$2}' $(MAKEFILE_LIST)
	@echo 'docs/internals/testing.md has the other targets, and what each needs.'

##@ Build

.PHONY: build
build: ## bin/whippet: one static binary
	CGO_ENABLED=0 $(GO) build $(BUILD_FLAGS) -o bin/whippet ./cmd/whippet

# What is released, and where the image runs. All files have the time of the commit, so that the same source gives the same bytes.
PLATFORMS   = linux/amd64 linux/arm64 darwin/amd64 darwin/arm64 windows/amd64
IMAGE       = linux/amd64 linux/arm64
HOST_IMAGE  = linux/$(shell $(GO) env GOHOSTARCH)
PACK        = CGO_ENABLED=0 $(GO) run $(COMPILE) ./deploy/pack -version $(VERSION) -time $(shell git log -1 --format=%ct) $(CA_BUNDLE:%=-certificates %)

# The image trusts the certificate authorities of this machine. These are the paths on Debian, Fedora and macOS.
CA_BUNDLE ?= $(firstword $(wildcard /etc/ssl/certs/ca-certificates.crt /etc/pki/tls/certs/ca-bundle.crt /etc/ssl/cert.pem))

.PHONY: release
release: $(PLATFORMS:%=dist/programs/%) ## dist/: an archive for each platform
	$(PACK) archives $(PLATFORMS)

.PHONY: image
image: $(IMAGE:%=dist/programs/%) # dist/image: a container image as an OCI layout, made without a daemon
	$(PACK) image $(IMAGE)

.PHONY: docker-image
docker-image: dist/programs/$(HOST_IMAGE) ## load the container image into Docker
	$(PACK) docker $(HOST_IMAGE)
	docker load --input dist/docker-image.tar

.PHONY: $(PLATFORMS:%=dist/programs/%)
$(PLATFORMS:%=dist/programs/%): dist/programs/%: dist/go-licenses
	CGO_ENABLED=0 GOOS=$(*D) GOARCH=$(*F) $(GO) build $(BUILD_FLAGS) -o $@/ ./cmd/whippet
	CGO_ENABLED=0 GOOS=$(*D) GOARCH=$(*F) GOROOT="$$($(GO) env GOROOT)" dist/go-licenses save ./cmd/whippet \
		--ignore "$$($(GO) list -m)" --save_path $@/licenses --force --stderrthreshold ERROR --logtostderr=false --log_file /dev/null

# It collects the license notices of the libraries in a program, and fails if it does not recognize a license.
.PHONY: dist/go-licenses
dist/go-licenses:
	CGO_ENABLED=0 $(GO) build $(COMPILE) -modfile=tools/go.mod -o $@ github.com/google/go-licenses/v2

# The race detector needs cgo.
CHECK = CGO_ENABLED=0 GOFLAGS="$(shell $(GO) env GOFLAGS) $(COMPILE)"
RACE  = CGO_ENABLED=1 GOFLAGS="$(shell $(GO) env GOFLAGS) $(COMPILE)" GORACE=atexit_sleep_ms=0

# Tests are built in two configurations: with this tag, or with the race detector. The tag makes franz-go wait on channels in place of
# mutexes; a goroutine that waits for a mutex stops virtual time.
SYNCTEST = -tags synctests

# The gate's property tests always draw the same cases. See also internal/testkit/testseed.
FIXED = RAPID_SEED=1
FRESH = RAPID_SEED=0 WHIPPET_SEED=fresh

# The packages that have one of these runs in test/gate.txt.
packages = $(shell GO='$(GO)' ./tools/gate packages $(1))

# stage-NAME makes the target NAME, and prints how long that took.
stage-%:
	@start=$$(date +%s); $(MAKE) --no-print-directory $*; status=$$?; echo "$*: $$(($$(date +%s) - start)) s"; exit $$status

GATE = -vet=off -timeout 15m
# Linking is a fifth of the gate's CPU time, and cheaper with less garbage collection. The tests get TEST_GOGC instead.
gotest = GOGC=800 $(GO) test $(GATE) -exec '"$(CURDIR)/tools/gate" exec $(1)'
# Freed memory stays mapped, which halves the time that these tests spend in the kernel. Tests of real processes measure resident memory.
KEEP_PAGES = GODEBUG=madvdontneed=0
IN_PROCESS = $(KEEP_PAGES) TEST_GOGC=400

# The quick set: the formats, the log, Raft and the state machines, and whole clusters through whippettest. Most of a first run is
# compiling, so it leaves out the AWS SDK and the command line, and links the server only once.
QUICK = ./whippettest/... $(patsubst %,./internal/%/...,replica storage state config auth protocol base) ./objstore ./wire/...

##@ Check a change

.PHONY: test
test: PACKAGES = $(QUICK)
test: ## the quick tests; need only Go (PACKAGES=./client for others)
	$(CHECK) $(FIXED) $(KEEP_PAGES) GOGC=400 $(GO) test $(GATE) $(SYNCTEST) -short $(PACKAGES)
	@echo 'The quick tests passed. "make check" runs all, including those of node, gateway, client, server, ops, cli and test/.'

.PHONY: test-short
test-short: test

# test/architecture checks this list.
.PHONY: quick-dependencies
quick-dependencies:
	@$(CHECK) $(GO) list $(SYNCTEST) -deps -test $(QUICK)

.PHONY: check
check: ## the gate: lint, all packages, races, real processes
	@./tools/gate measure $(MAKE) --no-print-directory -j1 stage-lint stage-test-compile test-lanes

# One lane has the packages with tests on the real clock. Its parts take turns, so that they do not starve each other's clusters into
# elections. The other lane fills the idle cores at a low priority, at which a test with a deadline would fail.
.PHONY: test-lanes
test-lanes:
	@$(MAKE) --no-print-directory -k -j2 test-real-clock stage-test-exhaustive

.PHONY: test-real-clock
test-real-clock:
	@$(MAKE) --no-print-directory -j1 stage-test-processes stage-test-virtual stage-test-race

# With a cold build cache, compiling would otherwise compete with tests that have deadlines. This links nothing.
.PHONY: test-compile
test-compile:
	@$(CHECK) $(GO) list -export ./cmd/whippet ./examples/... >/dev/null
	@$(CHECK) $(GO) list $(SYNCTEST) -export -test ./... >/dev/null
	@$(RACE) $(GO) list -race -export -test $(call packages,race raceonly) >/dev/null

# Most tests wait more than they compute, so more of them run at a time than there are cores.
# These need -count=1, because Go does not see that a program under test has changed.
.PHONY: test-processes
test-processes: # part of the gate: real processes, conformance, the command line and compatibility
	@$(CHECK) $(FIXED) $(call gotest,processes) $(SYNCTEST) -p 3 -parallel 4 -count=1 $(call packages,processes)

.PHONY: test-virtual
test-virtual: # part of the gate: unit and integration tests without the race detector, including those in virtual time
	@$(CHECK) $(FIXED) $(IN_PROCESS) $(call gotest,plain) $(SYNCTEST) -p 3 -parallel 4 $(call packages,plain)

.PHONY: test-race
test-race: # part of the gate: the short tests of concurrent packages under the race detector
	@$(RACE) $(FIXED) $(IN_PROCESS) $(call gotest,race) -race -p 3 -parallel 2 -short $(call packages,race raceonly)

COMPUTE = $(CHECK) $(FIXED) $(IN_PROCESS) nice -n 5 env $(call gotest,compute) $(SYNCTEST) -p 1

.PHONY: test-exhaustive
test-exhaustive: # part of the gate: the simulations, the architecture rules and other tests that only compute
	@$(COMPUTE) -skip TestPlanOnTheRealClock $(call packages,compute)
	@$(COMPUTE) -short $(call packages,short)

.PHONY: test-full
test-full: ## long versions, fresh seeds and upgrades (90 minutes)
	@$(CHECK) $(FRESH) WHIPPET_SLOW=1 $(GO) test $(SYNCTEST) -count=1 -timeout 30m $(call packages,plain compute short raceonly)
	@$(RACE) $(FRESH) $(GO) test -race -count=1 -timeout 60m \
		$(sort $(call packages,race raceonly) $(filter-out ./test/%,$(call packages,plain compute)))
	@$(CHECK) $(FRESH) WHIPPET_SLOW=1 $(GO) test $(SYNCTEST) -count=1 -timeout 90m $(call packages,processes manual)

RANDOMIZED = $(sort $(dir $(shell grep -rlE --include='*_test.go' 'pgregory.net/rapid|/internal/testkit/testseed' ./internal ./wire)))

.PHONY: test-random
test-random: # the packages with property tests and random faults, under fresh seeds (minutes)
	$(CHECK) $(FRESH) $(GO) test $(GATE) $(SYNCTEST) -count=1 $(RANDOMIZED)
	$(CHECK) $(FRESH) $(GO) test $(GATE) $(SYNCTEST) -count=1 -run '^TestKillLoop$$' ./test/e2e

.PHONY: test-chart
test-chart: # the Helm chart's rendered templates (a module of its own; builds for minutes the first time)
	cd test/deploy/chart && $(CHECK) $(GO) vet . && $(CHECK) $(GO) test -count=1 .

.PHONY: test-kubernetes
test-kubernetes: # the Helm chart on the cluster of KUBECONFIG that CONTEXT names (half an hour; RUN=Scaling for one, ARGS=-help for more)
	@test -n '$(CONTEXT)' || { echo 'This creates namespaces in a real cluster. Name its context: make test-kubernetes CONTEXT=NAME'; exit 2; }
	./test/interop/kafka/install kafka
	./test/interop/kafka/install python
	$(CHECK) $(GO) test $(SYNCTEST) -vet=off -count=1 -timeout 3h -parallel 4 -v -run '$(RUN)' ./test/deploy/kubernetes -context '$(CONTEXT)' $(ARGS)

.PHONY: test-containers
test-containers: docker-image test-containers-install # the image, compose.yaml and the Testcontainers examples on a Docker engine (minutes; RUN=Cluster for one)
	$(CHECK) $(GO) test $(SYNCTEST) -vet=off -count=1 -timeout 30m -v -run '$(RUN)' ./test/deploy/containers -docker

.PHONY: test-containers-install
test-containers-install: # download the libraries of test-containers, which then needs no network
	./test/deploy/containers/install

.PHONY: test-prometheus
test-prometheus: # the alerts and the dashboard's queries in Debian's Prometheus, on three nodes (minutes; ARGS=-full waits 20 more for the shipped alert)
	./test/deploy/prometheus/install
	$(CHECK) $(GO) test $(SYNCTEST) -vet=off -count=1 -timeout 45m -v ./test/deploy/prometheus -prometheus $(CURDIR)/bin/prometheus/usr/bin/prometheus $(ARGS)

.PHONY: test-disks
test-disks: # power failures of real ext4 and XFS file systems (needs root; half an hour; RUN=/ext4/all for one, ROUNDS=3)
	./test/interop/kafka/install kafka
	./test/interop/kafka/install python
	$(CHECK) ./test/e2e/disks/run -run '$(RUN)' -rounds $(or $(ROUNDS),3) $(ARGS)

.PHONY: test-soak
test-soak: # the same load on one cluster, with kills, power failures and health checks (MINUTES=60; FROM=BINARY begins with an upgrade)
	@$(MAKE) --no-print-directory test-disks RUN=TestSoak ARGS='-minutes $(or $(MINUTES),60) -from "$(abspath $(FROM))"'

.PHONY: lint
lint: ## gofmt, go vet, staticcheck and go.mod
	@unformatted=$$(gofmt -l $$(git ls-files '*.go')); \
	if [ -n "$$unformatted" ]; then echo "run make fmt; not formatted:"; echo "$$unformatted"; exit 1; fi
	$(CHECK) $(GO) vet $(SYNCTEST) $(PACKAGES)
	$(CHECK) $(STATICCHECK) $(SYNCTEST) $(PACKAGES)
	$(GO) mod tidy -diff

.PHONY: lint-scripts
lint-scripts: # ruff, mypy and ESLint on Python and JavaScript files added after 109f44d
	./tools/lint/run

# No other target runs this one, because the default database is on the internet.
.PHONY: vuln
vuln: # govulncheck: known vulnerabilities in called code (needs the internet, or VULNDB=file:///DIR)
	$(CHECK) $(GO) tool -modfile=tools/go.mod govulncheck $(if $(VULNDB),-db $(VULNDB)) $(PACKAGES)

.PHONY: fmt
fmt: # format the code
	gofmt -w $$(git ls-files '*.go')

# The packages run in turn, because several write to the same page.
.PHONY: docs
docs: ## regenerate the reference pages
	$(CHECK) WHIPPET_UPDATE=1 $(GO) test $(SYNCTEST) -vet=off -count=1 -p 1 -run '^TestManualIsCurrent$$' \
		$(sort $(dir $(shell grep -rl --include='*_test.go' '^func TestManualIsCurrent' ./internal ./test)))

##@ Search for bugs

.PHONY: fuzz
fuzz: test-random ## property tests and fuzz targets (FUZZ_TIME=10s)
	./tools/fuzz $(or $(FUZZ_TIME),10s)

.PHONY: chaos
chaos: ## real processes under kills and pauses (MINUTES=10)
	$(CHECK) MBIT=$(MBIT) FROM=$(FROM) ./test/e2e/chaos/run $(or $(MINUTES),10) $(SEED)

.PHONY: sim
sim: ## simulated clusters under new seeds (SEEDS=500)
	./tools/sim $(or $(SEEDS),500)

.PHONY: sim-night
sim-night: # the same for a night
	./tools/sim 50000

.PHONY: sim-mutations
sim-mutations: # plant bugs, and check that the simulations find each (over an hour; ALL=1 also measures those of replicas again: an hour more)
	$(CHECK) $(GO) test -count=1 -timeout 12h ./test/simulation/mutation -v -plant -out $(CURDIR)/bin/mutations
	$(GO) test -count=1 -timeout 12h ./internal/testkit/sim -run TestMutations -v -plant $(if $(ALL),all,new)

##@ Run other projects' programs

.PHONY: interop
interop: interop-python interop-python-suites interop-rust interop-cli interop-rust-0.12 interop-cli-0.12 ## Iggy's clients, unmodified

.PHONY: interop-python
interop-python: build # Iggy's Python clients of protocols 0.11 and 0.12, and librdkafka
	$(CHECK) ./test/interop/run python

.PHONY: interop-python-suites
interop-python-suites: build # the test suites of both Python clients
	python3 test/interop/python/suites.py bin/whippet

.PHONY: interop-rust
interop-rust: build # the released Rust client (builds it first: minutes)
	./test/interop/run rust

.PHONY: interop-cli
interop-cli: build # the released command line beside ours: both print the same (builds it first: minutes)
	./test/interop/run cli

.PHONY: interop-rust-0.12
interop-rust-0.12: # Iggy's Rust client of protocol 0.12, on one node and on three (builds both Rust clients first: minutes)
	./test/interop/run rust-0.12

.PHONY: interop-cli-0.12
interop-cli-0.12: # Iggy's CLI of protocol 0.12, on one node and on three (builds it first: minutes)
	./test/interop/run cli-0.12

.PHONY: interop-cluster
interop-cluster: # both of them against clusters of three nodes with split primaries (minutes; CLIENT=python or rust for one)
	./test/interop/cluster/run $(or $(CLIENT),all)

iggysdk = $(CHECK) $(GO) test $(SYNCTEST) -vet=off -count=1 -timeout 30m -v -run '$(RUN)' ./test/interop/iggysdk -sdk $(1) -iggy '$(abspath $(IGGY))'

.PHONY: interop-go
interop-go: # Iggy's Go SDK through failovers, and its own tests (minutes; RUN=Suite or RUN=Failover/Kill for a part)
	cd test/interop/iggysdk/programs/go && $(CHECK) $(GO) vet .
	$(call iggysdk,go)

.PHONY: interop-node
interop-node: # the same for the Node.js SDK that has been built in the checkout IGGY=PATH
	$(call iggysdk,node)

.PHONY: interop-java
interop-java: bin/interop-java/installed # the same for the Java SDK
	$(call iggysdk,java)

bin/interop-java/installed: test/interop/iggysdk/programs/pom.xml
	rm -rf $(@D)
	mvn --batch-mode --quiet --file $< dependency:copy-dependencies -DoutputDirectory=$(CURDIR)/$(@D)
	touch $@

.PHONY: interop-import
interop-import: build # "whippet import iggy" from a real server of Iggy 0.10 (IGGY_SERVER=FILE)
	@test -x '$(IGGY_SERVER)' || { echo 'set IGGY_SERVER to the path of an iggy-server binary' >&2; exit 2; }
	$(CHECK) $(GO) test $(SYNCTEST) -vet=off -count=1 -v -run '$(RUN)' ./test/interop/iggyserver -whippet $(CURDIR)/bin/whippet -iggy-server '$(abspath $(IGGY_SERVER))'

.PHONY: interop-kafka
interop-kafka: build ## Kafka's clients and tools (RUN=Clients/java for one)
	cd test/interop/kafka && $(CHECK) $(GO) test -count=1 -timeout 2h -v -run '$(RUN)' .

.PHONY: interop-sso
interop-sso: ## the console and the CLI through Keycloak and oidc-provider (RUN=/Renewal for one case)
	./test/interop/sso/install
	$(CHECK) $(GO) test $(SYNCTEST) -vet=off -count=1 -timeout 30m -v -run '$(RUN)' ./test/interop/sso -providers $(CURDIR)/bin/interop-sso

.PHONY: kafka-diff
kafka-diff: build ## the same random requests on Whippet and on Kafka
	./test/interop/kafka/install kafka
	$(CHECK) $(GO) test $(SYNCTEST) -vet=off -count=1 -timeout 2h -v ./test/interop/kafkadiff -whippet $(CURDIR)/bin/whippet $(ARGS)

.PHONY: kafka-suite
kafka-suite: ## Kafka's own integration tests
	$(CHECK) $(GO) test $(SYNCTEST) -vet=off -count=1 -timeout 3h -v ./test/interop/kafkasuite -suite $(ARGS)

S3_SERVERS ?= minio weed garage

.PHONY: test-objstore
test-objstore: # the object store's contract, and the refusal of bad stores, with real S3 servers (needs S3_SERVERS on the path)
	WHIPPET_SLOW=1 WHIPPET_S3_SERVERS="$(S3_SERVERS)" $(CHECK) $(GO) test $(SYNCTEST) -count=1 ./test/interop/objstore

.PHONY: interop-kafka-install
interop-kafka-install: # download all programs of interop-kafka now, rather than on first use
	for set in kafka mirror debezium flink spring iceberg iceberg-worker avro python node python-schemas node-schemas go-schemas; do ./test/interop/kafka/install $$set || exit; done

.PHONY: conformance
conformance: # what the protocol promises, row by row with every client; writes bin/conformance.md (minutes)
	./test/conformance/run

.PHONY: conformance-proxy
conformance-proxy: # the rows that share a node, through a node that holds no replica (minutes)
	WHIPPET_CONFORMANCE=proxy $(GO) test -count=1 -timeout 60m -parallel 8 ./test/conformance

##@ Measure

.PHONY: bench
bench: build ## the speed targets, and the main benchmarks
	./tools/bench

.PHONY: cover
cover: # coverage by function in cover.out
	$(GO) test $(SYNCTEST) -short -coverpkg=./... -coverprofile=cover.out $(PACKAGES)
	$(GO) tool cover -func=cover.out | tail -1

.PHONY: clean
clean: # remove what the targets made
	rm -rf bin dist cover.out

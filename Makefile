# make help lists the targets. You need only Go and git: the tools and upstream's
# programs are built from pinned Go modules.
.DEFAULT_GOAL := build
SHELL := bash
.SHELLFLAGS := -o pipefail -c
.PHONY: $(shell sed -n 's/^\([a-z][a-z-]*\):.*/\1/p' $(MAKEFILE_LIST))

# PKG narrows test, lint, fuzz and bench: make test PKG=./disk/...
# RUN selects tests by name in test, test-all, test-long and test-nodes.
PKG ?= ./...
GO ?= go

# The program, the tests, the tools and upstream's programs are all compiled in the same
# way, so that they share Go's build cache.
export CGO_ENABLED := 0
export GOFLAGS := $(filter-out -trimpath,$(shell $(GO) env GOFLAGS 2>/dev/null)) -trimpath

LINT = $(GO) tool -modfile=tools/golangci-lint.mod golangci-lint
ACTIONLINT = $(GO) tool -modfile=tools/actionlint.mod actionlint
VERSION ?= $(shell git describe --tags --dirty 2>/dev/null || echo devel-$$(git rev-parse --short HEAD 2>/dev/null))

MODULE = github.com/etcdkit/etcdkit
PROGRAM = bin/etcdkit

# Most tests wait for servers, so more of them run at the same time than there are processors.
# Without debug information, the test programs are linked faster. make lint runs vet.
TEST = $(GO) test -vet=off -ldflags=-w -p 4 -parallel 6 -timeout 30m

# SUMMARY turns the JSON of go test into a report that ends with the skipped tests and their reasons. With PRIVILEGED=1, a
# skip for lack of root or namespaces is a failure. SLOWEST=20 lists the tests that took longest, VERBOSE=1 shows what
# they have logged, and FAILED names a file for .ci/retry.
SUMMARY = GO='$(GO)' SLOWEST='$(SLOWEST)' VERBOSE='$(VERBOSE)' tools/summary/run $(if $(PRIVILEGED),-privileged) \
	$(if $(FAILED),-failed '$(FAILED)')

# Linking a test program takes seconds, so a target that selects tests by name also selects their packages.
# $(call having,FILES,PATTERN) returns the packages of PKG in which such files have a line with the pattern.
having = $(filter $(shell $(GO) list $(PKG)),$(patsubst ./%/,$(MODULE)/%,$(sort $(dir $(shell grep -rlE $1 '$2' .)))))
named = $(call having,--include='*_test.go',^func $1)

# CONTRIBUTING.md explains these names of tests.
TOUR = TestTour
LONG = TestLong

##@ Daily work

# Without paths and the history, the same source gives the same bytes. goreleaser.yaml has the same flags.
build: ## build bin/etcdkit, one static binary
	$(GO) build -trimpath -buildvcs=false -ldflags '-s -w -X $(MODULE)/internal/version.stamped=$(VERSION)' -o '$(PROGRAM)' ./cmd/etcdkit

WHOLE = $(MODULE)/test/tour $(MODULE)/test/parity

ifeq ($(origin PKG)$(RUN),file)
test: newest-reference ## show that the product works: every command, against real servers and upstream's programs
	@echo 'Running every command against real servers. The first result takes a minute or two.'
	@( failed=0; \
	  $(TEST) -json -skip '^$(LONG)' $(WHOLE) || failed=1; \
	  $(TEST) -json -run '^$(TOUR)' $(call named,$(TOUR)) || failed=1; \
	  exit $$failed ) | $(SUMMARY)
	@echo 'To run the tests of all packages: make test-all'
else
test: test-all
endif

lint: ## run the linters
	$(LINT) run --allow-parallel-runners $(PKG)
	$(GO) run ./tools/conditions
	$(ACTIONLINT)

fmt: ## format the code
	$(LINT) fmt

check: lint fmt-check gen-check compat test-all ## run everything that a change must pass

##@ More tests

test-short: ## run the tests that start no server and build no program
	$(TEST) -short $(PKG)

test-all: newest-reference ## run the first tier of tests in all packages, or in PKG
	$(TEST) -json $(if $(RUN),-run '$(RUN)') -skip '^$(LONG)' $(PKG) | $(SUMMARY)

# CI has run make test before.
test-rest: newest-reference
	@$(TEST) -json -skip '^($(LONG)|$(TOUR))' $(filter-out $(WHOLE),$(shell $(GO) list ./...)) | $(SUMMARY)

# Each long test of CROWDED runs a whole cluster of imitated nodes. They would starve the tests of other packages, so
# they run afterward.
CROWDED = $(MODULE)/commands/node
long-tests-in = $(if $1,$(TEST) -json -run '$(or $(RUN),^$(LONG))' $1 || failed=1;)

test-long: reference ## run the second tier of tests: repetitions, long waits and older versions of etcd
	@$(GO) list $(PKG) >/dev/null
	( failed=0; \
	  $(call long-tests-in,$(filter-out $(CROWDED),$(call named,$(LONG)))) \
	  $(call long-tests-in,$(filter $(CROWDED),$(call named,$(LONG)))) \
	  exit $$failed ) | $(SUMMARY)

# RUN selects scenarios, and INCIDENTS=all adds those that run only before a release. If RIG names a folder, the cluster is kept there for the next run.
test-nodes: build ## run the commands of the guides on real kubeadm nodes (needs root on Debian 12)
	$(TEST) -count=1 -tags nodes -timeout $(if $(INCIDENTS),3h,55m) -json -run '$(RUN)' ./test/nodes | $(SUMMARY)

compat: ## check the commands of the newest release, and the stored data of all releases
	$(TEST) -json -count=1 -tags compat -skip '^TestRecord$$' ./test/compat | $(SUMMARY)

test-race: reference ## run both tiers under the race detector (needs a C compiler)
	CGO_ENABLED=1 $(TEST) -timeout 45m -parallel 4 -race -json -run . $(RACEFLAGS) $(PKG) | $(SUMMARY)

# The race step of CI has the packages that start a goroutine or have a mutex, and health, whose tests drive those of ask.
# Others add time, and find nothing new. These are left to the nightly test-race: the tests of commands/snapshot take
# minutes, and its one goroutine draws progress. Those of the others only send a result, or close a channel.
ONLY_AT_NIGHT = commands commands/snapshot commands/kube commands/top commands/playground health/maintain
CONCURRENT = ^\s*go [a-zA-Z]|\.(Go|TryGo|AfterFunc)\(|sync\.(RW)?Mutex
SHARING = $(MODULE)/health $(filter-out $(addprefix $(MODULE)/,$(ONLY_AT_NIGHT) cmd/% test/% tools/%), \
	$(call having,--include='*.go' --exclude='*_test.go',$(CONCURRENT)))

# The check of unsafe pointers finds no races, but slows down bbolt.
NO_CHECKPTR = -gcflags=all=-d=checkptr=0

# The model tests only repeat what others do.
test-race-sharing: ## run the first tier with -race for packages whose goroutines share data
	$(MAKE) test-race PKG="$(SHARING)" RACEFLAGS='$(NO_CHECKPTR) -skip "^($(LONG)|TestModel)"'

# CI compiles for test-race-sharing while other tests wait.
race-build:
	@CGO_ENABLED=1 $(GO) list -race $(NO_CHECKPTR) -export -test $(SHARING) >/dev/null

test-full: reference ## run both tiers, and the tests that take many minutes or need other programs
	$(GO) test -json -timeout 90m -tags full -run . $(PKG) | $(SUMMARY)

# SEED is the first seed of test-seeds. Each day has 10,000 of its own.
SEED ?= $(shell echo $$(($$(date -u +%s) / 86400 * 10000)))
SEEDED = $(TEST) -timeout 90m -run

test-seeds: reference ## run the generated tests with the seeds of today, or from SEED on, and the kept incidents
	@echo 'To repeat this run: make test-seeds SEED=$(SEED)'
	$(SEEDED) '^TestLongModel(OfClocks|OfRollbacks)?$$' ./snapshot -first-seed $(SEED) -seeds 5000
	$(SEEDED) '^TestLongRandomOperator$$' ./commands/node -first-seed $(SEED) -seeds 100
	$(SEEDED) '^TestLongRandomIncidents$$' ./commands/node -incidents kept
	$(SEEDED) '^TestLong(Accidents|RescueNeverClaimsMoreThanIsTrue)$$' ./snapshot/rescue -rescue.seed $(SEED)
	$(SEEDED) '^TestLongRandomJobs$$' ./commands/job -first-seed $(SEED) -seeds 200
	$(SEEDED) '^TestLongCausesOfNewLogs$$' ./commands/slowlog -first-seed $(SEED) -seeds 6 -matrix
	ETCDKIT_PARITY_SEED=$(SEED) $(SEEDED) '^TestLongRandomSessions$$' ./test/parity

# RUNS is how often test-stress runs the tests. Tests that wait for a time in place of a condition fail under its load.
RUNS ?= 5

test-stress: reference ## run both tiers RUNS times under CPU and disk load (needs stress-ng, takes hours)
	stress-ng --version
	stress-ng --quiet --cpu 8 --hdd 1 --hdd-bytes 256M --hdd-write-size 4M --hdd-opts fsync --temp-path "$${TMPDIR:-/tmp}" \
		--timeout $$((2 * $(RUNS)))h & trap "kill $$!" EXIT; \
	failed=0; \
	for run in $$(seq $(RUNS)); do $(GO) test -count=1 -timeout 60m -run . $(PKG) || failed=$$((failed + 1)); done; \
	echo "$$failed of $(RUNS) runs failed"; [ $$failed = 0 ]

# FUZZTIME is how long make fuzz runs each fuzz test.
FUZZTIME ?= 1m

fuzz: ## run each fuzz test for FUZZTIME
	tools/fuzz $(FUZZTIME) "$(PKG)"

bench: build reference ## run benchmarks against upstream's programs
	$(GO) test -timeout 3h -tags bench -run '^$$' -bench . $(PKG)

##@ More checks

fmt-check: ## fail if make fmt would change anything
	$(LINT) fmt --diff

gen-check: ## fail if generated docs or completions are out of date
	$(GO) run ./tools/gen/reference -check

size-check: build ## fail if the program is too large for a release
	tools/check-size '$(PROGRAM)'

cross: cross-windows ## vet and build for other operating systems
	GOOS=darwin $(GO) vet ./...
	GOOS=linux GOARCH=s390x $(GO) build -o /dev/null ./cmd/etcdkit

cross-windows: ## vet for the system that differs most
	GOOS=windows $(GO) vet ./...

vuln: ## check the dependencies for known vulnerabilities
	tools/vuln

# The tag leaves out the clients of all clouds.
PROMTOOL = $(GO) run -modfile=tools/promtool.mod -tags=remove_all_sd github.com/prometheus/prometheus/cmd/promtool

alerts: ## check and test the alerts for Prometheus (the first run takes minutes)
	$(PROMTOOL) check rules --lint=all --lint-fatal packaging/prometheus/rules.yaml
	$(PROMTOOL) test rules packaging/prometheus/rules_test.yaml

##@ Generated files

gen: ## regenerate the generated docs and completions
	$(GO) run ./tools/gen/reference

gen-kube: ## regenerate the tables of Kubernetes resources and objects (downloads Kubernetes' modules)
	cd tools/gen/resources && $(GO) run . ../../../internal/kube/resources_generated.go
	cd tools/gen/schema && $(GO) run . ../../../objects/internal/schema/schema.txt
	cd tools/gen/sample && $(GO) run . ../../../objects/sample/cluster.zst

picture: reference ## draw docs/top.svg from a running cluster
	$(GO) test -count=1 -tags picture -run TestDrawThePictureOfTop -timeout 10m ./commands/top

##@ Install and release

demo: build ## watch etcdkit at work on a temporary cluster that loses members and runs full
	./demo/run

# PREFIX is where make install puts the files. DESTDIR is for packagers.
PREFIX ?= /usr/local

# The program is built only if it is missing, so that root needs no Go.
bin/etcdkit:
	$(MAKE) build

install: bin/etcdkit ## install the program, guides, man pages, completions and systemd units below PREFIX
	tools/install '$(PREFIX)' '$(DESTDIR)' '$(VERSION)'

# ARCH is the processor of the nodes, such as amd64 or arm64.
ARCH ?= $(or $(GOARCH),$(shell $(GO) env GOARCH))

dist: ## build the tarball, the .deb and the .rpm for Linux on ARCH, with checksums, in dist
	tools/dist '$(VERSION)' '$(ARCH)'

# IMAGE is the folder of the image, and PLATFORMS are those that it supports.
IMAGE ?= dist/image
PLATFORMS ?= linux/$(shell $(GO) env GOARCH)

image: ## build the container image as an OCI layout, without a container engine
	tools/image/build $(IMAGE) $(VERSION) $(PLATFORMS)

release-check: ## build and test a release without publishing it (takes long)
	tools/release-check

release-files: ## generate the extra files of a release
	rm -rf .release
	mkdir .release
	if [ -n "$$PACKAGE_KEY_FILE" ]; then cd tools/packages && \
		$(GO) run . public-key "$$PACKAGE_KEY_FILE" >$(CURDIR)/.release/etcdkit_packages.asc; fi
	$(GO) run ./tools/gen/notices >.release/THIRD_PARTY_NOTICES.md
	tools/man-pages .release/man
	tools/guides .release/guides '$(VERSION)'
	cp -R .release/guides .release/guide-folders
	find .release/guide-folders -type f -delete
	find .release/guide-folders -exec touch -r .release/guides {} +

compat-record: ## write the record of the tag RELEASE for make compat
	$(TEST) -count=1 -tags compat -v -run '^TestRecord$$' ./test/compat -release '$(or $(RELEASE),$(error set RELEASE to a tag))'

##@ Housekeeping

reference: ## build the upstream programs that tests compare with
	@$(GO) run ./test/support/reference/build >/dev/null

newest-reference:
	@$(GO) run ./test/support/reference/build -newest >/dev/null

# The decoy on which CI runs the tests has no network. A system that does not ship etcd 3.4 skips its tests.
downloads: reference ## fetch and build all that both tiers and compat need, so that they run without a network
	$(GO) mod download
	$(GO) tool -n -modfile=tools/kustomize.mod kustomize >/dev/null
	$(GO) tool -n -modfile=tools/gotestsum.mod gotestsum >/dev/null
	if command -v apt-get >/dev/null; then $(GO) run ./test/support/reference/build etcd-3.4 >/dev/null; fi

clean: ## remove build results
	rm -rf bin dist .release

help: ## list the targets
	@awk -F ':.*## ' '/^##@ / { printf "%s%s\n", gap, substr($$0, 5); gap = "\n" } \
		/^[a-z-]+:.*## / { printf "  %-18s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)

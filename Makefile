# make help lists the targets. You need only Go and git: the tools and upstream's
# programs are built from pinned Go modules.
.DEFAULT_GOAL := build
SHELL := bash
.SHELLFLAGS := -o pipefail -c
.PHONY: $(shell sed -n 's/^\([a-z][a-z-]*\):.*/\1/p' $(MAKEFILE_LIST))

# PKG selects packages, and RUN selects tests: make test PKG=./disk/... RUN=TestName
PKG ?= ./...
GO ?= go
MODULE = github.com/etcdkit/etcdkit
PROGRAM = bin/etcdkit
VERSION ?= $(shell git describe --tags --dirty 2>/dev/null || echo devel-$$(git rev-parse --short HEAD 2>/dev/null))

# The program, the tests, the tools and upstream's programs are all compiled in the same
# way, so that they share Go's build cache.
export CGO_ENABLED := 0
export GOFLAGS := $(filter-out -trimpath,$(shell $(GO) env GOFLAGS 2>/dev/null)) -trimpath

LINT = $(GO) tool -modfile=tools/golangci-lint.mod golangci-lint

# Most tests wait for servers, so more of them run at the same time than there are CPUs. make lint runs vet.
TEST = $(GO) test -json -vet=off -p 4 -parallel 6 -timeout 45m

# SUMMARY turns the JSON of go test into a report. tools/summary/run describes its variables.
SUMMARY = GO='$(GO)' tools/summary/run $(if $(PRIVILEGED),-privileged) $(if $(FAILED),-failed '$(FAILED)')

# $(call with,NAME) lists the packages that have a test with that prefix. Linking the others would take minutes.
with = $(filter $(shell tools/packages-with $1),$(shell $(GO) list $(PKG)))

##@ Daily work

# Without paths and the history, the same source gives the same bytes. goreleaser.yaml has the same flags.
build: ## build bin/etcdkit, one static binary
	$(GO) build -trimpath -buildvcs=false -ldflags '-s -w -X $(MODULE)/internal/version.stamped=$(VERSION)' -o '$(PROGRAM)' ./cmd/etcdkit

TOURS = $(MODULE)/test/tour $(MODULE)/test/parity
ifeq ($(origin PKG)$(RUN),file)
test: newest-reference ## show that the product works: every command, against real servers and upstream's programs
	@echo 'Running every command against real servers. The first result takes a minute or two.'
	@( $(TEST) -skip '^TestLong' $(TOURS); code=$$?; $(TEST) -run '^TestTour' $(call with,TestTour) && exit $$code ) | $(SUMMARY)
	@echo 'To run the tests of all packages: make test-all'
else
test: test-all
endif

lint: ## run the linters
	$(LINT) run --allow-parallel-runners $(PKG)
	$(GO) run ./tools/conditions
	$(GO) tool -modfile=tools/actionlint.mod actionlint

fmt: ## format the code
	$(LINT) fmt

gen: ## regenerate the generated docs and completions
	$(GO) run ./tools/gen/reference

##@ More tests

test-short: ## run the tests that start no server and build no program
	$(TEST) -short $(PKG) | $(SUMMARY)

test-all: newest-reference ## run the first tier of tests
	$(TEST) -run '$(RUN)' -skip '^TestLong' $(PKG) | $(SUMMARY)

test-rest: newest-reference ## run the part of the first tier that make test leaves out
	@$(TEST) -skip '^(TestLong|TestTour)' $(filter-out $(TOURS),$(shell $(GO) list $(PKG))) | $(SUMMARY)

compat: newest-reference ## check the commands of the newest release, and the stored data of all releases
	$(TEST) -count=1 -tags compat -skip '^TestRecord$$' ./test/compat | $(SUMMARY)

# Each long test of CROWDED runs a whole cluster of imitated nodes. They would starve other tests, so they run afterward.
CROWDED = $(MODULE)/commands/node
long = $(if $1,$(TEST) -run '$(or $(RUN),^TestLong)' $1 || code=1;)
test-long: reference ## run the second tier of tests: repetitions, long waits and older versions of etcd
	@$(GO) list $(PKG) >/dev/null
	@( code=0; $(call long,$(filter-out $(CROWDED),$(call with,TestLong))) \
	  $(call long,$(filter $(CROWDED),$(call with,TestLong))) exit $$code ) | $(SUMMARY)

# The check of unsafe pointers finds no races, but slows down bbolt. RACEFLAGS='-run .' runs both tiers, with that check.
RACEFLAGS ?= -run '$(RUN)' -skip '^TestLong' -gcflags=all=-d=checkptr=0
test-race: newest-reference ## run the first tier under the race detector (needs a C compiler)
	CGO_ENABLED=1 $(TEST) -parallel 4 -race $(RACEFLAGS) $(PKG) | $(SUMMARY)

test-nodes: build ## run the commands of the guides on real kubeadm nodes (needs root on Debian 12)
	$(TEST) -count=1 -tags nodes -timeout $(if $(INCIDENTS),3h,55m) -run '$(RUN)' ./test/nodes | $(SUMMARY)

test-full: reference ## run both tiers, and the tests that take many minutes or need other programs
	$(GO) test -json -timeout 90m -tags full -run . $(PKG) | $(SUMMARY)

test-seeds: reference ## run the generated tests with the seeds of today, or from SEED on, and the kept incidents
	tools/seeds $(SEED)

test-stress: reference ## run both tiers RUNS times under CPU and disk load (needs stress-ng, takes hours)
	tools/stress $(or $(RUNS),5) $(PKG)

fuzz: ## run each fuzz test for FUZZTIME, by default a minute
	tools/fuzz $(or $(FUZZTIME),1m) "$(PKG)"

bench: build reference ## run benchmarks against upstream's programs
	$(GO) test -timeout 3h -tags bench -run '^$$' -bench . $(PKG)

##@ More checks

fmt-check: ## fail if make fmt would change anything
	$(LINT) fmt --diff

gen-check: ## fail if generated docs or completions are out of date
	$(GO) run ./tools/gen/reference -check

size-check: build ## fail if the program is too large for a release
	tools/check-size '$(PROGRAM)'

cross: ## vet and build for other operating systems
	GOOS=windows $(GO) vet ./...
	GOOS=darwin $(GO) vet ./...
	GOOS=linux GOARCH=s390x $(GO) build -o /dev/null ./cmd/etcdkit

vuln: ## check the dependencies for known vulnerabilities
	tools/vuln

# The tag leaves out the clients of all clouds.
PROMTOOL = $(GO) run -modfile=tools/promtool.mod -tags=remove_all_sd github.com/prometheus/prometheus/cmd/promtool
alerts: ## check and test the alerts for Prometheus (the first run takes minutes)
	$(PROMTOOL) check rules --lint=all --lint-fatal packaging/prometheus/rules.yaml
	$(PROMTOOL) test rules packaging/prometheus/rules_test.yaml

##@ Install and release

demo: build ## watch etcdkit at work on a temporary cluster that loses members and runs full
	./demo/run

# The program is built only if it is missing, so that root needs no Go.
bin/etcdkit:
	$(MAKE) build

PREFIX ?= /usr/local
install: bin/etcdkit ## install the program, guides, man pages, completions and systemd units below DESTDIR and PREFIX
	tools/install '$(PREFIX)' '$(DESTDIR)' '$(VERSION)'

ARCH ?= $(or $(GOARCH),$(shell $(GO) env GOARCH))
dist: ## build the tarball, the .deb and the .rpm for Linux on ARCH, with checksums, in dist
	tools/dist '$(VERSION)' '$(ARCH)'

IMAGE ?= dist/image
PLATFORMS ?= linux/$(shell $(GO) env GOARCH)
image: ## build the container image for PLATFORMS as an OCI layout in IMAGE, without a container engine
	tools/image/build $(IMAGE) $(VERSION) $(PLATFORMS)

release-check: ## build and test a release without publishing it (takes long)
	tools/release-check

release-files: ## generate the extra files of a release
	tools/release-files '$(VERSION)'

compat-record: ## write the record of the tag RELEASE for make compat
	$(TEST) -count=1 -tags compat -run '^TestRecord$$' ./test/compat -release '$(or $(RELEASE),$(error set RELEASE to a tag))' | $(SUMMARY)

##@ Housekeeping

gen-kube: ## regenerate the tables of Kubernetes resources and objects (downloads Kubernetes' modules)
	cd tools/gen/resources && $(GO) run . ../../../internal/kube/resources_generated.go
	cd tools/gen/schema && $(GO) run . ../../../objects/internal/schema/schema.txt
	cd tools/gen/sample && $(GO) run . ../../../objects/sample/cluster.zst

picture: reference ## draw docs/top.svg from a running cluster
	$(GO) test -count=1 -tags picture -run TestDrawThePictureOfTop -timeout 10m ./commands/top

reference: ## build the upstream programs that tests compare with
	@$(GO) run ./test/support/reference/build >/dev/null

newest-reference:
	@$(GO) run ./test/support/reference/build -newest >/dev/null

# A system that does not ship etcd 3.4 skips its tests.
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

# Kilonova: build, try, test, package. "make help" lists what there is.

SHELL := /bin/bash
.SHELLFLAGS := -euo pipefail -c
.DEFAULT_GOAL := help

# "su" and "sudo" leave out some of these.
export PATH := $(PATH):/usr/local/sbin:/usr/sbin:/sbin
GO       ?= $(shell scripts/find-go || echo go)
# Of the version that go.mod names, also where Go is told not to fetch another one than its own: that has known vulnerabilities by and by.
export GOTOOLCHAIN ?= $(shell sed -n 's/^toolchain //p' go.mod)
# Our binaries are stripped, so the compiler need not write debugging information.
export GOFLAGS := $(filter-out -gcflags=all=-dwarf=false,$(GOFLAGS)) -gcflags=all=-dwarf=false
NODES    ?= 3
WANTS_CEPH = $(filter-out 0 no false,$(CEPH))
# SEEDS and FIRST say which runs "make sim" makes, JOBS how many at a time, and CALM how long each is left nearly alone after its faults.
SEEDS    ?= 100
FIRST    ?= 1
JOBS     ?= $(shell nproc)
CALM     ?= 24h
# STORIES is how many end-to-end tests of a package run at once.
STORIES  ?= 2
# HOSTS is the release of Debian in which the targets run, such as debian13. The default is this machine's own system.
HOSTS    ?=
# TIMEOUT bounds the tests of one package, in the notation of go test.
TIMEOUT  ?= 90m
VERSION  ?= $(shell packaging/describe)
# ARCH is the architecture of the package that "make deb" builds: amd64 or arm64.
OWN_ARCH := $(if $(filter aarch64,$(shell uname -m)),arm64,amd64)
ARCH     := $(OWN_ARCH)
DEB      := bin/kilonova_$(shell packaging/version "$(VERSION)")_$(ARCH).deb
ISO      := $(DEB:.deb=.iso)
LDFLAGS  := -s -w -X main.version=$(VERSION)
# One way to compile for all but the race detector: what one target compiled, the next finds in Go's cache.
PLAIN     = CGO_ENABLED=0 $(GO)
# The version is our own (VERSION), and a clone may belong to somebody else than who builds it.
BUILD     = CGO_ENABLED=0 scripts/compile $(GO) build -trimpath -buildvcs=false
# For programs that compile something themselves: the version of Go that go.mod names comes first in their PATH.
WITH_GO   = PATH="$$($(GO) env GOROOT)/bin:$$PATH"

SUITE     = GO='$(GO)' TIMEOUT='$(TIMEOUT)' STORIES='$(STORIES)' scripts/test

# An everyday target has two number signs before its description, and one of e2e/targets.mk has three.
LIST_TARGETS = sed -n 's/^\([a-z0-9-]*\):.* $(1) \(.*\)/  make \1\t\2/p' $(MAKEFILE_LIST) | expand -t 28

.PHONY: help
help: ## list the everyday targets
	@$(call LIST_TARGETS,##)

.PHONY: help-all
help-all: ## also list the targets for single subjects, such as test-backups and tempest
	@$(call LIST_TARGETS,###*)

.PHONY: run
run: run-deps build ## make a cluster of NODES=3 hosts on this machine, boot two guests behind a router, and stay until Ctrl-C (root; CEPH=1 adds Ceph and Swift)
	@mkdir -p bin && $(BUILD) -o bin/run ./e2e/run
	@$(WITH_GO) exec bin/run --nodes $(NODES) --kilonova bin/kilonova $(if $(WANTS_CEPH),--ceph)

# This is a target of its own because make looks for Go before it runs the first line of a recipe.
.PHONY: run-deps
run-deps:
	@GO='$(GO)' scripts/deps --run $(if $(WANTS_CEPH),ceph)

.PHONY: build
build: ## build bin/kilonova, one static binary
	@echo "building bin/kilonova $(VERSION)"
	@mkdir -p bin
	@$(BUILD) -ldflags '$(LDFLAGS)' -o bin/kilonova .

.PHONY: ui
ui: ## build the web UI from the folder web; commit the result, which "make build" embeds
	@scripts/ui build

.PHONY: deps
deps: ## install what is missing: Debian packages, a kernel for guests, Go (root)
	@GO='$(GO)' scripts/deps

.PHONY: test
test: ## run the gate: lint, unit tests, simulated nodes, a real guest (root)
	@$(MAKE) --no-print-directory $(if $(shell scripts/find-go),-j2) deps build
	@$(SUITE) gate

# These targets enter a release of Debian themselves, so they stay outside HOSTS.
test-release test-changed soak unproved test-readme: SHELL := /bin/bash
test-release test-changed soak unproved test-readme: .SHELLFLAGS := -euo pipefail -c
RUNNER = $(BUILD) -o bin/runner ./e2e/internal/runner && $(WITH_GO) exec bin/runner \
	-hosts $(or $(HOSTS),debian13) -tests '$(value TESTS)' $(if $(LANES),-lanes $(LANES)) $(if $(LIST),-list)

.PHONY: test-release
test-release: deps ## run the release check in 100 minutes; run it again to resume (root; TESTS=regex, ALL=1, SUITES='test sim')
	@$(RUNNER) $(if $(filter-out 0,$(ALL)),-all) release $(SUITES)

.PHONY: test-changed
test-changed: deps ## run the slow tests of what changed since the commit SINCE, for at most MINUTES=30 (root; LIST=1 only lists them)
	@$(RUNNER) -since '$(SINCE)' -minutes $(or $(MINUTES),30) changed

.PHONY: soak
soak: deps ## run the unproved tests, and then a sample of the others, with a new seed, for MINUTES=60 (root)
	@$(RUNNER) -seed $(or $(SEED),0) -minutes $(or $(MINUTES),60) soak

.PHONY: unproved
unproved: ## list the slow tests that have not passed since the last release, and fail if there is one
	@$(RUNNER) unproved

.PHONY: test-unit
test-unit: ## run the tests that need neither root nor libvirt
	@KILONOVA_TEST_UNIT=1 $(PLAIN) test -trimpath -short -timeout $(TIMEOUT) ./...

.PHONY: sim
sim: ## simulate SEEDS=100 clusters in virtual time, from FIRST=1 on; a failure prints how to run its seed again
	@$(PLAIN) test -trimpath ./e2e/sim -run 'TestSim$$|TestRebalance' -count=1 -timeout 0 -v -args -seeds $(SEEDS) -first-seed $(FIRST) -jobs $(JOBS) -calm $(CALM) | grep -v '^ *\(=== RUN\|--- PASS\)'
	@$(PLAIN) test -trimpath ./cluster -run TestSANLock -count=1 -timeout 0 -args -san-seeds $(SEEDS)
	@$(MAKE) --no-print-directory sim-disks

.PHONY: bench
bench: deps build ## print the promised figures of speed and size, beside this machine's fsync latency (root; flags in BENCH=)
	@scripts/deps etcd
	@$(BUILD) -o bin/bench ./e2e/bench
	@CGO_ENABLED=0 GOFLAGS="$${GOFLAGS:-} -trimpath" $(WITH_GO) exec bin/bench --kilonova bin/kilonova $(BENCH)

.PHONY: deb
deb: build ## build the Debian package in bin/ (for other hosts than this one: ARCH=arm64 or ARCH=amd64)
ifeq ($(ARCH),$(OWN_ARCH))
	@packaging/build-deb bin/kilonova "$(DEB)" "$(VERSION)"
else
	@GOARCH=$(ARCH) $(BUILD) -ldflags '$(LDFLAGS)' -o bin/kilonova-$(ARCH) .
	@packaging/build-deb bin/kilonova-$(ARCH) "$(DEB)" "$(VERSION)" bin/kilonova
endif

.PHONY: installer
installer: deps deb ## build a bootable image in bin/ that installs Debian 13 with Kilonova on amd64 (root)
	@$(BUILD) -ldflags '-s -w' -o bin/installer ./packaging/installer/program
	@packaging/installer/build "$(DEB)" bin/installer "$(ISO)"

.PHONY: lint
lint: ## check format, vet, staticcheck, the web UI and known vulnerabilities
	@status=0; for check in lint vulncheck; do GO='$(GO)' scripts/$$check || status=1; done; exit $$status

.PHONY: clean
clean: ## remove what was built, and what a killed lab left (guest images in /var/cache/kilonova-lab, too, as root)
	@rm -rf bin dist web/node_modules web/.cache
	@if [ "$$(id -u)" = 0 ]; then $(PLAIN) run -trimpath ./e2e/run --sweep && rm -rf /var/cache/kilonova-lab /var/cache/kilonova; fi

include e2e/targets.mk

ifneq ($(HOSTS),)
SHELL := scripts/hosts
.SHELLFLAGS := $(HOSTS) /bin/bash $(.SHELLFLAGS)
endif

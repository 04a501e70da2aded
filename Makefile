# Kilonova: build, try, test, package. "make help" lists what there is.

SHELL := /bin/bash
.SHELLFLAGS := -euo pipefail -c
.DEFAULT_GOAL := help

# "su" and "sudo" leave out some of these.
export PATH := $(PATH):/usr/local/sbin:/usr/sbin:/sbin
GO       ?= $(shell scripts/find-go || echo go)
# Of the version that go.mod names, also where Go is told not to fetch another one than its own: that has known vulnerabilities by and by.
export GOTOOLCHAIN ?= $(shell sed -n 's/^toolchain //p' go.mod)
NODES    ?= 3
# SEEDS and FIRST say which runs "make sim" makes, JOBS how many at a time, and CALM how long each is left nearly alone after its faults.
SEEDS    ?= 100
FIRST    ?= 1
JOBS     ?= $(shell nproc)
CALM     ?= 24h
# FUZZTIME is how long "make fuzz" gives each test.
FUZZTIME ?= 20s
# STORIES is how many end-to-end tests of a package run at once, beside the two longest: they wait for guests and time-outs much of the time.
STORIES  ?= 3
# TIMEOUT bounds each part of "make test", in the notation of go test.
TIMEOUT  ?= 45m
VERSION  ?= $(shell packaging/describe)
DEB      := bin/kilonova_$(shell packaging/version "$(VERSION)")_amd64.deb
LDFLAGS  := -s -w -X main.version=$(VERSION)
# One way to compile for all but the race detector: what one target compiled, the next finds in Go's cache.
PLAIN     = CGO_ENABLED=0 $(GO)
# The version is our own (VERSION), and a clone may belong to somebody else than who builds it.
BUILD     = $(PLAIN) build -trimpath -buildvcs=false
# For programs that compile something themselves: the version of Go that go.mod names comes first in their PATH.
WITH_GO   = PATH="$$($(GO) env GOROOT)/bin:$$PATH"

# Packages with benchmarks; those of e2e make hosts and boot guests.
PARTS = $(shell $(GO) list ./... | grep -v '/e2e\(/\|$$\)')

.PHONY: help
help: ## list the targets
	@sed -n 's/^\([a-z-]*\):.*## \(.*\)/  make \1\t\2/p' Makefile | expand -t 20

.PHONY: run
run: deps build ## make a cluster of NODES=3 hosts on this machine, boot a guest in it, and stay until Ctrl-C (root)
	@mkdir -p bin && $(BUILD) -o bin/run ./e2e/run
	@$(WITH_GO) exec bin/run --nodes $(NODES) --kilonova bin/kilonova

.PHONY: build
build: ## build bin/kilonova, one static binary
	@echo "building bin/kilonova $(VERSION)"
	@mkdir -p bin
	@$(BUILD) -ldflags '$(LDFLAGS)' -o bin/kilonova .

.PHONY: deps
deps: ## install what is missing: Debian packages, a kernel for guests, Go (root)
	@GO='$(GO)' scripts/deps

.PHONY: test
test: deps build ## run every check and test: static analysis, race detector, fuzz seeds, simulation, real guests on several hosts (root)
	@GO='$(GO)' TIMEOUT='$(TIMEOUT)' STORIES='$(STORIES)' scripts/test

.PHONY: test-operations
test-operations: deps build ## tell the stories of operations alone, whole: each of them on real guests that count (root; STORY=regex, PLACES=regex)
	@KILONOVA_TEST_OPERATIONS=1 KILONOVA_BIN=$(CURDIR)/bin/kilonova $(PLAIN) test -trimpath -count=1 -parallel 1 -timeout 0 ./e2e -run '$(or $(STORY),Test(Operations|Moves|Upgrade))' -v -args -places '$(PLACES)'
	@KILONOVA_TEST_OPERATIONS=1 $(PLAIN) test -trimpath -count=1 -timeout 0 ./virt/libvirt -run '$(or $(STORY),LibvirtDiesWhile)'

.PHONY: test-machine
test-machine: deps deb ## install the package on a whole Debian 12 with systemd and AppArmor, and use guests there: an hour without KVM (root)
	@KILONOVA_DEB=$(CURDIR)/$(DEB) $(PLAIN) test -trimpath -count=1 -timeout 0 -v ./e2e/machine

.PHONY: test-unit
test-unit: ## run the tests that need neither root nor libvirt
	@KILONOVA_TEST_UNIT=1 $(PLAIN) test -trimpath -short -timeout $(TIMEOUT) ./...

.PHONY: sim
sim: ## simulate SEEDS=100 clusters in virtual time, from FIRST=1 on; a failure prints how to run its seed again
	@$(PLAIN) test -trimpath ./e2e/sim -run 'TestSim$$' -count=1 -timeout 0 -v -args -seeds $(SEEDS) -first-seed $(FIRST) -jobs $(JOBS) -calm $(CALM) | grep -v '^ *\(=== RUN\|--- PASS\)'

.PHONY: fuzz
fuzz: ## let every fuzz test search for inputs that break it, FUZZTIME=20s each, an hour or less (a part of them: FUZZ=regex)
	@CGO_ENABLED=0 GO='$(GO)' scripts/fuzz '$(FUZZTIME)' '$(FUZZ)'

.PHONY: tempest
tempest: deps build ## run OpenStack's own tests against three nodes with simulated guests (root; a part of them: TESTS=regex)
	@$(BUILD) -o bin/tempest ./e2e/tempest
	@exec bin/tempest --kilonova bin/kilonova $(if $(TESTS),'$(TESTS)')

.PHONY: terraform
terraform: deps build ## apply, change and destroy what people keep in .tf files, with OpenTofu, which is built first: minutes (root)
	@KILONOVA_BUILD_TERRAFORM=1 KILONOVA_BIN=$(CURDIR)/bin/kilonova $(PLAIN) test -trimpath -count=1 -timeout 0 -v ./e2e/terraform

.PHONY: ansible
ansible: deps build ## play playbooks for OpenStack, with Debian 13's Ansible, which is unpacked first (root)
	@KILONOVA_UNPACK_ANSIBLE=1 KILONOVA_BIN=$(CURDIR)/bin/kilonova $(PLAIN) test -trimpath -count=1 -timeout 0 -v ./e2e/ansible

.PHONY: crash
crash: deps build ## kill daemons and leaders at every step of every operation, with simulated guests, an hour or less (a part of it: CUES=regex)
	@KILONOVA_BIN=$(CURDIR)/bin/kilonova $(PLAIN) test -trimpath -count=1 -timeout 0 -v ./e2e/crash -run 'TestCrash$$' -args -whole -only '$(CUES)'

.PHONY: chaos
chaos: deps build ## hurt a cluster of five hosts in all ways while clients use it, for DURATION=10m, drawn from SEED (root; CHAOS='-long -driver libvirt ...')
	@KILONOVA_BIN=$(CURDIR)/bin/kilonova $(PLAIN) test -trimpath -count=1 -timeout 0 -v ./e2e/chaos -run 'TestChaos$$' -args -duration $(or $(DURATION),10m) -seed $(or $(SEED),0) $(CHAOS)

.PHONY: bench
bench: deps build ## print the promised figures of speed and size, beside this machine's fsync latency (root; flags in BENCH=)
	@$(BUILD) -o bin/bench ./e2e/bench
	@CGO_ENABLED=0 GOFLAGS="$${GOFLAGS:-} -trimpath" $(WITH_GO) exec bin/bench --kilonova bin/kilonova $(BENCH)

.PHONY: bench-parts
bench-parts: ## run the benchmarks of the packages
	@$(PLAIN) test -trimpath -run '^$$' -bench . -benchmem -timeout $(TIMEOUT) $(PARTS) | grep -v -e '^ok' -e 'no test files'

.PHONY: deb
deb: build ## build the Debian package in bin/
	@packaging/build-deb bin/kilonova "$(DEB)" "$(VERSION)"

.PHONY: lint
lint: ## check format, vet, staticcheck, known vulnerabilities
	@GO='$(GO)' scripts/lint

.PHONY: clean
clean: ## remove what was built, and what a killed lab left (guest images in /var/cache/kilonova-lab, too, as root)
	@rm -rf bin
	@if [ "$$(id -u)" = 0 ]; then $(PLAIN) run -trimpath ./e2e/run --sweep && rm -rf /var/cache/kilonova-lab; fi

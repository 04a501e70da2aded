# The targets for single subjects, which "make help-all" lists. The Makefile includes this file, and
# defines the variables that it shares with the everyday targets.

# FUZZTIME is how long "make fuzz" gives each test.
FUZZTIME ?= 20s
# CLUSTERS is how many clusters share the work of "make crash". They mostly wait.
CLUSTERS ?= 3
# Runs a long suite against bin/kilonova, without a timeout.
LONG      = KILONOVA_BIN=$(CURDIR)/bin/kilonova $(WITH_GO) $(PLAIN) test -trimpath -vet=off -tags long -count=1 -timeout 0 -v
# Packages with tests that start a Ceph on loopback. Such a test has Ceph, RBD or Radosgw in its name.
WITH_CEPH = ./internal/cephtest $(sort $(dir $(shell grep -rl --include='*_test.go' 'cephtest\.Local' ./cli ./internal ./node ./virt)))
# Packages with benchmarks; those of e2e make hosts and boot guests.
PARTS = $(shell $(GO) list ./... | grep -v '/e2e\(/\|$$\)')

.PHONY: test-race
test-race: deps ### run the unit tests with the race detector, and look for known vulnerabilities (root)
	@$(SUITE) race

.PHONY: test-e2e
test-e2e: deps build ### run the end-to-end tests: libvirt driver, operations, membership, clients, upgrades (root)
	@$(SUITE) e2e

.PHONY: test-timing
test-timing: deps build ### run the tests that judge by the clock, such as failover; leave the machine to them (root)
	@$(SUITE) timing

.PHONY: test-all
test-all: deps build ### run test, test-race, test-e2e and test-timing, one after the other (root)
	@$(SUITE) gate race e2e timing

.PHONY: test-readme
test-readme: deps ### run the README's "make run" and "make test" in a new minimal Debian (root; HOSTS=debian13 or debian12)
	@$(LONG) ./e2e/install -run TestReadme_Works -args -debian $(or $(HOSTS),debian13)

.PHONY: test-operations
test-operations: deps build ### run every operation on real guests, with the slowest scenarios: hours (root; STORY=regex, PLACES=regex)
	@$(if $(STORY),scripts/deps bmc)
	@$(LONG) -parallel 1 ./e2e/ops -run '$(STORY)' -args -places '$(PLACES)'
	@$(LONG) -parallel 1 -p 1 ./e2e/upgrade ./e2e/membership ./virt/libvirt $(if $(STORY),./e2e/guests ./e2e/ha ./e2e/clients ./e2e/smoke/...) -run '$(STORY)'

# The three targets below are the parts of test-operations. They can run at the same time.
.PHONY: test-failpoints
test-failpoints: deps build ### kill daemons, libvirtd and leaders at every failpoint, with real guests (root; PLACES=regex)
	@$(LONG) ./e2e/ops -run AtEveryPlace -args -places '$(PLACES)'

.PHONY: test-server-actions
test-server-actions: deps build ### run every operation on real guests, with the slowest scenarios (root; STORY=regex)
	@$(LONG) -parallel 1 ./e2e/ops -run '$(STORY)' -skip AtEveryPlace

.PHONY: test-hosts
test-hosts: deps build ### run the slowest scenarios of upgrades, membership and the libvirt driver (root; STORY=regex)
	@$(LONG) -parallel 1 -p 1 ./e2e/upgrade ./e2e/membership ./virt/libvirt -run '$(STORY)'

.PHONY: test-networks
test-networks: deps build ### run real guests on private networks, behind routers and floating IPs (root; STORY=regex)
	@GO='$(GO)' scripts/deps convert
	@$(LONG) -parallel 1 -p 1 ./e2e/networks ./e2e/routers -run '$(STORY)'

.PHONY: test-ui
test-ui: deps build ### open every screen of the web UI in Chromium, and a real guest's consoles (root; STORY=regex)
	@scripts/ui install
	@GO='$(GO)' scripts/deps files
	@GO='$(GO)' scripts/deps ldap
	@$(LONG) -parallel 1 ./e2e/ui -run '$(STORY)'

.PHONY: test-backups
test-backups: deps build ### back up and restore a real guest that writes throughout, with faults at each step (root; STORY=regex)
	@GO='$(GO)' scripts/deps files
	@$(LONG) -parallel 1 ./e2e/backups -run '$(STORY)'

.PHONY: test-storage
test-storage: build ### install Ceph, and run real guests on shared volumes in CephFS (root)
	@GO='$(GO)' scripts/deps ceph
	@$(LONG) ./e2e/storage

.PHONY: test-ceph
test-ceph: build ### install Ceph, and test RBD volumes, fencing, S3 backups and Swift with it (root; STORY=regex)
	@GO='$(GO)' scripts/deps ceph
	@$(LONG) -p 1 -exec 'unshare --net' $(WITH_CEPH) -run '$(or $(STORY),Ceph|RBD|Radosgw)'
	@$(LONG) -parallel 1 ./e2e/ceph -run '$(STORY)'

.PHONY: test-machine
test-machine: deps deb ### install the package on an emulated Debian 12 and 13, and run KVM guests and NFS there: about two hours (root)
	@KILONOVA_DEB=$(CURDIR)/$(DEB) $(LONG) -p 1 ./e2e/internal/guest ./e2e/machine -run '$(STORY)' -skip 'TestInstaller|TestArm64|TestSAN|TestXen'

.PHONY: test-san
test-san: deps deb ### share an iSCSI target between two emulated Debian 13 hosts, and break its paths and a host (root)
	@scripts/deps san
	@KILONOVA_DEB=$(CURDIR)/$(DEB) $(LONG) ./e2e/machine -run 'TestSAN_.*/$(STORY)'

.PHONY: test-lio
test-lio: deps deb ### give those hosts Linux's LIO target with standby paths and queueing, and check a pool in use (root)
	@scripts/deps san
	@KILONOVA_DEB=$(CURDIR)/$(DEB) $(LONG) ./e2e/machine -run TestSANWithLIO

.PHONY: test-xen
test-xen: deps build ### take guests through their life cycle on emulated Xen hosts, beside a QEMU host (root)
	@$(LONG) ./e2e/machine -run 'TestXen.*/$(STORY)'

.PHONY: test-installer
test-installer: installer ### install two emulated hosts from the installer's image, and boot a guest on their cluster (root)
	@KILONOVA_ISO=$(CURDIR)/$(ISO) $(LONG) ./e2e/machine -run 'TestInstaller.*$(STORY)'

.PHONY: test-arm64
test-arm64: ### install the package on an emulated arm64 host, and boot Debian with cloud-init under its KVM (root)
	@GO='$(GO)' scripts/deps arm64
	@$(MAKE) --no-print-directory deb ARCH=arm64 VERSION=$(VERSION)
	@KILONOVA_DEB=$(CURDIR)/$(DEB:_$(ARCH).deb=_arm64.deb) $(LONG) ./e2e/machine -run TestArm64

.PHONY: sim-disks
sim-disks: deps ### look for lost data with random operations and faults, for SEEDS=100 runs or FOR=30m (root)
	@$(WITH_GO) $(PLAIN) test -trimpath ./e2e/sim/disks -run TestSeeds -count=1 -timeout 0 -v -args $(if $(FOR),-for $(FOR),-seeds $(SEEDS)) -first-seed $(FIRST) -jobs $(JOBS)

.PHONY: fuzz
fuzz: ### let every fuzz test search for inputs that break it, FUZZTIME=20s each, an hour or less (a part of them: FUZZ=regex)
	@CGO_ENABLED=0 GO='$(GO)' scripts/fuzz '$(FUZZTIME)' '$(FUZZ)'

.PHONY: tempest
tempest: deps build ### run OpenStack's own tests against three nodes with simulated guests (root; a part of them: TESTS=regex)
	@$(BUILD) -o bin/tempest ./e2e/tempest
	@exec unshare --net sh -c 'ip link set lo up && exec "$$@"' - bin/tempest --kilonova bin/kilonova $(if $(TESTS),'$(TESTS)')

.PHONY: tempest-scenarios
tempest-scenarios: deps build ### run Tempest's scenario tests, which log in to real guests through floating IPs (root; a part of them: TESTS=regex)
	@$(LONG) ./e2e/tempest -run TestScenarios -args -scenarios '$(TESTS)'

.PHONY: terraform
terraform: deps build ### apply, change and destroy typical .tf files with OpenTofu from conda-forge (root)
	@KILONOVA_BUILD_TERRAFORM=1 $(LONG) ./e2e/terraform

.PHONY: kubernetes
kubernetes: deps build ### run Kubernetes' API server with OpenStack's drivers and Cluster API, which are built first (root; with real guests: STORY=Pod)
	@$(LONG) ./e2e/kubernetes $(if $(STORY),-run '$(STORY)',-skip TestPod)

.PHONY: packer
packer: deps build ### build images of a real Debian with Packer, whose OpenStack plugin is built first (root)
	@$(LONG) ./e2e/packer

.PHONY: ansible
ansible: deps build ### run OpenStack playbooks with Debian 13's Ansible, which is unpacked first (root)
	@KILONOVA_UNPACK_ANSIBLE=1 $(LONG) ./e2e/ansible

.PHONY: horizon
horizon: build ### open every panel of Debian's Horizon in Chromium, and create a user, a volume, a server and a router (root)
	@GO='$(GO)' scripts/deps horizon
	@e2e/horizon/unpack
	@$(LONG) -exec 'unshare --net' ./e2e/horizon

.PHONY: heat
heat: deps build ### create, scale, update and delete a stack of real guests with Debian's Heat (root)
	@$(LONG) ./e2e/services -run TestHeat

.PHONY: trove
trove: deps build ### let Debian's Trove start PostgreSQL in a real guest, then grow its volume and move it live (root)
	@$(LONG) ./e2e/services -run TestTrove

.PHONY: crash
crash: deps build ### kill daemons and leaders at every step of every operation, with simulated guests (a part of it: CUES=regex)
	@$(LONG) ./e2e/crash -run 'TestCrash$$' -args -whole -clusters $(CLUSTERS) -only '$(CUES)'
	@[ -n '$(CUES)' ] || { scripts/deps san && $(LONG) ./node/sanpools -run TestCrash; }

.PHONY: chaos
chaos: deps build ### inject faults into five hosts while clients use them, for DURATION=10m, from SEED (root; CHAOS='-long -driver libvirt ...')
	@$(LONG) ./e2e/chaos -run 'TestChaos$$' -args -duration $(or $(DURATION),10m) -seed $(or $(SEED),0) $(CHAOS)

.PHONY: bench-parts
bench-parts: ### run the benchmarks of the packages
	@$(PLAIN) test -trimpath -run '^$$' -bench . -benchmem -timeout $(TIMEOUT) $(PARTS) | grep -v -e '^ok' -e 'no test files'

.PHONY: release
release: ### build the reproducible binary and package, their checksums and dependencies, in dist/
	@GO='$(GO)' scripts/release dist

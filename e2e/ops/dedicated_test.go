package ops

import (
	"fmt"
	"runtime"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/harness"
	"github.com/kilonova/kilonova/internal/testenv"
)

// awaitOutput waits until a command prints some text, whether or not it fails.
func awaitOutput(s *harness.Cluster, want, command string) {
	s.T.Helper()
	s.Eventually(command+" prints "+want, harness.ActLimit, func() error {
		out, err := s.Nodes[0].Kilonova(s.Ctx, strings.Fields(command)...)
		if said := strings.Join(strings.Fields(fmt.Sprint(out, " ", err)), " "); !strings.Contains(said, want) {
			return fmt.Errorf("it prints %s %v", out, err)
		}
		return nil
	})
}

// affinities returns the CPUs that the guest's first vCPU may run on, and those of QEMU's main thread.
func affinities(l *harness.Guest) string {
	l.T.Helper()
	return strings.Join(strings.Fields(onHostOf(l, `
		vcpu=$(virsh qemu-monitor-command --hmp "$0" info cpus | sed -n 's/.*#0: thread_id=\([0-9]*\).*/\1/p')
		main=$(sed -n 's/^Tgid:\s*//p' /proc/$vcpu/status)
		sed -n 's/^Cpus_allowed_list://p' /proc/$vcpu/status /proc/$main/status`)), " ")
}

// Two hosts dedicate different CPUs. A running guest leaves the CPU that its host begins to dedicate,
// and a pinned one is pinned again when it migrates live.
func TestHardware_DedicatedCPUs(t *testing.T) {
	testenv.OnlyLong(t)
	if runtime.NumCPU() < 2 {
		testenv.Missing(t, "it needs two CPUs")
	}
	t.Parallel()
	small := harness.BuildSmall(t)
	s := harness.NewLongCluster(t, cloud.Options{Nodes: 2}, 3*harness.BootLimit+10*harness.ActLimit)
	s.CreateGuestResources(small)
	from, to := s.Nodes[0], s.Nodes[1]
	ordinary := s.BootGuest("ordinary", from)
	for cpu, n := range s.Nodes {
		n.Flags = []string{"--cpu-dedicated-set", fmt.Sprint(cpu)}
		s.RestartWith(n, "")
	}
	s.Eventually("the ordinary guest has left CPU 0", harness.ActLimit, func() error {
		if got := affinities(ordinary); !strings.HasPrefix(got, "1") {
			return fmt.Errorf("it runs on %s", got)
		}
		return nil
	})
	s.Remove(from, ordinary.ID)

	s.Kilonova(from, "flavor", "create", "pinned", "--id", "pinned", "--ram", "160", "--disk", "1", "--property", "hw:cpu_policy=dedicated")
	awaitOutput(s, " 1 1", "node cells "+to.Name())
	request := s.PlainServer("pinned")
	request["flavorRef"], request["availability_zone"] = "pinned", "nova:"+from.Name()
	l := s.AwaitGuest(from, s.WaitStatus(from, s.CreateServer(from, request), "ACTIVE", harness.BootLimit))
	if got := affinities(l); got != "0 0" {
		t.Errorf("the guest and its emulator run on %s, want CPU 0", got)
	}
	before := l.Report()
	l.Action("os-migrateLive", harness.Object{"host": nil, "block_migration": "auto"})
	if l.AwaitMigration(before); l.Host != to.Name() {
		t.Fatalf("the live migration failed: %s", lastActionFailure(l))
	}
	if got := affinities(l); got != "1 1" {
		t.Errorf("after the migration they run on %s, want CPU 1", got)
	}
	before = l.Report()
	l.Action("reboot", harness.Object{"type": "HARD"})
	l.AwaitStatus("ACTIVE")
	if l.Reboots(before); affinities(l) != "1 1" {
		t.Errorf("after a reboot they run on %s, want CPU 1", affinities(l))
	}
}

// An operator offers simulated GPUs. Quotas, drains, "server why" and the Placement API follow them.
func TestHardware_SimulatedGPUs(t *testing.T) {
	testenv.OnlyLong(t)
	t.Parallel()
	s := harness.NewSimCluster(t, 2, "--sim-vcpus", "8", "--sim-cells", "2", "--sim-gpus", "1", "--cpu-dedicated-set", "2-3,6-7")
	via := s.Nodes[0]
	resources := s.CreateSimResources(via)
	s.Kilonova(via, "flavor", "create", "gpu", "--id", "gpu", "--ram", "64", "--disk", "1",
		"--property", "pci_passthrough:alias=gpu:1", "--property", "hw:cpu_policy=dedicated")
	const create = "server create --flavor gpu --image tiny --network none --wait "
	awaitOutput(s, "PCI alias gpu is not defined", create+"early")
	awaitOutput(s, "together with 0000:41:00.1", "device offer --id 1234:1111 --alias gpu")
	resources.Flavor = "gpu"
	server := s.WaitStatus(via, s.Create(via, resources.CreateRequest("first")), "ACTIVE", harness.ActLimit)
	from, to := s.Node(server.Host), s.Other(server.Host)
	awaitOutput(s, "0000:41:00.0", "server why first")

	s.Kilonova(via, "quota", "set", "admin", "--device", "gpu=1")
	awaitOutput(s, "Quota exceeded for devices_gpu", create+"second")

	var providers struct {
		List []struct{ UUID, Name string } `json:"resource_providers"`
	}
	s.Must(s.Get(s.Ctx, via, "/placement/resource_providers?resources=CUSTOM_PCI_GPU:1", &providers))
	if len(providers.List) != 1 || providers.List[0].Name != to.Name() {
		t.Errorf("the providers with a free GPU are %v, want %s", providers.List, to.Name())
	}
	var held struct {
		Allocations map[string]struct{ Resources map[string]int }
	}
	s.Must(s.Get(s.Ctx, via, "/placement/allocations/"+server.ID, &held))
	if got := fmt.Sprint(held.Allocations); !strings.Contains(got, "CUSTOM_PCI_GPU:1 DISK_GB:1 MEMORY_MB:64 PCPU:1]") {
		t.Errorf("the server's allocations are %s", got)
	}

	awaitOutput(s, "devices of its host", "node drain "+from.Name())
	s.Kilonova(via, "node", "drain", "--cold", from.Name())
	awaitHost(s, server.ID, to)
	awaitOutput(s, "Withdrew 0000:41:00.0", "device withdraw "+from.Name()+" 41:00.0")
	awaitOutput(s, "in use by the server", "device withdraw --alias gpu")
	s.Remove(via, server.ID)
	awaitOutput(s, "Withdrew 0000:41:00.0", "device withdraw --alias gpu")
}

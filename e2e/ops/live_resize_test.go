package ops

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/harness"
)

// A running guest with a replica refuses new memory, and then grows twice. It keeps its size through
// a suspend, a live migration, a start from its stored definition and a reboot.
func TestOperations_LiveResize(t *testing.T) {
	t.Parallel()
	small := harness.BuildSmall(t)
	s := harness.NewLongCluster(t, cloud.Options{Nodes: 2}, 4*harness.BootLimit+10*harness.ActLimit)
	s.CreateGuestResources(small)
	request := s.PlainServer("growing")
	request["flavorRef"] = "custom-1c-256m-1g"
	request["metadata"] = harness.Object{"kilonova:hot_add": "true", "kilonova:replicas": "2"}
	via := s.Nodes[0]
	l := s.AwaitGuest(via, s.WaitStatus(via, s.CreateServer(via, request), "ACTIVE", harness.BootLimit))
	l.AwaitReplica("")
	before, want := l.Report(), sizeInGuest(l)
	fixedCPUs := kernelIgnoresSpareCPUs(l)
	has := func(when string) {
		t.Helper()
		want := want
		count, err := s.Node(l.Host).Host.Run(s.Ctx, "virsh", "vcpucount", "--live", "--active", l.ID)
		if err != nil || strings.TrimSpace(count) != fmt.Sprint(want.vcpus) {
			t.Fatalf("%s QEMU has %q vCPUs (%v), want %d", when, count, err, want.vcpus)
		}
		if fixedCPUs {
			want.vcpus = 1
		}
		// The guest's kernel finds a new CPU some time after QEMU has added it.
		s.Eventually("the guest's size "+when, time.Minute, func() error {
			// The test guest has no udev, which does this in a distribution.
			l.Command("for f in /sys/devices/system/cpu/cpu*/online; do echo 1 > $f; done; echo done")
			if got := sizeInGuest(l); got != want {
				return fmt.Errorf("it has %+v, want %+v", got, want)
			}
			return nil
		})
	}

	l.Command("rmmod virtio_mem; echo done")
	if flavor := liveResize(l, "custom-2c-384m"); flavor != "custom-1c-256m-1g" {
		t.Fatalf("a guest without the driver has the flavor %s", flavor)
	}
	if why := lastActionFailure(l); !strings.Contains(why, "took 0 of 128 MiB") {
		t.Errorf("the action failed with %q", why)
	}
	l.Command("echo online > /sys/devices/system/memory/auto_online_blocks; insmod /lib/modules/virtio_mem.ko; echo done")
	has("after it refused memory")

	if flavor := liveResize(l, "custom-2c-384m-2g"); flavor != "custom-2c-384m-2g" {
		t.Fatalf("the flavor is %s: %s", flavor, lastActionFailure(l))
	}
	want = guestSize{vcpus: 2, memoryMiB: want.memoryMiB + 128, diskGiB: 2}
	has("after a live resize")
	l.AwaitReplica("")

	l.Action("suspend", nil)
	l.AwaitStatus("SUSPENDED")
	l.Action("resume", nil)
	l.AwaitStatus("ACTIVE")
	has("after a suspend")

	from := l.Refresh().Host
	l.Action("os-migrateLive", harness.Object{"host": nil, "block_migration": "auto"})
	if l.AwaitMigration(before); l.Host == from {
		t.Fatalf("the live migration failed: %s", lastActionFailure(l))
	}
	has("after a live migration")
	liveResize(l, "custom-448m")
	want.memoryMiB += 64
	has("after a second live resize")
	before = l.KeepsRunning(before)

	definition, err := s.Node(l.Host).Host.Run(s.Ctx, "virsh", "dumpxml", "--inactive", l.ID)
	if err != nil || !strings.Contains(definition, "memory='458752'") || !strings.Contains(definition, "current='2'") {
		t.Errorf("after a reboot of its host, the guest would start from this definition (%v):\n%s", err, definition)
	}
	l.Action("reboot", harness.Object{"type": "HARD"})
	l.AwaitStatus("ACTIVE")
	l.Reboots(before)
	if got := sizeInGuest(l); got.vcpus != 2 || got.diskGiB != 2 || got.memoryMiB < want.memoryMiB-8 {
		t.Errorf("after a reboot the guest has %+v, want about %+v", got, want)
	}
}

// kernelIgnoresSpareCPUs reports whether the guest has Debian 13's kernel and sees no spare CPU slots.
// That kernel counts them only under a hypervisor that it knows (acpi_is_processor_usable), which
// TCG is not. Any other guest without spare slots fails the test.
func kernelIgnoresSpareCPUs(l *harness.Guest) bool {
	l.T.Helper()
	if strings.TrimSpace(l.Command("cat /sys/devices/system/cpu/possible")) != "0" {
		return false
	}
	release := l.Command("uname -r")
	hypervisor := strings.TrimSpace(l.Command("dmesg | sed -n 's/.*Hypervisor detected: //p'"))
	if !strings.HasPrefix(release, "6.12.") || !strings.Contains(release, "+deb13") || hypervisor != "" {
		l.T.Fatalf("the guest has no spare CPU slots, with Linux %s and the hypervisor %q", release, hypervisor)
	}
	l.T.Logf("Linux %s accepts no new CPUs under TCG, so only QEMU and the guest's next boot show them", release)
	return true
}

// liveResize waits for the end of a live resize, and returns the name of the server's flavor.
func liveResize(l *harness.Guest, flavor string) string {
	l.T.Helper()
	l.Action("liveResize", harness.Object{"flavorRef": flavor})
	l.AwaitStatus("ACTIVE")
	var got struct {
		Server struct{ Flavor struct{ ID string } }
	}
	l.Must(l.Get(l.Ctx, l.Via, "/compute/v2.1/servers/"+l.ID, &got))
	return got.Server.Flavor.ID
}

// lastActionFailure returns why the server's newest action failed, or "".
func lastActionFailure(l *harness.Guest) string {
	l.T.Helper()
	path := "/compute/v2.1/servers/" + l.ID + "/os-instance-actions"
	var list struct {
		InstanceActions []struct {
			Request string `json:"request_id"`
		}
	}
	l.Must(l.Get(l.Ctx, l.Via, path, &list))
	var got struct {
		InstanceAction struct{ Events []struct{ Details string } }
	}
	l.Must(l.Do(l.Ctx, l.Via, cloud.Request{Method: http.MethodGet, Path: path + "/" + list.InstanceActions[0].Request,
		Header: map[string]string{"OpenStack-API-Version": "compute 2.84"}}, &got, http.StatusOK))
	var why string
	for _, e := range got.InstanceAction.Events {
		why += e.Details
	}
	return why
}

package ceph

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/ceph"
	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/guest"
	"github.com/kilonova/kilonova/e2e/internal/harness"
	"github.com/kilonova/kilonova/e2e/internal/lab"
	"github.com/kilonova/kilonova/internal/cephtest"
)

// frozenHost is the scenario of TestFence_AFrozenWriterCannotOverwrite.
type frozenHost struct {
	storage *ceph.Cluster
	host    *cloud.Node
	via     *cloud.Node
	pids    map[int]string // the frozen processes, with their names

	writer    *harness.Guest // HA-protected; its images have no exclusive lock
	locked    *harness.Guest // HA-protected; it holds the lock of its image
	bystander *harness.Guest // not protected
	before    map[*harness.Guest]guest.Console
	data      string // the writer's second volume
}

// A host freezes whole, so neither its lease nor its watchdog stops its guests. They fail over once
// the host is fenced. An old guest wakes, tries to write, and changes nothing. Then the node wakes,
// restarts the guest that stayed, and lifts its fence.
func TestFence_AFrozenWriterCannotOverwrite(t *testing.T) {
	s, storage := newCluster(t, 3, 3)
	s.AwaitFaultTolerance()
	f := &frozenHost{storage: storage, host: s.Nodes[2], via: s.Nodes[0], before: map[*harness.Guest]guest.Console{}}
	s.Run("three guests run on one host, and one writes in a loop", f.start)
	s.Run("the quorum is lost, and no guest reboots", f.loseQuorum)
	s.Run("the host freezes, and failover waits while Ceph refuses the fence", f.freeze)
	s.Run("the host is fenced, and the guests start elsewhere", f.failOver)
	s.Run("the old writer wakes and cannot overwrite", f.wakeWriter)
	s.Run("the node wakes, ends its guests and lifts the fence", f.wakeNode)
}

func (f *frozenHost) start(s *harness.Cluster) {
	var ids []string
	for _, name := range []string{"writer", "locked", "bystander"} {
		server := serverOnCeph(s, name)
		server["host"], server["metadata"] = f.host.Name(), map[string]string{"kilonova:ha": fmt.Sprint(name != "bystander")}
		ids = append(ids, create(s, server))
	}
	f.data = s.MakeVolume("data", harness.Object{"volume_type": ceph.VolumeType})
	f.writer, f.locked, f.bystander = s.AwaitBooted(ids[0]), s.AwaitBooted(ids[1]), s.AwaitBooted(ids[2])
	f.writer.Attach(f.data)
	disk := diskOf(f.writer, f.data)

	// librbd blocklists a lock's holder when it breaks the lock. That would stop this writer, too, but
	// not one that happens to be without the lock.
	var attached struct{ VolumeAttachments []struct{ VolumeID string } }
	s.Must(s.Get(s.Ctx, f.via, "/compute/v2.1/servers/"+f.writer.ID+"/os-volume_attachments", &attached))
	for _, a := range attached.VolumeAttachments {
		_, err := f.storage.Run(s.Ctx, "rbd", "feature", "disable", f.image(s, a.VolumeID), "fast-diff", "object-map", "exclusive-lock")
		s.Must(err)
	}
	f.writer.Command("(while :; do " + writeCommand(disk, "old") + "; sleep 0.2; done) </dev/null >/dev/null 2>&1 &")
	s.Eventually("the guests are protected, and the writer writes", harness.ActLimit, func() error {
		if shown := s.Kilonova(f.via, "node", "show", f.host.Name()); !strings.Contains(shown, `"ha_protected": 2`) {
			return fmt.Errorf("node show says %s", shown)
		}
		if got := f.stored(s); got != "old" {
			return fmt.Errorf("the volume holds %q", got)
		}
		return nil
	})
	for _, l := range []*harness.Guest{f.writer, f.locked, f.bystander} {
		f.before[l] = l.Report()
	}
}

func (f *frozenHost) loseQuorum(s *harness.Cluster) {
	s.Must(s.Lab.Partition(s.Ctx, []*lab.Host{s.Nodes[0].Host}, []*lab.Host{s.Nodes[1].Host}, []*lab.Host{f.host.Host}))
	f.writer.On(s).AwaitFrozen(f.host)
	f.locked.On(s).AwaitFrozen(f.host)
	time.Sleep(40 * time.Second) // Ceph drops a silent client's watch after 30 s.
	s.Must(s.Lab.Heal(s.Ctx))
	s.AwaitFaultTolerance()
	for l, before := range f.before {
		f.before[l] = l.On(s).KeepsRunning(l.On(s).KeepsRunning(before))
	}
}

func (f *frozenHost) freeze(s *harness.Cluster) {
	f.setMonitorCaps(s, "allow r")
	f.pids = processesOf(s, f.host)
	f.signal(s, syscall.SIGSTOP, "")
	for _, l := range []*harness.Guest{f.writer, f.locked} {
		s.Eventually(l.Name+" waits and says why", harness.ActLimit, func() error {
			var placement struct{ Waiting string }
			err := s.Get(s.Ctx, f.via, "/cluster/v1/instances/"+l.ID+"/placement", &placement)
			if err == nil && !strings.Contains(placement.Waiting, "denies access") {
				err = fmt.Errorf("it waits for %q", placement.Waiting)
			}
			return err
		})
		if on := l.On(s).Hosts(); len(on) != 0 {
			s.T.Fatalf("%s has QEMUs on %v before the fence", l.Name, on)
		}
	}
}

func (f *frozenHost) failOver(s *harness.Cluster) {
	f.setMonitorCaps(s, cephtest.MonitorCaps)
	began := time.Now()
	for _, old := range []*harness.Guest{f.writer, f.locked} {
		l := old.On(s)
		l.AwaitStatus("ACTIVE")
		if l.Host == f.host.Name() {
			s.T.Fatalf("%s is still on the frozen host", l.Name)
		}
		s.Eventually(l.Name+" has booted from what it wrote, and counts on", harness.BootLimit, func() error {
			now, err := l.ReadConsole()
			return errors.Join(err, now.BeganAnew(f.before[old]))
		})
	}
	s.LogDuration("from the right to fence until both guests wrote again", began)
	l := f.writer.On(s)
	writeDisk(l, diskOf(l, f.data), "new")
}

func (f *frozenHost) wakeWriter(s *harness.Cluster) {
	f.signal(s, syscall.SIGCONT, "libvirtd")
	f.signal(s, syscall.SIGCONT, "qemu")
	first := -1
	s.Eventually("the old writer tries to write", harness.ActLimit, func() error {
		done, failed, err := f.writes(s)
		if first < 0 && err == nil {
			first = done
		}
		if tries := failed + done - first; err == nil && tries < 60 {
			err = fmt.Errorf("it has tried %d times since it woke", tries)
		}
		if err == nil {
			s.T.Logf("%d of its writes have failed, and %d succeeded", failed, done-first)
		}
		return err
	})
	if got := f.stored(s); got != "new" {
		s.T.Fatalf("the volume holds %q, want what the new guest wrote", got)
	}
	nodes, err := ceph.Nodes(s.Ctx, f.via)
	s.Must(err)
	if n := nodes[f.host.Name()]; n.Fence != "active" || !slices.Equal(n.Addresses, []string{f.host.Host.Address()}) {
		s.T.Errorf("the frozen node is shown as %+v", n)
	}
	if ranges := f.blockedRanges(s); len(ranges) != 1 || ranges["cidr:"+f.host.Host.Address()+":0/32"] < strconv.Itoa(time.Now().Year()+9) {
		s.T.Errorf("the blocklist has %v", ranges)
	}
}

func (f *frozenHost) wakeNode(s *harness.Cluster) {
	f.signal(s, syscall.SIGCONT, "")
	s.Eventually("the fence is lifted", harness.ActLimit, func() error {
		nodes, err := ceph.Nodes(s.Ctx, f.via)
		if n := nodes[f.host.Name()]; err == nil && (n.Fence != "" || !n.Reaches) {
			err = fmt.Errorf("the node is shown as %+v", n)
		}
		return err
	})
	if ranges := f.blockedRanges(s); len(ranges) > 0 {
		s.T.Errorf("the blocklist has %v", ranges)
	}
	left, err := f.host.Host.QEMUs()
	s.Must(err)
	for _, q := range left {
		if f.pids[q.PID] != "" {
			s.T.Errorf("the old QEMU of %s still runs", q.UUID)
		}
	}
	l := f.bystander.On(s)
	l.AwaitStatus("ACTIVE")
	s.Eventually("the bystander has booted again, and counts on", harness.BootLimit, func() error {
		now, err := l.ReadConsole()
		// Its console log also has the errors that it got while its host was fenced.
		now.Alarms = slices.DeleteFunc(now.Alarms, func(a string) bool { return strings.HasSuffix(a, "input/output error") })
		return errors.Join(err, now.BeganAnew(f.before[f.bystander]))
	})
	expectDisk(f.writer.On(s), diskOf(f.writer.On(s), f.data), "new")
	events := s.Kilonova(f.via, "events")
	for _, action := range []string{"node.fence_problem", "node.fenced", "server.fenced", "node.unfenced"} {
		if !strings.Contains(events, action) {
			s.T.Errorf("there is no event %s:\n%s", action, events)
		}
	}
}

func (f *frozenHost) setMonitorCaps(s *harness.Cluster, caps string) {
	_, err := f.storage.Command(s.Ctx, "auth", "caps", "client."+ceph.User, "mon", caps, "osd", "profile rbd pool="+ceph.Pool)
	s.Must(err)
}

// image returns the pool and the name of a volume's image.
func (f *frozenHost) image(s *harness.Cluster, volume string) string {
	s.T.Helper()
	out, err := f.storage.Run(s.Ctx, "rbd", "ls", ceph.Pool)
	s.Must(err)
	for name := range strings.FieldsSeq(out) {
		if strings.Contains(name, volume) {
			return ceph.Pool + "/" + name
		}
	}
	s.T.Fatalf("volume %s is none of %s", volume, out)
	return ""
}

// stored reads what writeCommand wrote to the data volume, as Ceph's administrator.
func (f *frozenHost) stored(s *harness.Cluster) string {
	const offset, objectSize = 100000 * 4096, 4 << 20
	out, err := f.storage.Run(s.Ctx, "rbd", "info", "--format", "json", f.image(s, f.data))
	s.Must(err)
	var info struct {
		Prefix string `json:"block_name_prefix"`
	}
	s.Must(json.Unmarshal([]byte(out), &info))
	object, err := f.storage.Run(s.Ctx, "rados", "-p", ceph.Pool, "get", fmt.Sprintf("%s.%016x", info.Prefix, offset/objectSize), "-")
	if err != nil {
		return err.Error()
	}
	text, _, _ := strings.Cut(object[min(len(object), offset%objectSize):], "\n")
	return text
}

// writes asks the writer's old QEMU how many of its writes have succeeded and failed.
func (f *frozenHost) writes(s *harness.Cluster) (done, failed int, err error) {
	out, err := f.host.Host.Run(s.Ctx, "virsh", "qemu-monitor-command", f.writer.ID, `{"execute":"query-blockstats"}`)
	if err != nil {
		return 0, 0, err
	}
	var reply struct {
		Return []struct {
			Stats struct {
				Done   int `json:"wr_operations"`
				Failed int `json:"failed_wr_operations"`
			}
		}
	}
	err = json.Unmarshal([]byte(out), &reply)
	for _, disk := range reply.Return {
		done, failed = done+disk.Stats.Done, failed+disk.Stats.Failed
	}
	return done, failed, err
}

// blockedRanges returns the address ranges on the blocklist, with the times at which they expire.
func (f *frozenHost) blockedRanges(s *harness.Cluster) map[string]string {
	out, err := f.storage.Command(s.Ctx, "osd", "dump", "--format", "json")
	s.Must(err)
	var dump struct {
		Ranges map[string]string `json:"range_blocklist"`
	}
	s.Must(json.Unmarshal([]byte(out), &dump))
	return dump.Ranges
}

// signal sends a signal to the host's processes whose names begin with a prefix.
func (f *frozenHost) signal(s *harness.Cluster, sig syscall.Signal, prefix string) {
	for pid, name := range processesOf(s, f.host) {
		if strings.HasPrefix(name, prefix) {
			_ = syscall.Kill(pid, sig) // It may have ended.
		}
	}
}

// processesOf returns the names of a host's processes but the first, by their IDs on the machine.
func processesOf(s *harness.Cluster, n *cloud.Node) map[int]string {
	own, err := os.Readlink(fmt.Sprintf("/proc/%d/ns/pid", n.Host.PID()))
	s.Must(err)
	machine, err := os.Readlink("/proc/self/ns/pid")
	if s.Must(err); own == machine {
		s.T.Fatalf("%s has no PID namespace of its own", n.Name())
	}
	dirs, err := filepath.Glob("/proc/[0-9]*")
	s.Must(err)
	names := map[int]string{}
	for _, dir := range dirs {
		pid, _ := strconv.Atoi(filepath.Base(dir))
		if namespace, _ := os.Readlink(dir + "/ns/pid"); namespace == own && pid != n.Host.PID() {
			name, _ := os.ReadFile(dir + "/comm")
			names[pid] = string(name)
		}
	}
	return names
}

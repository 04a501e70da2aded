package ops

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/guest"
	"github.com/kilonova/kilonova/e2e/internal/harness"
	"github.com/kilonova/kilonova/e2e/internal/lab"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

// whyLimit is longer than the period that "server why" looks at, so the guests' boots drop out of it.
const whyLimit = 7 * time.Minute

// clusterWithAgents returns a cluster whose small guest has QEMU's guest agent.
func clusterWithAgents(t *testing.T, nodes int, limit time.Duration) *harness.Cluster {
	t.Helper()
	harness.NeedHosts(t)
	image, err := guest.BuildAgent(t.Context(), lab.CacheDir(), func(step string) { t.Log(step) })
	if err != nil {
		t.Fatal(err)
	}
	s := harness.NewLongCluster(t, cloud.Options{Nodes: nodes}, limit)
	s.CreateGuestResources(image)
	return s
}

// bootQuiet boots a guest on the first node, and gives it precedence over whatever else the machine runs.
func bootQuiet(s *harness.Cluster, name, flavor string, metadata harness.Object) *harness.Guest {
	s.T.Helper()
	request, via := s.PlainServer(name), s.Nodes[0]
	metadata[guest.SlowKey] = "yes"
	request["flavorRef"], request["metadata"], request["availability_zone"] = flavor, metadata, "nova:"+via.Name()
	v := s.WaitStatus(via, s.CreateServer(via, request), "ACTIVE", harness.BootLimit)
	setNice(&harness.Guest{Cluster: s, Server: v, Via: via}, -15, "")
	return s.AwaitGuest(via, v)
}

// setNice sets the priority of a guest's QEMU, and then runs a script that has its process ID in $pid.
func setNice(l *harness.Guest, nice int, script string) {
	l.T.Helper()
	onHostOf(l, fmt.Sprintf(`pid=$(cat "/run/libvirt/qemu/$(virsh domname "$0").pid")
		for thread in /proc/$pid/task/*; do renice --priority %[1]d -p ${thread##*/} || true; done
		[ ! -e /proc/$pid/autogroup ] || echo %[1]d >/proc/$pid/autogroup
		%s`, nice, script))
}

// awaitCause waits until the first cause of a guest has a code, or with "" until it has none and all was measured.
func awaitCause(l *harness.Guest, code, pattern string) {
	l.T.Helper()
	l.Eventually(fmt.Sprintf("the first cause of %s is %q", l.Name, code), whyLimit, func() error {
		var why clusterapi.Slowness
		if err := l.Get(l.Ctx, l.Nodes[1], "/cluster/v1/instances/"+l.ID+"/slowness", &why); err != nil {
			return err
		}
		if len(why.Causes) > 0 && why.Causes[0].Code == code || code == "" && len(why.Causes)+len(why.Notes) == 0 {
			return nil
		}
		time.Sleep(2 * time.Second) // Samples are 30 seconds apart.
		return fmt.Errorf("it has %+v", why)
	})
	said := l.Kilonova(l.Nodes[0], "server", "why", l.Name)
	first, _, _ := strings.Cut(said, "\n\n")
	if l.T.Log(first); !regexp.MustCompile(pattern).MatchString(said) {
		l.T.Errorf("server why %s does not match %s:\n%s", l.Name, pattern, said)
	}
}

// Guests of one host are starved of CPU, throttled, given a slow replica and filled up, while one is
// healthy and another's agent hangs. A node that is not their host names the right cause first.
func TestWhy_NamesTheCause(t *testing.T) {
	s := clusterWithAgents(t, 2, 7*harness.BootLimit+2*whyLimit)
	small := s.Flavor(harness.SmallFlavor)
	s.Kilonova(s.Nodes[0], "flavor", "create", "limited", "--id", "limited", "--ram", "128", "--disk", "1", "--property", "quota:disk_total_iops_sec=20")
	s.Kilonova(s.Nodes[0], "flavor", "create", "narrow", "--id", "narrow", "--ram", "128", "--disk", "1", "--property", "quota:vif_outbound_average=32")
	narrow := bootQuiet(s, "narrow", "narrow", harness.Object{})
	healthy, full := bootQuiet(s, "healthy", small, harness.Object{}), bootQuiet(s, "full", small, harness.Object{})
	starved, hog := bootQuiet(s, "starved", small, harness.Object{}), bootQuiet(s, "hog", small, harness.Object{})
	throttled := bootQuiet(s, "throttled", "limited", harness.Object{})
	mirrored := bootQuiet(s, "mirrored", small, harness.Object{"kilonova:replicas": "2"})
	replica := mirrored.AwaitReplica("")

	const (
		spin  = "(while :; do :; done) >/dev/null 2>&1 &"
		write = "(while :; do dd if=/dev/zero of=/disk/load bs=4k count=500 oflag=direct conv=notrunc; done) >/dev/null 2>&1 &"
	)
	healthy.Command("agent")
	full.Command("dhcp eth0; agent; dd if=/dev/zero of=/disk/all bs=64k; sync")
	throttled.Command(write)
	narrow.Command("dhcp eth0; ping -i 0.1 -s 8000 " + full.IP() + " >/dev/null 2>&1 &")
	s.Must(replica.Host.Roughen(lab.Rough{Least: 20 * time.Millisecond, Most: 20 * time.Millisecond}))
	mirrored.Command(write)
	hog.Command("agent; sleep 1; killall -STOP qemu-ga; " + spin)
	starved.Command(spin)
	setNice(hog, 0, "taskset --all-tasks --pid 1 $pid")
	setNice(starved, 10, "taskset --all-tasks --pid 1 $pid")

	awaitCause(throttled, "disk_limit", `1\. A disk was at its limit 100 % of the time, at (1[7-9]|2\d) IOPS`)
	awaitCause(narrow, "network_limit", `1\. A NIC was at its bandwidth limit 100 % of the time`)
	awaitCause(mirrored, "slow_replica", `1\. Its writes waited for its replica, and took \d\d+ ms each.*\n.* is now on `+replica.Name())
	awaitCause(full, "file_system_full", `1\. Its file system /disk is (99|100) % full`)
	awaitCause(starved, "cpu_wait", `1\. Its vCPUs waited for a host CPU \d\d+ % of the time.*\n(.*Neighbour.*\n)*.*Neighbour hog of project admin used`)
	awaitCause(healthy, "", `Nothing that was measured slowed server healthy down`)
	if said := s.Kilonova(s.Nodes[0], "server", "why", "hog"); !strings.Contains(said, "no guest agent reported them") {
		t.Errorf("the guest whose agent hangs has:\n%s", said)
	}
	if said := s.Kilonova(s.Nodes[0], "server", "why", "full", "--at", "10m"); !strings.Contains(said, "1. One of its file systems was") {
		t.Errorf("the hour around an earlier time has:\n%s", said)
	}
	if said := s.Kilonova(s.Nodes[0], "server", "why", "throttled"); strings.Contains(said, "Its disks took") {
		t.Errorf("the limit is also blamed on the disks:\n%s", said)
	}
	checkSameFigures(s)

	s.Must(replica.Host.Smooth())
	s.Remove(s.Nodes[0], hog.ID, narrow.ID, throttled.ID, mirrored.ID)
	s.Kilonova(s.Nodes[0], "backup", "target", "add", "vault", "--dir", t.TempDir())
	backupBegan := time.Now()
	s.Kilonova(s.Nodes[0], "backup", "create", "--server", "healthy", "--wait")
	wasShort := time.Since(backupBegan) < 5*time.Second
	if said := s.Kilonova(s.Nodes[0], "server", "why", healthy.ID); wasShort && strings.Contains(said, "A backup ran") {
		t.Errorf("a short backup is blamed:\n%s", said)
	}
	s.Kilonova(s.Nodes[0], "server", "migrate", "starved", "--live", "--wait")
	s.Eventually("the history has followed the guest", harness.ActLimit, func() error {
		if said := s.Kilonova(s.Nodes[0], "server", "why", "starved"); !strings.Contains(said, "Its vCPUs waited for a host CPU") {
			return errors.New(said)
		}
		return nil
	})
}

// checkSameFigures looks for the causes of TestWhy_NamesTheCause in "server top" and in the metrics.
func checkSameFigures(s *harness.Cluster) {
	s.T.Log(s.Kilonova(s.Nodes[0], "server", "top", "--by", "cpu-wait"))
	for by, want := range map[string]string{"cpu-wait": "starved", "replica-wait": "mirrored", "file-system": "full"} {
		var rows []struct{ Name string }
		s.Must(json.Unmarshal([]byte(s.Kilonova(s.Nodes[0], "server", "top", "--by", by, "-o", "json")), &rows))
		if len(rows) == 0 || rows[0].Name != want {
			s.T.Errorf("server top --by %s lists %v, want %s first", by, rows, want)
		}
	}
	metrics, err := s.Ask(s.Ctx, s.Nodes[0], cloud.Request{Method: http.MethodGet, Path: "/metrics"})
	s.Must(err)
	for _, series := range []string{
		`cpu_wait_seconds_total\{.*"starved"`, `throttled_seconds_total\{.*"throttled",limit="disk"`, `replica_wait_seconds_total\{.*"mirrored"`,
		`disk_request_seconds_total\{.*"mirrored",operation="write"`, `filesystem_used_bytes\{.*"full",mountpoint="/disk"`,
	} {
		if !regexp.MustCompile(`kilonova_instance_` + series + `.*\} [1-9]`).Match(metrics.Body) {
			s.T.Errorf("the metrics have no %s of at least 1", series)
		}
	}
}

// A guest without udev grows twice. Without its agent, the command says that nothing was confirmed. With
// it, the new vCPU is online, and so is more memory than Linux takes while that stays offline.
func TestOperations_AgentBringsOnline(t *testing.T) {
	t.Parallel()
	s := clusterWithAgents(t, 1, harness.BootLimit+4*harness.ActLimit)
	l := bootQuiet(s, "growing", "custom-1c-256m-1g", harness.Object{"kilonova:hot_add": "true"})
	l.Command("echo offline > /sys/devices/system/memory/auto_online_blocks")
	before, fixedCPUs := sizeInGuest(l), kernelIgnoresSpareCPUs(l)
	resize := func(size ...string) string {
		out, err := l.Via.KilonovaOutside(s.Ctx, append([]string{"server", "resize", l.ID, "--live", "--wait"}, size...)...).CombinedOutput()
		if t.Logf("%s", out); err != nil {
			t.Fatal(err)
		}
		return string(out)
	}
	const warning = "No guest agent confirmed that the guest uses its new memory."
	if said := resize("--ram", "384"); !strings.Contains(said, "Warning: "+warning) || sizeInGuest(l) != before {
		t.Errorf("without an agent, the guest has %+v and the command says: %s", sizeInGuest(l), said)
	}
	if events := s.Kilonova(l.Via, "events", "--server", l.ID); !strings.Contains(events, warning) {
		t.Errorf("the events lack the warning:\n%s", events)
	}
	l.Command("agent; sleep 1")
	said, want := resize("--ram", "2048", "--vcpus", "2"), guestSize{2, before.memoryMiB + 2048 - 256, before.diskGiB}
	if fixedCPUs {
		want.vcpus = 1
	}
	if got := sizeInGuest(l); got != want || strings.Contains(said, "Warning") != fixedCPUs {
		t.Errorf("with an agent, the guest has %+v, want %+v, and the command says: %s", got, want, said)
	}
}

package guests

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/guest"
	"github.com/kilonova/kilonova/e2e/internal/harness"
	"github.com/kilonova/kilonova/e2e/internal/lab"
)

// Three machines become a cluster, and guests live in it: they boot, may not lie about who they are,
// and outlive the daemons and the power of their hosts.
func TestGuests(t *testing.T) {
	t.Parallel()
	harness.NeedHosts(t)
	s := harness.NewCluster(t, cloud.Options{Nodes: 3})
	g := &guests{small: harness.BuildSmall(t)}
	createResources(s, g)
	s.Run("each of the three APIs boots one", g.bootThroughEachAPI)
	s.Run("one that lies about its addresses is not heard", g.spoof)
	s.Run("the daemon is killed and they never stop", g.killDaemons)
	s.Run("a domain made by hand is named, and left alone", g.leaveStrange)
	s.Run("libvirtd is killed and they never stop", g.killLibvirt)
	s.Run("a start that libvirtd cannot recover is an error with a remedy", g.interruptStart)
	s.Run("all hosts lose power and come back in another order", g.cutPower)
	s.Run("a deleted one leaves nothing", g.deleteAll)
}

// guests is what the parts of the test hand on.
type guests struct {
	small   guest.Small
	subnet  string           // of the guest network, such as "10.78.0."
	machine string           // the machine's address in it
	booted  []harness.Server // through each API, on their nodes
	stopped harness.Server
}

// createResources creates both kinds of image, a flavor and a network with the stock client,
// through each node in turn.
func createResources(s *harness.Cluster, g *guests) {
	s.T.Helper()
	cidr, machine := s.Lab.GuestNetwork()
	g.subnet, g.machine = strings.TrimSuffix(cidr, "0/24"), machine
	image := func(via int, name, disk, container, file string, properties ...string) string {
		args := []string{"image", "create", "--public", "--disk-format", disk, "--container-format", container,
			"--file", file, "-f", "value", "-c", "id", name}
		for _, p := range properties {
			args = append(args, "--property", p)
		}
		return strings.TrimSpace(s.StockClient(s.Nodes[via], args...))
	}
	image(0, harness.GuestImage, "qcow2", "bare", g.small.DiskQcow2)
	image(1, "raw", "raw", "bare", g.small.DiskRaw)
	kernel := image(2, "kernel", "aki", "aki", g.small.Kernel)
	ramdisk := image(0, "ramdisk", "ari", "ari", g.small.Ramdisk)
	image(1, "parts", "ami", "ami", g.small.RootDisk, "kernel_id="+kernel, "ramdisk_id="+ramdisk, "os_command_line="+guest.CommandLine)
	s.StockClient(s.Nodes[0], "flavor", "create", "--ram", "128", "--vcpus", "1", "--disk", "1", "tiny")
	s.StockClient(s.Nodes[1], "network", "create", "--share", "--provider-network-type", "flat",
		"--provider-physical-network", cloud.ProviderNetwork, "lan")
	s.StockClient(s.Nodes[2], "subnet", "create", "--network", "lan", "--subnet-range", cidr, "--gateway", machine, "--no-dhcp",
		"--allocation-pool", "start="+g.subnet+"10,end="+g.subnet+"250", "lan")
	s.AwaitFaultTolerance()
}

// counted returns how far a guest has counted, and how often it booted.
func counted(console string) (count, boots int) {
	for _, m := range regexp.MustCompile(`(?m)^count (\d+) `).FindAllStringSubmatch(console, -1) {
		count, _ = strconv.Atoi(m[1])
	}
	for _, m := range regexp.MustCompile(`KILONOVA-GUEST BOOT boot=(\d+)`).FindAllStringSubmatch(console, -1) {
		boots, _ = strconv.Atoi(m[1])
	}
	return count, boots
}

// A server is asked for at each of the three nodes, with each kind of image. Each guest boots to its greeting and knows the
// name and the address that the API gives; any node shows its console; and the three are spread over the three nodes.
func (g *guests) bootThroughEachAPI(s *harness.Cluster) {
	on := map[string]bool{}
	for i, image := range []string{harness.GuestImage, "parts", "raw"} {
		v := s.Boot(s.Nodes[i], image, "guest-"+image)
		g.booted = append(g.booted, v)
		on[v.Host] = true
	}
	for i, v := range g.booted {
		elsewhere := s.Nodes[(i+1)%len(s.Nodes)]
		text := s.WaitConsole(elsewhere, v.ID, `READY uuid=`+v.ID+` ip=`+regexp.QuoteMeta(v.IP()), harness.BootLimit)
		if want := "META uuid=" + v.ID + " name=" + v.Name; !strings.Contains(text, want) {
			s.T.Errorf("the console of %s lacks %q", v.Name, want)
		}
	}
	if len(on) != len(s.Nodes) {
		s.T.Errorf("three servers are on %d nodes: %v", len(on), on)
	}
	s.QEMUs(g.booted)
}

// bootWithScript boots a guest that runs a script first.
func bootWithScript(s *harness.Cluster, via *cloud.Node, name, script string, more ...string) harness.Server {
	s.T.Helper()
	file := filepath.Join(s.T.TempDir(), "user_data")
	s.Must(os.WriteFile(file, []byte("#!/bin/sh\n"+script), 0o600))
	return s.Boot(via, harness.GuestImage, name, append([]string{"--user-data", file}, more...)...)
}

// A guest that is asked to stop stays off for the rest of the test; the others run.
func (g *guests) running() []harness.Server {
	var on []harness.Server
	for _, v := range g.booted {
		if v.ID != g.stopped.ID {
			on = append(on, v)
		}
	}
	return on
}

// undisturbed checks that guests run on in the same QEMU and counted on, without a second boot.
func undisturbed(s *harness.Cluster, of []harness.Server, before map[string]lab.QEMU, counts map[string]int) {
	s.T.Helper()
	now := s.QEMUs(of)
	for _, v := range of {
		if now[v.ID].PID != before[v.ID].PID {
			s.T.Errorf("%s was QEMU %d and is QEMU %d: it was stopped", v.Name, before[v.ID].PID, now[v.ID].PID)
		}
		s.Eventually(v.Name+" goes on counting", harness.ActiveLimit, func() error {
			text, err := s.Console(s.Node(v.Host), v.ID)
			if err != nil {
				return err
			}
			if count, boots := counted(text); boots != 1 || count <= counts[v.ID]+1 {
				return fmt.Errorf("it booted %d times and counted to %d, after %d before", boots, count, counts[v.ID])
			}
			return nil
		})
		s.WaitStatus(s.Other(v.Host), v.ID, "ACTIVE", harness.ActiveLimit)
	}
}

// guestsCount reads how far the guests have counted.
func guestsCount(s *harness.Cluster, of []harness.Server) map[string]int {
	s.T.Helper()
	counts := map[string]int{}
	for _, v := range of {
		text, err := s.Console(s.Node(v.Host), v.ID)
		s.Must(err)
		counts[v.ID], _ = counted(text)
	}
	return counts
}

// All three daemons are killed at once, and started again a while later. The guests have not noticed: the same QEMUs count on.
func (g *guests) killDaemons(s *harness.Cluster) {
	before, counts := s.QEMUs(g.booted), guestsCount(s, g.booted)
	for _, n := range s.Nodes {
		s.Must(n.Daemon.Kill())
	}
	time.Sleep(2 * time.Second)
	s.QEMUs(g.booted)
	for _, n := range s.Nodes {
		s.Must(n.StartDaemon())
	}
	for _, n := range s.Nodes {
		s.Must(n.WaitReady(s.Ctx))
	}
	s.Must(s.WaitEnabled(s.Ctx))
	undisturbed(s, g.booted, before, counts)
}

// The libvirtd of a guest's host is killed. The cluster says that the node takes no guests, and why; when libvirtd is back, the
// node is, too, and its guest, which has not noticed, is looked after as before: it can be asked to stop.
func (g *guests) killLibvirt(s *harness.Cluster) {
	v := g.booted[1]
	node := s.Node(v.Host)
	before, counts := s.QEMUs(g.booted), guestsCount(s, g.booted)
	s.Must(node.Libvirt.Kill())
	s.Eventually("the cluster notices that libvirt is gone", harness.ActiveLimit, func() error {
		return s.HasStatus(node, "not ready", "libvirt")
	})
	s.QEMUs(g.booted)
	s.Must(node.StartLibvirt(s.Ctx))
	s.Must(s.WaitEnabled(s.Ctx))
	undisturbed(s, g.booted, before, counts)

	s.StockClient(s.Other(v.Host), "server", "stop", v.ID)
	g.stopped = s.WaitStatus(s.Other(v.Host), v.ID, "SHUTOFF", harness.ActiveLimit)
	if text, err := s.Console(node, v.ID); err != nil || !strings.Contains(text, "KILONOVA-GUEST POWEROFF") {
		s.T.Errorf("the guest was not asked to power off: %v", err)
	}
}

// libvirtd comes back with the status file that it leaves when it is killed just before it launches
// QEMU. The server's fault names the file, and the server runs again after the documented remedy.
func (g *guests) interruptStart(s *harness.Cluster) {
	node, via := s.Node(g.stopped.Host), s.Other(g.stopped.Host)
	dir, err := node.Host.Path("/run/libvirt/qemu")
	s.Must(err)
	name := "instance-" + g.stopped.ID + ".xml"
	restart := func(meanwhile func() error) {
		s.Must(node.Libvirt.Kill())
		s.Must(meanwhile())
		s.Must(node.StartLibvirt(s.Ctx))
		s.Must(s.WaitEnabled(s.Ctx))
	}
	s.StockClient(via, "server", "start", g.stopped.ID)
	s.WaitStatus(via, g.stopped.ID, "ACTIVE", harness.ActiveLimit)
	running, err := os.ReadFile(filepath.Join(dir, name))
	s.Must(err)
	pid := regexp.MustCompile(`<domstatus [^>]* pid='\d+'>`)
	s.WaitConsole(via, g.stopped.ID, `BOOT boot=2 (?s:.*)READY`, harness.BootLimit)
	s.StockClient(via, "server", "stop", g.stopped.ID)
	s.WaitStatus(via, g.stopped.ID, "SHUTOFF", harness.ActiveLimit)
	restart(func() error {
		const starting = "<domstatus state='paused' reason='starting up' pid='0'><job type='none' async='start' flags='0x0'/>"
		return os.WriteFile(filepath.Join(dir, name), pid.ReplaceAllLiteral(running, []byte(starting)), 0o600)
	})
	s.StockClient(via, "server", "reboot", "--hard", g.stopped.ID)
	if failed := s.WaitStatus(via, g.stopped.ID, "ERROR", harness.ActiveLimit); !strings.Contains(failed.Fault.Details, name) {
		s.T.Errorf("the fault is %+v, want it to name %s", failed.Fault, name)
	}

	restart(func() error { return os.Remove(filepath.Join(dir, name)) })
	s.StockClient(via, "server", "reboot", "--hard", g.stopped.ID)
	s.WaitStatus(via, g.stopped.ID, "ACTIVE", harness.ActiveLimit)
	s.WaitConsole(via, g.stopped.ID, `BOOT boot=3 (?s:.*)READY`, harness.BootLimit)
	s.StockClient(via, "server", "stop", g.stopped.ID)
	g.stopped = s.WaitStatus(via, g.stopped.ID, "SHUTOFF", harness.ActiveLimit)
}

// All three hosts lose power at once, and come back one by one in any order. The cluster lists what it listed before; what
// should run runs again from its own disk, with all that it had written there; what was stopped stays off.
func (g *guests) cutPower(s *harness.Cluster) {
	counts := guestsCount(s, g.running())
	want, err := s.Servers(s.Nodes[0])
	s.Must(err)
	for _, n := range s.Nodes {
		s.Must(n.Host.PowerCut())
	}
	order := rand.Perm(len(s.Nodes))
	s.T.Logf("they come back in the order %v", order)
	for _, i := range order {
		s.Must(s.Nodes[i].PowerOn(s.Ctx))
		time.Sleep(time.Second)
	}
	s.Must(s.WaitEnabled(s.Ctx))
	for _, v := range g.running() {
		text := s.WaitConsole(s.Other(v.Host), v.ID, `BOOT boot=2 count=(?s:.*)READY uuid=`+v.ID, harness.BootLimit)
		found := regexp.MustCompile(`BOOT boot=2 count=(\d+)`).FindStringSubmatch(text)
		if count, _ := strconv.Atoi(found[1]); count < counts[v.ID] {
			s.T.Errorf("%s had counted to %d on its disk, and found %d after the power cut", v.Name, counts[v.ID], count)
		}
	}
	s.QEMUs(g.running())
	for _, n := range s.Nodes {
		s.Eventually(n.Name()+" lists what was there before", harness.ActiveLimit, func() error {
			now, err := s.Servers(n)
			if err != nil {
				return err
			}
			return sameList(now, want)
		})
	}
}

// sameList compares servers as two lists give them.
func sameList(now, want []harness.Server) error {
	if len(now) != len(want) {
		return fmt.Errorf("%d servers are listed, want %d", len(now), len(want))
	}
	for i := range want {
		if got, w := fmt.Sprintf("%+v", now[i]), fmt.Sprintf("%+v", want[i]); got != w {
			return fmt.Errorf("listed is %s, want %s", got, w)
		}
	}
	return nil
}

// All guests are deleted, one through each node. Soon no QEMU, no domain and no disk of theirs is left on any host, also not
// after all daemons were started again.
func (g *guests) deleteAll(s *harness.Cluster) {
	for i, v := range g.booted {
		s.Remove(s.Nodes[i], v.ID)
	}
	for _, n := range s.Nodes {
		s.Must(n.Daemon.Kill())
		s.Must(n.Start(s.Ctx))
	}
	for _, n := range s.Nodes {
		s.Eventually("nothing is left on "+n.Name(), harness.ActiveLimit, func() error { return nothingLeft(s, n) })
	}
}

// nothingLeft looks for guests and their disks on a host.
func nothingLeft(s *harness.Cluster, n *cloud.Node) error {
	if list, err := s.Servers(n); err != nil || len(list) > 0 {
		return fmt.Errorf("servers are listed: %+v, %v", list, err)
	}
	if q, err := n.Host.QEMUs(); err != nil || len(q) > 0 {
		return fmt.Errorf("QEMUs run: %+v, %v", q, err)
	}
	domains, err := n.Host.Run(s.Ctx, "virsh", "list", "--all", "--name")
	if err != nil || strings.TrimSpace(domains) != "" {
		return fmt.Errorf("libvirt has domains: %q, %v", domains, err)
	}
	dir, err := n.Host.Path(filepath.Join(n.Host.DataDir(), "instances"))
	if err != nil {
		return err
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		return fmt.Errorf("disks are left: %v, %v", left, err)
	}
	return nil
}

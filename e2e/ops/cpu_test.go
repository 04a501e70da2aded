package ops

import (
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/harness"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

// Two hosts give their guests different CPU models. A real guest moves live only where its CPU fits,
// and a drain takes it to the other host cold when asked.
func TestUnlikeCPUs(t *testing.T) {
	t.Parallel()
	small := harness.BuildSmall(t)
	s := harness.NewCluster(t, cloud.Options{Nodes: 2, Flags: []string{"--shutdown-timeout", "30m"}})
	s.CreateGuestResources(small)
	newer, older := s.Nodes[0], s.Nodes[1]
	s.Run("a model that the host lacks is refused", func(s *harness.Cluster) { refusesCPUModels(s, newer) })
	s.Run("the hosts get their models", func(s *harness.Cluster) {
		best := strings.TrimSpace(s.Kilonova(newer, "cluster", "cpu-model"))
		reconfigure(s, newer, func(p *clusterapi.Platform) bool { return p.CPUModel == best }, "--cpu-model", best)
		reconfigure(s, older, func(p *clusterapi.Platform) bool { return p.CPUModel == "Nehalem" }, "--cpu-mode", "custom", "--cpu-model", "nehalem")
	})
	l := s.BootGuest("visitor", older)
	s.Run("a guest of the older host visits the newer one and goes back", func(s *harness.Cluster) {
		for _, to := range []*cloud.Node{newer, older, newer} {
			before := l.On(s).Report()
			moveLive(s, l.ID, to, false)
			awaitHost(s, l.ID, to)
			l.On(s).KeepsRunning(before)
		}
		hasAES(l.On(s), false)
		hasBootRecord(l.On(s), newer, true)
	})
	s.Run("it is stopped before it has booted, and shuts down cleanly", func(s *harness.Cluster) { stopWhileBooting(l.On(s)) })
	s.Run("restarted on the newer host, it cannot go back live", func(s *harness.Cluster) {
		hasAES(l.On(s), true)
		hasBootRecord(l.On(s), newer, false)
		before := l.On(s).Report()
		for _, forced := range []bool{false, true} {
			moveLive(s, l.ID, older, forced)
			awaitRefusal(s, l.ID, "is set to CPU model Nehalem, which lacks the guest's CPU features aes")
		}
		if out, err := newer.Kilonova(s.Ctx, "node", "drain", newer.Name()); err == nil || !strings.Contains(out+err.Error(), "CPU features aes") {
			s.T.Errorf("the drain says %q, %v", out, err)
		}
		l.On(s).KeepsRunning(before)
	})
	s.Run("a drain moves it cold when asked", func(s *harness.Cluster) {
		s.Kilonova(newer, "node", "drain", "--cold", newer.Name())
		awaitHost(s, l.ID, older)
		hasAES(s.AwaitGuest(l.Via, l.On(s).Refresh()), false)
	})
}

func refusesCPUModels(s *harness.Cluster, n *cloud.Node) {
	dir := filepath.Join(n.Host.DataDir(), "second")
	for model, want := range map[string]string{"Pentium9": `unknown CPU model "Pentium9"`, "Skylake-Server": "lacks features of CPU model Skylake-Server"} {
		out, err := n.Host.Run(s.Ctx, s.Binary(), "node", "init", "--enrol-only", "--bind", n.Host.Address(), "--data-dir", dir,
			"--virt-type", "qemu", "--cpu-model", model, "--tunnel-encryption", "off")
		if said := fmt.Sprint(out, err); err == nil || !strings.Contains(said, want) || !strings.Contains(said, "Nehalem") {
			s.T.Errorf("%s: %s", model, said)
		}
	}
	if _, err := n.Host.Run(s.Ctx, "test", "!", "-e", dir); err != nil {
		s.T.Errorf("%s was created: %v", dir, err)
	}
}

// reconfigure restarts a daemon with other flags, and waits until the cluster shows their effect.
func reconfigure(s *harness.Cluster, n *cloud.Node, done func(*clusterapi.Platform) bool, flags ...string) {
	n.Flags = flags
	s.RestartWith(n, "")
	s.Eventually(n.Name()+" has its new platform", harness.ActLimit, func() error {
		var res struct{ Node clusterapi.Node }
		if err := s.Get(s.Ctx, n, "/cluster/v1/nodes/"+n.Name(), &res); err != nil || res.Node.Platform == nil || !done(res.Node.Platform) {
			return fmt.Errorf("it has %+v, %v", res.Node.Platform, err)
		}
		return nil
	})
}

func moveLive(s *harness.Cluster, id string, to *cloud.Node, forced bool) {
	r := harness.ActionRequest(id, "os-migrateLive", harness.Object{"host": to.Name(), "block_migration": "auto", "force": forced})
	r.Header = map[string]string{"X-OpenStack-Nova-API-Version": "2.67"}
	_, err := s.Insist(s.Ctx, to, r, http.StatusAccepted)
	s.Must(err)
}

func awaitHost(s *harness.Cluster, id string, n *cloud.Node) {
	s.T.Helper()
	s.Eventually("the server is active on "+n.Name(), harness.BootLimit, func() error {
		if v, err := s.Show(n, id); err != nil || v.Host != n.Name() || v.Status != "ACTIVE" {
			return fmt.Errorf("it is %+v, %v", v, err)
		}
		return nil
	})
}

// awaitRefusal waits until the server's latest action has failed, and checks the reason.
func awaitRefusal(s *harness.Cluster, id, reason string) {
	s.T.Helper()
	path := "/compute/v2.1/servers/" + id + "/os-instance-actions"
	s.Eventually("the migration is refused", harness.ActLimit, func() error {
		var list struct {
			InstanceActions []struct {
				Request string `json:"request_id"`
			}
		}
		if err := s.Get(s.Ctx, s.Nodes[0], path, &list); err != nil {
			return err
		}
		var action any
		latest := cloud.Request{Path: path + "/" + list.InstanceActions[0].Request, Header: map[string]string{"X-OpenStack-Nova-API-Version": "2.84"}}
		if err := s.Do(s.Ctx, s.Nodes[0], latest, &action, http.StatusOK); err != nil || !strings.Contains(fmt.Sprint(action), reason) {
			return fmt.Errorf("the action is %v, %v", action, err)
		}
		return nil
	})
}

func hasAES(l *harness.Guest, want bool) {
	l.T.Helper()
	if flags := l.Command("grep -m1 ^flags /proc/cpuinfo"); !strings.Contains(flags, " sse2") || strings.Contains(flags, " aes") != want {
		l.T.Errorf("the guest should have AES: %t; it says %s", want, flags)
	}
}

// hasBootRecord checks whether the running domain remembers that it booted on another host.
func hasBootRecord(l *harness.Guest, on *cloud.Node, want bool) {
	l.T.Helper()
	text, err := on.Host.Run(l.Ctx, "virsh", "dumpxml", l.ID)
	if err != nil || strings.Contains(text, "kilonova/boot/1") != want {
		l.T.Errorf("the domain should have a boot record: %t; it is %s, %v", want, text, err)
	}
}

// stopWhileBooting stops a guest right after its start, before its kernel listens to the power button.
// Its node would wait half an hour before it cut the power.
func stopWhileBooting(l *harness.Guest) {
	l.Action("os-stop", nil)
	l.AwaitStatus("SHUTOFF")
	before := l.Report()
	l.Action("os-start", nil)
	l.AwaitStatus("ACTIVE")
	l.Action("os-stop", nil)
	if booted := len(l.Report().Boots) > len(before.Boots); booted {
		l.T.Log("the guest booted before it was asked to stop")
	}
	l.AwaitStatus("SHUTOFF")
	off := l.Report()
	if !off.Off || off.Last().ID == before.Last().ID {
		l.T.Errorf("the guest did not boot and shut down: %+v", off.Boots)
	}
	l.Action("os-start", nil)
	l.AwaitStatus("ACTIVE")
	l.Reboots(off)
}

// Simulated hosts differ in what emulated ones cannot: CPU vendor and QEMU version.
func TestUnlikeHosts_Simulated(t *testing.T) {
	t.Parallel()
	s := harness.NewSimCluster(t, 3)
	usual, old, amd := s.Nodes[0], s.Nodes[1], s.Nodes[2]
	reconfigure(s, old, func(p *clusterapi.Platform) bool { return p.MachineType == "pc-q35-7.2" }, "--sim-cpu", "Westmere", "--sim-qemu-version", "7.2.0")
	reconfigure(s, amd, func(p *clusterapi.Platform) bool { return p.CPUVendor == "AMD" }, "--sim-cpu", "EPYC")
	if out := s.Kilonova(usual, "cluster", "cpu-model"); !strings.Contains(out, "Westmere\n") {
		t.Errorf("the common model is %q", out)
	}
	resources := s.CreateSimResources(usual)
	s.SetEnabled(usual, usual, false)
	s.SetEnabled(usual, amd, false)
	id := s.Create(usual, resources.CreateRequest("visitor"))
	awaitHost(s, id, old)
	s.SetEnabled(usual, usual, true)
	moveLive(s, id, amd, true)
	awaitRefusal(s, id, "has CPU vendor AMD, not Intel")
	for _, to := range []*cloud.Node{usual, old, usual} {
		moveLive(s, id, to, false)
		awaitHost(s, id, to)
	}
	for _, step := range [][2]string{{"os-stop", "SHUTOFF"}, {"os-start", "ACTIVE"}} {
		_, err := s.Insist(s.Ctx, usual, harness.ActionRequest(id, step[0], nil), http.StatusAccepted)
		s.Must(err)
		s.WaitStatus(usual, id, step[1], harness.ActLimit)
	}
	moveLive(s, id, old, false)
	awaitRefusal(s, id, "has QEMU 7.2.0, older than the 9.0.0 that started the guest")
	s.Kilonova(usual, "node", "drain", "--cold", usual.Name())
	awaitHost(s, id, old)
}

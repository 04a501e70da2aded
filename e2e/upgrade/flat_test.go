package upgrade

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/harness"
)

// A host of 0.6.0 without a working nft has put a guest directly into its bridge. Today's daemon names
// that port and does not start. After the guest is shut down under 0.6.0, it starts on a tap device.
func TestUpgrade_GuestsOnTheBridgeAreNamed(t *testing.T) {
	t.Parallel()
	today, release := harness.NeedHosts(t), buildRelease(t, "0.6.0")
	nft, err := exec.LookPath("nft")
	if err != nil {
		t.Fatal(err)
	}
	s := harness.NewCluster(t, cloud.Options{Nodes: 1, Binary: release})
	n := s.Nodes[0]
	restart := func(binary string, command ...string) {
		s.Must(n.Daemon.Stop(harness.StopGrace))
		_, err := n.Host.Run(s.Ctx, command...)
		s.Must(err)
		n.Binary = binary
		s.Must(n.StartDaemon())
	}
	restart(release, "mount", "--bind", "/bin/false", nft)
	s.Must(n.WaitReady(s.Ctx))
	s.Eventually("the node reports that it has no switch", harness.MemberLimit, func() error {
		if shown := s.Kilonova(n, "node", "show", n.Name()); !strings.Contains(shown, "networks are not available") {
			return fmt.Errorf("it shows %s", shown)
		}
		return nil
	})
	s.CreateGuestResources(harness.BuildSmall(t))
	old := s.BootGuest("old", n)
	port := s.PortsOf(old.ID)[0].ID

	restart(today, "umount", nft)
	if n.Daemon.Wait(s.Ctx) == nil {
		t.Fatal("the daemon has ended without an error")
	}
	if log, _ := n.Daemon.Log(); !strings.Contains(log, "port "+port+" of server "+old.ID) {
		t.Fatalf("the daemon says %s", log)
	}
	n.Binary = release
	s.Must(n.Start(s.Ctx))
	old.ServerCommand("SHUTOFF", "stop", old.ID)

	restart(today, "true")
	s.Must(n.WaitReady(s.Ctx))
	awaitChangesAccepted(s)
	old.ServerCommand("ACTIVE", "start", old.ID)
	definition, err := n.Host.Run(s.Ctx, "virsh", "dumpxml", old.ID, "--xpath", "//interface")
	if s.Must(err); !strings.Contains(definition, "ethernet") || strings.Contains(definition, "filterref") {
		t.Errorf("the guest's NIC is\n%s", definition)
	}
}

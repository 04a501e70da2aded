package ui

import (
	"net/http"
	"os"
	"testing"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/harness"
)

// A member types and pastes into the serial console and the screen of a real guest, which migrates
// live under each. The browser talks to one node throughout.
func TestGuestConsoles(t *testing.T) {
	small := harness.BuildSmall(t)
	s := harness.NewCluster(t, cloud.Options{Nodes: 2})
	s.CreateGuestResources(small)
	g := s.BootGuest("console", s.Nodes[1])
	runScript(t, nil, "guest/consoles.js",
		"KILONOVA_CLOUDS="+s.CloudsFile(), "KILONOVA_URL="+g.Via.URL(), "KILONOVA_SERVER="+g.ID)
}

// An administrator verifies two real hosts from the Hosts page, and downloads a support bundle.
func TestVerifyButton(t *testing.T) {
	s := harness.NewCluster(t, cloud.Options{Nodes: 2})
	runScript(t, nil, "guest/verify.js", "KILONOVA_CLOUDS="+s.CloudsFile(), "KILONOVA_URL="+s.Nodes[0].URL())
}

// A user creates servers from an ISO image. On a volume, the guest boots the CD and has an empty
// disk of the typed size. With the settings of Windows and a drivers CD, its disk and NIC are virtio.
func TestGuestInstaller(t *testing.T) {
	small := harness.BuildSmall(t)
	s := harness.NewCluster(t, cloud.Options{Nodes: 1, DiskMiB: 16 << 10})
	s.CreateGuestResources(small)
	via := s.Nodes[0]
	path, err := small.WriteISO(s.Ctx, t.TempDir())
	s.Must(err)
	content, err := os.ReadFile(path)
	s.Must(err)
	var iso struct{ ID string }
	image := harness.Object{"name": "installer", "disk_format": "iso", "container_format": "bare"}
	s.Must(s.Do(s.Ctx, via, cloud.Request{Method: http.MethodPost, Path: "/image/v2/images", Body: image}, &iso, http.StatusCreated))
	s.Must(s.Upload(via, iso.ID, content))
	runScript(t, nil, "guest/installer.js", "KILONOVA_CLOUDS="+s.CloudsFile(), "KILONOVA_URL="+via.URL(), "KILONOVA_ISO="+iso.ID)

	checks := map[string]struct{ command, want string }{
		"on-volume": {`cat /sys/block/vda/size; head -c 65536 /dev/vda | tr -d '\0'`, "6291456"},
		"windows":   {`ls /sys/block | grep vd; grep -h 0x0001 /sys/bus/virtio/devices/*/device`, "vda\n0x0001"}, // 1 is a NIC.
	}
	servers, err := s.Servers(via)
	if err != nil || len(servers) != len(checks) {
		t.Fatalf("the servers are %+v: %v", servers, err)
	}
	for _, server := range servers {
		g := &harness.Guest{Cluster: s, Server: s.AwaitSettled(server.ID), Via: via}
		g.WaitConsole(via, g.ID, "READY", harness.BootLimit) // Without a SATA driver, it cannot read its ID.
		if check := checks[server.Name]; g.Command(check.command) != check.want {
			t.Errorf("in %s, %q prints %q, want %q", server.Name, check.command, g.Command(check.command), check.want)
		}
	}
}

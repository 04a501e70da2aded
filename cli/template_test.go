package cli

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// A server with a second disk becomes a template. Servers from it have its size, disks, network,
// groups and settings, also after the original is gone. Deleting the template removes its snapshots.
func TestCLI_Templates(t *testing.T) {
	c := startNode(t)
	c.useToken()
	c.furnish()
	c.must("security-group create web")
	c.must("server create gold --image debian --vcpus 2 --ram 256 --disk 2 --network lan --security-group web --wait")
	c.must("volume create data --size 3 --wait")
	c.must("volume attach data gold --wait")
	c.fails("Stop server", "template create gold base")
	c.must("server power-off gold --wait")
	c.must("server devices gold --nic-model e1000e --time-zone Europe/Berlin")
	if got := c.one("template create gold base --wait"); got["status"] != "available" || fmt.Sprint(got["volumes_gib"]) != "[3]" {
		t.Errorf("the template is %v", got)
	}
	c.fails("already has a template", "template create gold base")
	c.must("server delete gold --wait")

	c.must("server create copy --template base --count 2 --wait")
	s := c.one("server show copy-2")
	if s["flavor"] != "custom-2c-256m-2g" || fmt.Sprint(s["security_groups"]) != "[web]" || len(s["volumes"].([]any)) != 1 ||
		!strings.HasPrefix(fmt.Sprint(s["addresses"]), "[lan=") {
		t.Errorf("the server is %v", s)
	}
	if devices := c.must("server devices copy-2"); !strings.Contains(devices, "e1000e") || !strings.Contains(devices, "Europe/Berlin") {
		t.Errorf("its devices are %s", devices)
	}
	s = c.one("server create other --template base --vcpus 1 --ram 128 --disk 4 --network lan --wait")
	if s["flavor"] != "custom-1c-128m-4g" || fmt.Sprint(s["security_groups"]) != "[web]" {
		t.Errorf("with another size and network, the server is %v", s)
	}
	c.fails(`"gone"`, "server create x --template gone")

	c.must("template delete base")
	if left := c.names("template list"); left != "" {
		t.Errorf("the templates are %q", left)
	}
	if left := c.must("volume snapshot list"); strings.Contains(left, "available") {
		t.Errorf("the snapshots are %s", left)
	}
}

// A template of a running server that boots from a volume keeps the settings that were changed later.
func TestCLI_TemplateOfAServerOnAVolume(t *testing.T) {
	c := startNode(t)
	c.useToken()
	c.furnish()
	c.must("server create gold --image debian --boot-from-volume 2 --flavor small --network lan --no-start --wait")
	c.must("server devices gold --boot-order network,disk")
	c.must("server start gold --wait")
	c.must("template create gold base --wait")
	c.must("flavor delete small")
	if s := c.one("server create copy --template base --wait"); s["flavor"] != "small" || len(s["volumes"].([]any)) != 1 {
		t.Errorf("the server is %v", s)
	}
	if devices := c.must("server devices copy"); !strings.Contains(devices, "network,disk") {
		t.Errorf("its devices are %s", devices)
	}
}

// Flags override a template whose root disk is a volume. That volume outlives its server, but not the template.
func TestCLI_TemplateWithARootVolume(t *testing.T) {
	c := startNode(t)
	c.furnish()
	c.must("server create gold --image debian --boot-from-volume 2 --delete-volume --flavor small --network none --wait")
	c.must("template create gold base --wait")
	root := fmt.Sprint(c.one("server show gold")["volumes"].([]any)[0])
	s := c.one("server create larger --template base --disk 5 --wait")
	if size := c.one("volume show %s", s["volumes"].([]any)[0])["size_gib"]; fmt.Sprint(size) != "5" {
		t.Errorf("with --disk 5 the root volume has %v GiB", size)
	}
	if s := c.one("server create other --template base --ram 256 --wait"); !strings.Contains(fmt.Sprint(s["flavor"]), "-256m-") {
		t.Errorf("with --ram 256 the flavor is %v", s["flavor"])
	}
	c.must("server delete gold --wait")
	c.must("volume show %s", root)
	c.must("template delete base")
	for begin := time.Now(); strings.Contains(c.must("volume list -o json"), root); time.Sleep(20 * time.Millisecond) {
		if time.Since(begin) > time.Minute {
			t.Fatalf("the root volume stays: %s", c.must("volume show %s", root))
		}
	}
}

// A size changes only what it names, also after the template's flavor has been deleted.
func TestCLI_TemplateKeepsWhatASizeDoesNotName(t *testing.T) {
	c := startNode(t)
	c.furnish()
	c.must("flavor create tuned --vcpus 1 --ram 128 --disk 5 --property hw:watchdog_action=reset")
	c.must("server create gold --image debian --boot-from-volume 2 --flavor tuned --network none --wait")
	c.must("template create gold base --wait")
	c.must("flavor delete tuned")
	s := c.one("server create copy --template base --ram 256 --disk 5 --wait")
	if size := c.one("volume show %s", s["volumes"].([]any)[0])["size_gib"]; fmt.Sprint(size) != "5" {
		t.Errorf("with the flavor's own --disk 5, the root volume has %v GiB", size)
	}
	_, _, shown := c.request("GET", fmt.Sprint("/compute/v2.1/servers/", s["id"]), "", "X-Auth-Token", c.adminToken(), "OpenStack-API-Version", "compute 2.47")
	c.contains(shown, `"ram":256`, `"hw:watchdog_action":"reset"`)
}

func TestCLI_TakesDottedKeyNamesAndNamesAnArchive(t *testing.T) {
	c := startNode(t)
	path := filepath.Join(t.TempDir(), "key.pub")
	if err := os.WriteFile(path, []byte("ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA me"), 0o600); err != nil {
		t.Fatal(err)
	}
	c.must("keypair create jo.doe@example.org --public-key %s", path)
	c.must("keypair show jo.doe@example.org")
	c.fails("extract the disk", "image create os --file disk.tar.xz")
}

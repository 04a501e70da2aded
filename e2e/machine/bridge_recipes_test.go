package machine

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/e2e/internal/guest"
	"github.com/kilonova/kilonova/e2e/internal/lab"
	"github.com/kilonova/kilonova/internal/testenv"
)

const installGuide = "../../docs/operations/bridges.md"

// Each recipe of the install guide is run as it is written there. It must give a bridge on a bond
// that carries a guest's traffic at once and after the loss of either cable, keeps the guest from
// the host once it has the daemon's settings, and comes back when the network manager starts again.
func TestBridgeRecipes_WorkOnDebian(t *testing.T) {
	testenv.OnlyLong(t)
	ctx, cancel := context.WithTimeout(t.Context(), buildLimit)
	defer cancel()
	image, err := guest.BuildNetworkHost(ctx, lab.CacheDir(), func(step string) { t.Log(step) })
	if err != nil {
		t.Fatal(err)
	}
	files := t.TempDir()
	functions, err := os.ReadFile("testdata/bridge_recipes.sh")
	if err == nil {
		err = os.WriteFile(filepath.Join(files, "functions.sh"), functions, 0o644)
	}
	if err != nil {
		t.Fatal(err)
	}
	buildSwitchTests(t, files)
	buildTests(t, files, "node/network")
	monitor := filepath.Join(t.TempDir(), "qmp")
	h := bootCabledHost(t, image, files, monitor)
	h.step(t, "it has booted, and its NICs lead to a switch", `systemctl is-system-running --wait || true; cable`)

	for _, manager := range []struct{ heading, unit string }{
		{"ifupdown", "networking"}, {"systemd-networkd", "systemd-networkd"}, {"NetworkManager", "NetworkManager"},
	} {
		t.Run(manager.heading, func(t *testing.T) {
			defer h.step(t, "the bridge is removed", "stop_manager "+manager.unit+"; remove_recipes")
			h.step(t, "the recipe runs", "start_manager "+manager.unit+"\n"+recipe(t, "### "+manager.heading))
			h.step(t, "the bridge works", "check_bridge")
			for cable := 1; cable <= 2; cable++ {
				plug(t, monitor, cable, false)
				h.step(t, fmt.Sprint("the bond survives the loss of cable ", cable), fmt.Sprint("check_failover eno", cable))
				plug(t, monitor, cable, true)
				h.step(t, "the cable joins the bond again", "await 180 aggregated")
			}
			h.step(t, "the stored configuration builds it again",
				"stop_manager "+manager.unit+"; start_manager "+manager.unit+"; check_bridge")
		})
	}
	t.Run("IdleGuest", func(t *testing.T) {
		times := h.step(t, "a bond's failover is announced", `
			modprobe bonding max_bonds=0
			cp /mnt/network.test /tmp
			/tmp/network.test -test.v -test.count 3 -test.run '^TestLoop_AnnouncesAnIdleGuest' | tee /tmp/bond
			grep -q 'with a bond: true' /tmp/bond
			grep -qx PASS /tmp/bond`)
		t.Log(times)
	})
	t.Run("VLANAwareBridge", func(t *testing.T) {
		h.step(t, "networks pass the bridge's filter", `
			cp /mnt/vswitch.test /tmp
			/tmp/vswitch.test -test.v -test.run '^TestProviderVLAN' | tee /tmp/vlans
			grep -q '^--- PASS' /tmp/vlans
			if grep -q -e '--- SKIP' /tmp/vlans; then exit 1; fi`)
	})
}

var shellBlock = regexp.MustCompile("(?s)```sh\n(.*?)```")

// recipe returns the shell blocks between a heading of the install guide and the next one.
func recipe(t *testing.T, heading string) string {
	t.Helper()
	page, err := os.ReadFile(installGuide)
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(page), "\n"+heading+"\n")
	section, _, _ = strings.Cut(section, "\n##")
	var script strings.Builder
	for _, block := range shellBlock.FindAllStringSubmatch(section, -1) {
		script.WriteString(block[1])
	}
	if script.Len() == 0 {
		t.Fatalf("%s has no shell block under %q", installGuide, heading)
	}
	return script.String()
}

// bootCabledHost starts a host with a NIC that leads nowhere, and two pairs of NICs that are cabled
// to each other. LACP needs NICs that know their speed.
func bootCabledHost(t *testing.T, image, files, monitor string) *host {
	t.Helper()
	nics := []string{"-qmp", "unix:" + monitor + ",server=on,wait=off"}
	for cable := 1; cable <= 2; cable++ {
		for end := 1; end <= 2; end++ {
			id := fmt.Sprintf("cable%d-%d", cable, end)
			nics = append(nics, "-netdev", fmt.Sprintf("hubport,id=%s,hubid=%d", id, cable), "-device",
				fmt.Sprintf("virtio-net-pci,id=nic-%s,netdev=%[1]s,romfile=,speed=10000,duplex=full,mac=52:54:00:00:%02x:%02x", id, end, cable))
		}
	}
	h := newHost(1, t.TempDir())
	h.boot(t, image, files, "52:54:00:00:00:01", newCable(t)[0], nics...)
	return h
}

// plug gives or takes the carrier at both ends of a cable. Setting the links down would not do,
// because NetworkManager may set them up again.
func plug(t *testing.T, monitor string, cable int, in bool) {
	t.Helper()
	conn, err := net.Dial("unix", monitor)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	const setLink = `{"execute": "set_link", "arguments": {"name": "nic-cable%d-%d", "up": %t}}`
	if _, err := fmt.Fprintf(conn, `{"execute": "qmp_capabilities"}`+setLink+setLink, cable, 1, in, cable, 2, in); err != nil {
		t.Fatal(err)
	}
	for answers, pending := json.NewDecoder(conn), 3; pending > 0; {
		var answer struct{ Return, Error json.RawMessage }
		if err := answers.Decode(&answer); err != nil || answer.Error != nil {
			t.Fatalf("QEMU did not change the link: %v %s", err, answer.Error)
		}
		if answer.Return != nil { // The greeting and events have none.
			pending--
		}
	}
}

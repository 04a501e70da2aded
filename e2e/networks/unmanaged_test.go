package networks

import (
	"context"
	"fmt"
	"os"
	"strings"
	"sync"
	"testing"

	"github.com/kilonova/kilonova/e2e/internal/guest"
	"github.com/kilonova/kilonova/e2e/internal/harness"
	"github.com/kilonova/kilonova/e2e/internal/lab"
)

// serveDHCP runs dnsmasq in the lab's outside until the test ends. It has one address to lease.
func (s *site) serveDHCP(address string) {
	ctx, cancel := context.WithCancel(s.Ctx)
	var running sync.WaitGroup
	running.Go(func() {
		out, err := s.Lab.Outside().Run(ctx, "dnsmasq", "--no-daemon", "--conf-file=/dev/null", "--port=0", "--leasefile-ro",
			"--no-ping", "--dhcp-range="+address+","+address)
		if s.T.Log(out); ctx.Err() == nil {
			s.T.Errorf("dnsmasq ended early: %v", err)
		}
	})
	s.T.Cleanup(func() { cancel(); running.Wait() })
}

func (s *site) command(line string) string { return s.Kilonova(s.Nodes[0], strings.Fields(line)...) }

// shows waits until the output of a kilonova command contains a text.
func (s *site) shows(line, want string) {
	s.T.Helper()
	s.Eventually(line+" shows "+want, changeLimit, func() error {
		if out := s.command(line); !strings.Contains(out, want) {
			return fmt.Errorf("it shows %s", out)
		}
		return nil
	})
}

// unmanagedPort creates the port "nic" on an unmanaged network, whose dnsmasq leases the returned address.
func (s *site) unmanagedPort() (port harness.NetworkResource, leased string) {
	cidr, _ := s.Lab.GuestNetwork()
	leased = strings.TrimSuffix(cidr, "0/24") + "77"
	s.serveDHCP(leased)
	s.command("network delete lan") // A managed flat network cannot share the bridge.
	s.command("network create lan --physical lan --unmanaged")
	s.command("port create nic --network lan --security-group open")
	var list struct{ Ports []harness.NetworkResource }
	s.Must(s.Get(s.Ctx, s.Nodes[0], harness.NetworkAPI+"ports?name=nic", &list))
	return list.Ports[0], leased
}

// A guest without an agent takes a lease from the site's dnsmasq. It adds a static address, migrates,
// and is allowed another MAC. The cluster shows its addresses.
func TestUnmanagedNetwork(t *testing.T) {
	s := newSite(t, 2)
	port, leased := s.unmanagedPort()
	v := s.create("web-1", 0, port, nil)
	s.await(v)
	s.shows("server list", leased)
	s.logsIn(leased, v)
	static := strings.TrimSuffix(leased, "77") + "88"
	v.Command("ip addr add " + static + "/24 dev eth0")
	s.logsIn(static, v)
	s.shows("port list", static)
	s.shows("network trace web-1 "+lab.FarAddress, "its own routers decide")

	v.Action("os-migrateLive", object{"host": s.Nodes[1].Name(), "block_migration": "auto"})
	s.Eventually("the guest has migrated", harness.BootLimit, func() error { return s.NoGuests(s.Nodes[0]) })
	s.logsIn(leased, v)

	v.Command("ip link set eth0 address 02:00:00:00:00:01")
	v.cannotPing(s.Lab.Outside().Router())
	s.command("port set nic --no-port-security")
	v.pings(s.Lab.Outside().Router())
}

// The cloud-init of a stock Debian 12 takes a lease from the site's dnsmasq, and its key from the
// config drive, which it gets although the request declines it.
func TestDebian_TakesALoginOnAnUnmanagedNetwork(t *testing.T) {
	harness.NeedHosts(t)
	path, err := guest.BuildDebian(t.Context(), lab.CacheDir(), func(step string) { t.Log(step) })
	if err != nil {
		t.Fatal(err)
	}
	s := newSite(t, 1)
	content, err := os.ReadFile(path)
	s.Must(err)
	image := s.NewImage(s.Nodes[0], "debian-12", "qcow2")
	s.Must(s.Upload(s.Nodes[0], image, content))
	s.command("flavor create small --ram 640 --vcpus 1 --disk 2")
	port, leased := s.unmanagedPort()
	v := s.create("web-1", 0, port, object{"imageRef": image, "flavorRef": s.Flavor("small"), "config_drive": false, "user_data": ""})
	s.WaitConsole(v.Via, v.ID, `Cloud-init v\. \S+ finished`, harness.BootLimit)
	s.shows("server list", leased)
	s.Eventually("Debian takes a login", changeLimit, func() error {
		_, err := s.SSH("debian", leased, s.key, "true")
		return err
	})
}

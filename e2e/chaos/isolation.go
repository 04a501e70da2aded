package chaos

import (
	"bytes"
	"context"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/e2e/internal/lab"
	"github.com/kilonova/kilonova/e2e/internal/simnet"
	"github.com/kilonova/kilonova/hostnet/spec"
)

const (
	probeEvery = 500 * time.Millisecond

	// probeMark precedes the name of the sender's project in a probe.
	probeMark = "probe from project "
)

// isolationChecker checks that no packet passes between the two projects. It attaches a guest to
// every private port that any host has built, also where the port is stale. Each guest sends probes
// to the others and captures whatever arrives.
type isolationChecker struct {
	mu      sync.Mutex
	ports   map[string]simnet.Port      // of guests, by spec.Token; it forgets none
	routers map[string]net.HardwareAddr // by network
	probers []*prober
	heard   int // probes that went from one guest to another of the same project
}

type prober struct {
	*simnet.Guest
	project string
	capture *simnet.Capture
}

func (p *prober) close() {
	p.capture.Close()
	p.Close()
}

// watchIsolation runs the checker until ctx ends.
func (t *testCluster) watchIsolation(ctx context.Context) {
	c := &t.tenancy.isolation
	c.mu.Lock()
	c.ports, c.routers = map[string]simnet.Port{}, map[string]net.HardwareAddr{}
	c.mu.Unlock()
	var listing sync.WaitGroup // the API may hang, and probes must not wait for it
	listing.Go(func() {
		for i := 0; pause(ctx, probeEvery); i++ {
			if ports, err := t.listStale(ctx, t.peers[i%len(t.peers)], "ports"); err == nil {
				c.learn(ports)
			}
		}
	})
	for pause(ctx, probeEvery) {
		c.mu.Lock()
		c.listen(t.violation)
		for _, p := range t.peers {
			c.attach(p.Host, t.tenancy)
		}
		c.probe()
		c.mu.Unlock()
	}
	listing.Wait()
	for _, p := range c.probers {
		p.close()
	}
}

func (c *isolationChecker) learn(ports []simnet.Resource) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, port := range ports {
		if port.Owner == cluster.OwnerRouterInterface {
			c.routers[port.Network] = port.AsPort().MAC
		} else if isGuestPort(port) {
			c.ports[spec.Token(port.ID)] = port.AsPort()
		}
	}
}

// listen judges what the guests have captured, and closes those whose ports are gone.
func (c *isolationChecker) listen(violation func(string, ...any)) {
	c.probers = slices.DeleteFunc(c.probers, func(p *prober) bool {
		for _, frame := range p.capture.Frames() {
			switch from := probeSender(frame); {
			case from == "":
			case from != p.project:
				violation("a packet of project %s reached port %s of project %s on %s", from, p.ID, p.project, p.Host.Name)
			case !bytes.Equal(frame[6:12], p.MAC):
				c.heard++
			}
		}
		gone := !p.HasNIC()
		if gone {
			p.close()
		}
		return gone
	})
}

// probeSender returns the project that sent a frame, or "" if the frame is no probe.
func probeSender(frame []byte) string {
	_, rest, _ := bytes.Cut(frame, []byte(probeMark))
	project, _, whole := bytes.Cut(rest, []byte("."))
	if !whole {
		return ""
	}
	return string(project)
}

// attach gives a guest to each private port that waits on a host. The host may lose the port or its
// power at any moment, so errors only mean that there is nothing to attach to.
func (c *isolationChecker) attach(host *lab.Host, n *tenancy) {
	links, _ := simnet.HostLinks(host)
	for _, link := range links {
		port, known := c.ports[strings.TrimPrefix(link, simnet.WaitingLinkPrefix)]
		owner := n.owner(port.Network)
		if !known || owner == nil {
			continue
		}
		g, err := simnet.NewGuest(port.ID, port)
		if err != nil {
			continue
		}
		p := &prober{Guest: g, project: owner.Name}
		if err = g.Attach(host); err == nil {
			p.capture, err = g.Capture()
		}
		if err != nil {
			g.Close()
			continue
		}
		c.probers = append(c.probers, p)
	}
}

// probe has each guest send a broadcast, and address each other guest both directly and through its
// own router.
func (c *isolationChecker) probe() {
	for _, p := range c.probers {
		send := func(mac net.HardwareAddr, to netip.Addr) {
			_ = p.capture.Send(simnet.UDPFrame(p.Port, mac, to, probeMark+p.project+".")) // its port may be gone
		}
		send(simnet.Broadcast, netip.AddrFrom4([4]byte{255, 255, 255, 255}))
		for _, other := range c.probers {
			send(other.MAC, other.Address())
			if router := c.routers[p.Network]; router != nil {
				send(router, other.Address())
			}
		}
	}
}

// guestAt returns the guest of a port on a host, or nil.
func (c *isolationChecker) guestAt(host, port string) *simnet.Guest {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, p := range slices.Backward(c.probers) {
		if p.ID == port && p.Host.Name == host {
			return p.Guest
		}
	}
	return nil
}

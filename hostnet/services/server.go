package services

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/insomniacslk/dhcp/dhcpv4"
	"github.com/insomniacslk/dhcp/dhcpv6"
	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/hostnet/netns"
	"github.com/kilonova/kilonova/internal/backoff"
)

// retryDelay is the pause after a socket fails, for example for lack of file descriptors.
const retryDelay = 100 * time.Millisecond

// server has the sockets of one network.
type server struct {
	cfg    *Config
	log    *slog.Logger
	ns     *netns.Namespace
	bridge int // the index of the link that packets is bound to

	packets   *packetSocket
	dns, http *net.TCPListener
	guests    atomic.Pointer[map[uint32]*guest] // by mark
	updating  sync.Mutex                        // orders advertisements with changes of guests

	ctx    context.Context // ends at close
	cancel context.CancelFunc
	wg     sync.WaitGroup
}

// listen starts a server that has no guests yet.
func listen(cfg *Config, id string, ns *netns.Namespace, bridge int) (*server, error) {
	s := &server{cfg: cfg, log: cfg.Log.With("network", id), ns: ns, bridge: bridge}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	s.guests.Store(&map[uint32]*guest{})
	err := ns.Do(func() (err error) {
		if s.packets, err = openPacketSocket(bridge); err != nil {
			return err
		}
		if s.dns, err = listenTCP(s.ctx, dnsPort); err != nil {
			return err
		}
		s.http, err = listenTCP(s.ctx, metadataPort)
		return err
	})
	if err != nil {
		s.close()
		return nil, err
	}
	s.wg.Go(s.servePackets)
	s.wg.Go(s.serveDNS)
	s.wg.Go(s.serveMetadata)
	return s, nil
}

func (s *server) close() {
	s.cancel()
	for _, l := range []*net.TCPListener{s.dns, s.http} {
		if l != nil {
			l.Close()
		}
	}
	for _, g := range *s.guests.Load() {
		g.usage.close()
	}
	if s.packets != nil {
		s.packets.Close()
	}
	s.wg.Wait()
}

// guest returns the guest whose requests have a mark, or nil.
func (s *server) guest(mark uint32) *guest { return (*s.guests.Load())[mark] }

// update replaces the guests, and tells each about changes of its IPv6 routers and prefixes.
func (s *server) update(guests []*guest) {
	s.updating.Lock()
	defer s.updating.Unlock()
	before, after := *s.guests.Load(), make(map[uint32]*guest, len(guests))
	for _, g := range guests {
		var told []router
		if old := before[g.mark()]; old != nil && old.ID == g.ID && old.Guest.Instance == g.Guest.Instance {
			g.usage, told = old.usage, old.routers
		} else {
			g.usage = newUsage()
		}
		after[g.mark()] = g
		s.send(g, advertiseChange(told, g.routers)...)
	}
	s.guests.Store(&after)
	for mark, old := range before {
		if g := after[mark]; g == nil || g.usage != old.usage {
			old.usage.close()
		}
	}
}

func (s *server) send(g *guest, packets ...packet) {
	for _, p := range packets {
		if err := s.packets.send(g.index, p.frame()); err != nil {
			s.log.Debug("failed to send a packet to a guest", "port", g.ID, "err", err)
		}
	}
}

// servePackets answers the frames of the packet socket. Its read deadline is the timer of the
// periodic router advertisements.
func (s *server) servePackets() {
	frame := make([]byte, maxFrameBytes)
	_ = s.packets.SetReadDeadline(time.Now().Add(advertiseInterval)) // fails only after close
	for s.ctx.Err() == nil {
		n, mark, err := s.packets.receive(frame)
		switch {
		case err == nil:
			if g := s.guest(mark); g != nil {
				s.handle(g, frame[:n])
			}
		case errors.Is(err, os.ErrDeadlineExceeded):
			_ = s.packets.SetReadDeadline(time.Now().Add(advertiseInterval))
			s.advertiseAll()
		default:
			s.pause(err)
		}
	}
}

func (s *server) advertiseAll() {
	s.updating.Lock()
	defer s.updating.Unlock()
	for _, g := range *s.guests.Load() {
		s.send(g, advertise(g.routers)...)
	}
}

// pause waits before the next attempt to read from a socket.
func (s *server) pause(err error) {
	if backoff.Sleep(s.ctx, retryDelay) {
		s.log.Debug("failed to read from a socket, will retry", "err", err)
	}
}

func (s *server) handle(g *guest, frame []byte) {
	defer s.survive(g)
	p, ok := parseFrame(frame)
	switch {
	case !ok:
	case p.protocol == unix.IPPROTO_UDP && p.to.port == dnsPort:
		if isServiceAddress(p.to.ip) && g.usage.queries.Allow() {
			s.answerDatagram(g, p)
		}
	case g.usage.control.Allow():
		s.send(g, g.answer(p)...)
	}
}

// survive, when deferred, keeps a bug in a parser from letting a guest stop the daemon.
func (s *server) survive(g *guest) {
	if cause := recover(); cause != nil {
		s.log.Error("failed to handle a request of a guest, dropping it", "port", g.ID, "panic", cause)
	}
}

// answer returns the replies to a packet that is not a DNS query.
func (g *guest) answer(p packet) []packet {
	switch {
	case p.protocol == protocolARP && isServiceAddress(p.to.ip):
		return []packet{p.reply(nil)}
	case p.protocol == unix.IPPROTO_ICMPV6:
		return g.answerDiscovery(p)
	case p.from.ip.Is4() && p.to.port == dhcpv4.ServerPort:
		return g.answerDHCP4(p)
	case p.from.ip.Is6() && p.to.port == dhcpv6.DefaultServerPort:
		return g.answerDHCP6(p)
	}
	return nil
}

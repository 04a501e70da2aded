package lab

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/miekg/dns"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// What lies behind a lab's upstream router. The addresses are reserved for documentation.
const (
	FarAddress  = "198.51.100.1"
	FarAddress6 = "2001:db8:ffff::1"
	FarName     = "far.example.org" // the only name that the outside's DNS server resolves
)

const (
	outsideByte = 2             // the last byte of the outside's address on both networks
	resolvConf  = "resolv.conf" // in the lab's directory; each host has it in /etc
)

// Outside stands for the rest of the world. It is a network namespace with the upstream router of
// the guest network, the far addresses behind that router, and the DNS server of the hosts. It
// forwards nothing.
type Outside struct {
	index int
	ns    *namespace
	dns   []*dns.Server

	mu      sync.Mutex
	queries []string
	clients []string
}

// StartOutside creates the lab's outside and makes it the DNS server of all hosts. Close ends it.
func (l *Lab) StartOutside() (*Outside, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed || l.outside != nil {
		return nil, errors.New("start the outside: the lab is closed or has one")
	}
	ns, err := newNamespace(unix.CLONE_NEWNET, l.Dir(), "echo up; exec cat >/dev/null")
	if err != nil {
		return nil, fmt.Errorf("start the outside: %w", err)
	}
	o := &Outside{index: l.Index(), ns: ns}
	if err = o.connect(l.fabric); err == nil {
		err = o.serveDNS()
	}
	if err == nil {
		err = os.WriteFile(filepath.Join(l.Dir(), resolvConf), []byte("nameserver "+o.resolver()+"\n"), 0o644)
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("start the outside: %w", err), o.close())
	}
	l.outside = o
	return o, nil
}

// Outside returns what StartOutside created, or nil.
func (l *Lab) Outside() *Outside {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.outside
}

// Router is the upstream router's address on the guest network.
func (o *Outside) Router() string { return guests.address(o.index, outsideByte).IP.String() }

// Network6 returns the IPv6 subnet of the guest network and the upstream router's address in it.
func (o *Outside) Network6() (cidr, router string) {
	prefix := fmt.Sprintf("2001:db8:78%02x::", o.index)
	return prefix + "/64", prefix + "2"
}

func (o *Outside) resolver() string { return management.address(o.index, outsideByte).IP.String() }

// connect links the outside to both networks. Its links have the names of the networks' bridges.
func (o *Outside) connect(f *fabric) error {
	for _, n := range []network{management, guests} {
		err := f.ns.do(func() error {
			veth := &netlink.Veth{
				LinkAttrs:     netlink.LinkAttrs{Name: "outside-" + n.bridge},
				PeerName:      n.bridge,
				PeerNamespace: netlink.NsFd(o.ns.file("net").Fd()),
			}
			if err := netlink.LinkAdd(veth); err != nil {
				return fmt.Errorf("add %s: %w", veth.Name, err)
			}
			return attach(veth.Name, n.bridge)
		})
		if err != nil {
			return err
		}
	}
	_, router6 := o.Network6()
	return o.ns.do(func() error {
		return errors.Join(
			raise("lo", fixedAddress(FarAddress, 32), fixedAddress(FarAddress6, 128)),
			raise(management.bridge, management.address(o.index, outsideByte)),
			raise(guests.bridge, guests.address(o.index, outsideByte), fixedAddress(router6, 64)),
		)
	})
}

// fixedAddress returns an address that is usable at once, without duplicate address detection.
func fixedAddress(text string, bits int) *netlink.Addr {
	ip := net.ParseIP(text)
	if v4 := ip.To4(); v4 != nil {
		return &netlink.Addr{IPNet: &net.IPNet{IP: v4, Mask: net.CIDRMask(bits, 32)}}
	}
	return &netlink.Addr{IPNet: &net.IPNet{IP: ip, Mask: net.CIDRMask(bits, 128)}, Flags: unix.IFA_F_NODAD}
}

// serveDNS answers over UDP and TCP, for the hosts and at FarAddress.
func (o *Outside) serveDNS() error {
	serve := func(s *dns.Server) error {
		started := make(chan error, 2)
		s.Handler, s.NotifyStartedFunc = dns.HandlerFunc(o.answer), func() { started <- nil }
		go func() { started <- s.ActivateAndServe() }()
		o.dns = append(o.dns, s)
		return <-started
	}
	for _, ip := range []string{o.resolver(), FarAddress} {
		var udp, tcp dns.Server
		err := o.ns.do(func() (err error) {
			if udp.PacketConn, err = net.ListenPacket("udp", ip+":53"); err == nil {
				tcp.Listener, err = net.Listen("tcp", ip+":53")
			}
			return err
		})
		if err == nil {
			err = errors.Join(serve(&udp), serve(&tcp))
		}
		if err != nil {
			return fmt.Errorf("serve DNS: %w", err)
		}
	}
	return nil
}

func (o *Outside) answer(w dns.ResponseWriter, query *dns.Msg) {
	reply := new(dns.Msg).SetReply(query)
	reply.RecursionAvailable = true
	for _, q := range query.Question {
		name := strings.ToLower(strings.TrimSuffix(q.Name, "."))
		o.mu.Lock()
		if !slices.Contains(o.queries, name) {
			o.queries = append(o.queries, name)
		}
		if client, _, _ := net.SplitHostPort(w.RemoteAddr().String()); name == FarName && !slices.Contains(o.clients, client) {
			o.clients = append(o.clients, client)
		}
		o.mu.Unlock()
		header := dns.RR_Header{Name: q.Name, Rrtype: q.Qtype, Class: dns.ClassINET, Ttl: 60}
		switch {
		case name != FarName:
			reply.Rcode = dns.RcodeNameError
		case q.Qtype == dns.TypeA:
			reply.Answer = append(reply.Answer, &dns.A{Hdr: header, A: net.ParseIP(FarAddress)})
		case q.Qtype == dns.TypeAAAA:
			reply.Answer = append(reply.Answer, &dns.AAAA{Hdr: header, AAAA: net.ParseIP(FarAddress6)})
		}
	}
	_ = w.WriteMsg(reply) // the client asks again
}

// Queries returns the names that the DNS server was asked for, each once.
func (o *Outside) Queries() []string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return slices.Clone(o.queries)
}

// Clients returns the addresses from which the DNS server was asked for FarName, each once.
func (o *Outside) Clients() []string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return slices.Clone(o.clients)
}

// Do calls fn in the outside's network namespace. Sockets that fn opens and processes that it
// starts stay there. fn must not hand work to other goroutines.
func (o *Outside) Do(fn func() error) error { return o.ns.do(fn) }

// Run runs a program in the outside's network namespace and returns its combined output.
func (o *Outside) Run(ctx context.Context, argv ...string) (string, error) {
	cmd := exec.CommandContext(ctx, argv[0], argv[1:]...)
	var out strings.Builder
	cmd.Stdout, cmd.Stderr, cmd.WaitDelay = &out, &out, killWait
	err := o.ns.do(cmd.Start)
	if err == nil {
		err = cmd.Wait()
	}
	if err != nil {
		err = fmt.Errorf("run %s outside: %w: %s", argv[0], err, strings.TrimSpace(out.String()))
	}
	return out.String(), err
}

// Dial opens a TCP connection from FarAddress to an IPv4 address and port.
func (o *Outside) Dial(address string, timeout time.Duration) (conn net.Conn, err error) {
	err = o.ns.do(func() error {
		dialer := net.Dialer{Timeout: timeout, KeepAlive: -1, LocalAddr: &net.TCPAddr{IP: net.ParseIP(FarAddress)}}
		conn, err = dialer.Dial("tcp4", address)
		return err
	})
	return conn, err
}

func (o *Outside) close() error {
	for _, s := range o.dns {
		_ = s.Shutdown() // it fails only for a server that did not start
	}
	return o.ns.kill()
}

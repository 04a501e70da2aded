package droplog

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"
	"golang.org/x/time/rate"

	"github.com/kilonova/kilonova/hostnet/netns"
	"github.com/kilonova/kilonova/hostnet/spec"
)

// The lines that a host writes in a second, and at once.
const hostRate, hostBurst = 100, 200

// The numbers of linux/netfilter/nfnetlink_log.h.
const (
	configMessage = unix.NFNL_SUBSYS_ULOG<<8 | 1
	configCommand = 1 // NFULA_CFG_CMD
	bindCommand   = 1 // NFULNL_CFG_CMD_BIND
	payloadAttr   = 9
	prefixAttr    = 10
	headerLength  = 4 // struct nfgenmsg
)

// Logger logs the dropped packets of one host. Create it with New.
type Logger struct {
	dir     *netns.Dir
	log     *slog.Logger
	limiter *rate.Limiter

	mu        sync.Mutex
	listeners map[string]*listener // by network
}

// listener reads the log group of one network.
type listener struct {
	ns    *netns.Namespace
	conn  *netlink.Conn
	ports atomic.Pointer[map[string]*spec.Port] // by token
	done  chan struct{}
}

// New returns a Logger that listens nowhere yet.
func New(dir *netns.Dir, log *slog.Logger) *Logger {
	return &Logger{dir: dir, log: log, limiter: rate.NewLimiter(hostRate, hostBurst), listeners: map[string]*listener{}}
}

// Apply starts or stops listening in a network's namespace, which must exist.
func (l *Logger) Apply(ctx context.Context, want *spec.Network) error {
	ports := map[string]*spec.Port{}
	for i := range want.Ports {
		if p := &want.Ports[i]; p.Guest != nil && p.Guest.LogDrops {
			ports[spec.Token(p.ID)] = p
		}
	}
	if len(ports) == 0 {
		return l.Remove(ctx, want.ID)
	}
	ns, err := l.dir.Get(spec.NetworkPrefix + want.ID)
	if err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if old := l.listeners[want.ID]; old != nil && old.ns == ns && !old.ended() {
		old.ports.Store(&ports)
		return nil
	}
	l.stop(want.ID)
	conn, err := bind(ns)
	if err != nil {
		return fmt.Errorf("listen for dropped packets: %w", err)
	}
	next := &listener{ns: ns, conn: conn, done: make(chan struct{})}
	next.ports.Store(&ports)
	l.listeners[want.ID] = next
	go l.read(next)
	return nil
}

func bind(ns *netns.Namespace) (conn *netlink.Conn, err error) {
	if err := ns.Do(func() (err error) { conn, err = netlink.Dial(unix.NETLINK_NETFILTER, nil); return err }); err != nil {
		return nil, err
	}
	command, err := netlink.MarshalAttributes([]netlink.Attribute{{Type: configCommand, Data: []byte{bindCommand}}})
	if err == nil {
		header := binary.BigEndian.AppendUint16([]byte{unix.AF_UNSPEC, unix.NFNETLINK_V0}, spec.DropLogGroup)
		_, err = conn.Execute(netlink.Message{
			Header: netlink.Header{Type: configMessage, Flags: netlink.Request | netlink.Acknowledge}, Data: append(header, command...),
		})
	}
	if err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	return conn, nil
}

// read ends when the socket is closed or fails. The periodic Apply then replaces it.
func (l *Logger) read(from *listener) {
	defer close(from.done)
	for {
		messages, err := from.conn.Receive()
		if err != nil && !errors.Is(err, unix.ENOBUFS) {
			return
		}
		for _, m := range messages {
			if len(m.Data) > headerLength {
				l.write(*from.ports.Load(), m.Data[headerLength:])
			}
		}
	}
}

// write logs the packet in the attributes of one message. Its prefix is a direction and a port's token.
func (l *Logger) write(ports map[string]*spec.Port, attributes []byte) {
	var direction, token string
	var packet []byte
	parsed, _ := netlink.UnmarshalAttributes(attributes)
	for _, a := range parsed {
		switch a.Type {
		case prefixAttr:
			direction, token, _ = strings.Cut(strings.TrimRight(string(a.Data), "\x00"), " ")
		case payloadAttr:
			packet = a.Data
		}
	}
	if p := ports[token]; p != nil && l.limiter.Allow() {
		l.log.Info("security groups dropped a packet",
			append([]any{"server", p.Guest.Instance, "port", p.ID, "direction", direction}, describe(packet)...)...)
	}
}

func (r *listener) ended() bool {
	select {
	case <-r.done:
		return true
	default:
		return false
	}
}

func (l *Logger) stop(id string) {
	if old := l.listeners[id]; old != nil {
		_ = old.conn.Close() // it only receives
		<-old.done
		delete(l.listeners, id)
	}
}

// Remove stops listening in a network's namespace.
func (l *Logger) Remove(_ context.Context, id string) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.stop(id)
	return nil
}

// Forget does nothing, because every Apply checks the listener.
func (l *Logger) Forget(string) {}

// Close stops all listeners and waits for them.
func (l *Logger) Close() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for id := range l.listeners {
		l.stop(id)
	}
}

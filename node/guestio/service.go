package guestio

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"sync"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/consoleproxy"
	"github.com/kilonova/kilonova/virt"
)

// How long the hypervisor, or the agent of a guest, may take to answer.
const (
	driverTimeout   = 10 * time.Second
	passwordTimeout = 30 * time.Second
)

// leavingTime is how long a new viewer of a serial port waits for the last one to leave.
const leavingTime = time.Second

// maxConsoles is how many consoles of this node's guests may be open at a time, for clients of all nodes.
const maxConsoles = consoleproxy.MaxSessions

// Driver is the part of the hypervisor driver that reaches into guests.
type Driver interface {
	virt.Inside
	Console(ctx context.Context, id cluster.InstanceID) (io.ReadCloser, error)
}

// Peers forwards a request to the node that runs the guest. That node serves it with its Local.
type Peers interface {
	Console(ctx context.Context, node cluster.NodeID, id cluster.InstanceID, limit int64) (io.ReadCloser, error)
	DialConsole(ctx context.Context, node cluster.NodeID, id cluster.InstanceID, kind cluster.ConsoleKind) (io.ReadWriteCloser, error)
	Diagnostics(ctx context.Context, node cluster.NodeID, id cluster.InstanceID) (cluster.Diagnostics, error)
	SetPassword(ctx context.Context, node cluster.NodeID, id cluster.InstanceID, user, password string) error
	Crash(ctx context.Context, node cluster.NodeID, id cluster.InstanceID) error
}

// Config holds the dependencies of a Service.
type Config struct {
	Node   cluster.NodeID
	Driver Driver
	Peers  Peers
	Log    *slog.Logger
}

// Service reaches a guest on any node. It implements consoleproxy.Dialer, compute.Console and
// compute.GuestAccess.
type Service struct {
	self   cluster.NodeID
	driver Driver
	peers  Peers
	log    *slog.Logger

	commands runningCommands

	mu     sync.Mutex
	open   map[*openConsole]struct{}           // consoles of this node's guests
	serial map[cluster.InstanceID]*openConsole // the one viewer of each serial port
	closed bool
}

// New returns a Service. The caller closes it.
func New(c Config) *Service {
	return &Service{
		self: c.Node, driver: c.Driver, peers: c.Peers, log: c.Log,
		open: map[*openConsole]struct{}{}, serial: map[cluster.InstanceID]*openConsole{},
	}
}

// Close closes the open consoles of this node's guests, wherever their clients are, and refuses new
// ones.
func (s *Service) Close() {
	s.mu.Lock()
	s.closed = true
	var all []*openConsole
	for c := range s.open {
		all = append(all, c)
	}
	s.mu.Unlock()
	for _, c := range all {
		c.Close()
	}
}

// openConsole is a connection to a console that its Service tracks.
type openConsole struct {
	net.Conn
	of    *Service
	guest cluster.InstanceID
}

// Close may be called more than once.
func (c *openConsole) Close() error {
	c.of.mu.Lock()
	delete(c.of.open, c)
	if c.of.serial[c.guest] == c {
		delete(c.of.serial, c.guest)
	}
	c.of.mu.Unlock()
	return c.Conn.Close()
}

// awaitSerialPort gives the viewer of a serial port a moment to leave, as one does who reloads a page.
// It reports whether the port is free.
func (s *Service) awaitSerialPort(ctx context.Context, id cluster.InstanceID) bool {
	for began := time.Now(); ; time.Sleep(leavingTime / 20) {
		s.mu.Lock()
		free := s.serial[id] == nil
		s.mu.Unlock()
		if free || ctx.Err() != nil || time.Since(began) >= leavingTime {
			return free
		}
	}
}

func serialPortInUse() error {
	return cluster.Errorf(cluster.Conflict, "The serial port is in use by another viewer.").Because(consoleproxy.CauseInUse)
}

// admit counts a connection among the open ones. It refuses a second one to a serial port, whose
// input the hypervisor would keep, and pass to the guest once the first has ended.
func (s *Service) admit(conn net.Conn, id cluster.InstanceID, kind cluster.ConsoleKind) (net.Conn, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.closed:
		return nil, cluster.Errorf(cluster.Unavailable, "The node of the instance is shutting down.")
	case len(s.open) >= maxConsoles:
		return nil, cluster.Errorf(cluster.Unavailable, "The node of the instance has reached its limit of open consoles. Try again later.")
	case kind == cluster.ConsoleSerial && s.serial[id] != nil:
		return nil, serialPortInUse()
	}
	c := &openConsole{conn, s, id}
	if kind == cluster.ConsoleSerial {
		s.serial[id] = c
	}
	s.open[c] = struct{}{}
	return c, nil
}

// DialConsole implements consoleproxy.Dialer.
func (s *Service) DialConsole(ctx context.Context, in *cluster.Instance, kind cluster.ConsoleKind) (io.ReadWriteCloser, error) {
	if in.Node == s.self {
		conn, err := s.Local().Dial(ctx, in.ID, kind)
		if err != nil {
			return nil, clientError(in, err)
		}
		return conn, nil
	}
	stream, err := s.peers.DialConsole(ctx, in.Node, in.ID, kind)
	return stream, clientError(in, err)
}

// Diagnostics implements compute.GuestAccess.
func (s *Service) Diagnostics(ctx context.Context, in *cluster.Instance) (d cluster.Diagnostics, err error) {
	if in.Node == s.self {
		d, err = s.Local().Diagnostics(ctx, in.ID)
	} else {
		ctx, cancel := context.WithTimeout(ctx, driverTimeout)
		defer cancel()
		d, err = s.peers.Diagnostics(ctx, in.Node, in.ID)
	}
	return d, clientError(in, err)
}

// SetPassword implements compute.GuestAccess.
func (s *Service) SetPassword(ctx context.Context, in *cluster.Instance, user, password string) error {
	if in.Node == s.self {
		return clientError(in, s.Local().SetPassword(ctx, in.ID, user, password))
	}
	ctx, cancel := context.WithTimeout(ctx, passwordTimeout)
	defer cancel()
	return clientError(in, s.peers.SetPassword(ctx, in.Node, in.ID, user, password))
}

// Crash implements compute.GuestAccess.
func (s *Service) Crash(ctx context.Context, in *cluster.Instance) error {
	if in.Node == s.self {
		return clientError(in, s.Local().Crash(ctx, in.ID))
	}
	ctx, cancel := context.WithTimeout(ctx, driverTimeout)
	defer cancel()
	return clientError(in, s.peers.Crash(ctx, in.Node, in.ID))
}

// clientError converts an error from the guest's node into the error that the API client sees.
func clientError(in *cluster.Instance, err error) error {
	var coded *cluster.Error
	switch {
	case err == nil:
		return nil
	case in.Node == "" || cluster.CodeOf(err) == cluster.NotFound:
		return cluster.Errorf(cluster.Conflict, "Instance %s is not ready", in.ID)
	case !errors.As(err, &coded):
		return cluster.Errorf(cluster.Unavailable, "The node of instance %s is not responding.", in.ID)
	}
	return err
}

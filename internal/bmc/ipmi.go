package bmc

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"sync/atomic"

	"github.com/bougou/go-ipmi/pkg/client"
	"github.com/bougou/go-ipmi/pkg/command/chassis"
	"github.com/bougou/go-ipmi/pkg/types"
)

// The limits of IPMI 2.0, in bytes.
const (
	maxIPMIUser     = 16
	maxIPMIPassword = 20
)

type ipmiSession struct {
	ctx    context.Context
	client *client.Client
	conn   *ipmiConn
}

// ipmiConn tells a refusal from silence, which the library's errors do not.
type ipmiConn struct {
	net.Conn
	answered atomic.Bool // the last request
}

func (c *ipmiConn) Dial(_, _ string) (net.Conn, error) { return c, nil }

func (c *ipmiConn) Write(p []byte) (int, error) {
	c.answered.Store(false)
	return c.Conn.Write(p)
}

func (c *ipmiConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.answered.Store(err == nil)
	return n, err
}

func openIPMI(ctx context.Context, u *url.URL, c Config) (Session, error) {
	if len(c.User) > maxIPMIUser || len(c.Password) > maxIPMIPassword {
		return nil, fmt.Errorf("IPMI allows %d bytes for a user and %d for a password", maxIPMIUser, maxIPMIPassword)
	}
	ipmi, err := client.NewClient(u.Hostname(), 0, c.User, c.Password)
	if err != nil {
		return nil, err
	}
	conn, err := dial(ctx, "udp", net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), "623")))
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrUnreachable, err)
	}
	s := &ipmiSession{ctx, ipmi, &ipmiConn{Conn: conn}}
	// Other cipher suites lack authentication or encryption, or use MD5 or RC4.
	ipmi.WithUDPProxy(s.conn).WithRetry(2).WithMaxPrivilegeLevel(types.PrivilegeLevelOperator).
		WithCipherSuiteID(types.CipherSuiteID17, types.CipherSuiteID3)
	if err := ipmi.Connect(ctx); err != nil {
		defer conn.Close()
		if s.conn.answered.Load() {
			return nil, fmt.Errorf("%w, and that cipher suite 17 or 3 is enabled", ErrDenied)
		}
		return nil, ErrUnreachable
	}
	return s, nil
}

func (s *ipmiSession) Read() (State, error) {
	system, err := s.client.GetSystemGUID(s.ctx)
	if err != nil {
		return State{}, s.failure("Get System GUID")
	}
	status, err := s.client.GetChassisStatus(s.ctx)
	if err != nil {
		return State{}, s.failure("Get Chassis Status")
	}
	return State{UUID: uuidText(smbiosOrder(system.GUID)), Off: !status.PowerIsOn}, nil
}

func (s *ipmiSession) SetPower(on bool) error {
	control := chassis.ChassisControlPowerDown
	if on {
		control = chassis.ChassisControlPowerUp
	}
	if _, err := s.client.ChassisControl(s.ctx, control); err != nil {
		return s.failure("Chassis Control")
	}
	return nil
}

func (s *ipmiSession) failure(command string) error {
	if !s.conn.answered.Load() || s.ctx.Err() != nil {
		return ErrUnreachable
	}
	return errors.New("it refused the command " + command)
}

// Close ignores a failure, because a BMC ends idle sessions itself.
func (s *ipmiSession) Close() { _ = s.client.WithRetry(0).Close(s.ctx) }

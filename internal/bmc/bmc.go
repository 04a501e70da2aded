package bmc

import (
	"context"
	"errors"
	"net"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"
)

// The failures that callers tell apart.
var (
	ErrUnreachable = errors.New("it does not answer")
	ErrDenied      = errors.New("it refused the login: check the user, its password and its right to control power")
)

// Config says how to reach a BMC.
type Config struct {
	Address        string // see ParseAddress
	User, Password string
	CA             string // PEM; "": the host's trust store
	Fingerprint    string // the certificate's SHA-256 in lower-case hexadecimal; replaces the check by a CA
}

// State is what a BMC reports about its host.
type State struct {
	UUID string // the system UUID; "": it has none
	Off  bool   // false also while the power is changing
}

// Session is a login at a BMC.
type Session interface {
	Read() (State, error)

	// SetPower switches the system of the last Read, without a shutdown. It may return before the
	// power has changed.
	SetPower(on bool) error

	Close()
}

// Open begins a session that lasts until ctx ends.
func Open(ctx context.Context, c Config) (Session, error) {
	u, err := ParseAddress(c.Address)
	switch {
	case err != nil:
		return nil, err
	case u.Scheme == "ipmi":
		return openIPMI(ctx, u, c)
	}
	return openRedfish(ctx, u, c)
}

// ParseAddress reads ipmi://HOST[:PORT] or https://HOST[:PORT][/redfish/v1/Systems/ID]. The scheme
// redfish means https. An error does not quote the text, which may hold a password.
func ParseAddress(text string) (*url.URL, error) {
	if strings.Contains(text, "@") {
		return nil, errors.New("the address must not contain a user or a password")
	}
	if u, err := url.Parse(strings.TrimSpace(text)); err == nil && u.Hostname() != "" && u.RawQuery+u.Fragment == "" {
		host, path := strings.ToLower(u.Host), strings.TrimSuffix(strings.TrimRight(u.Path, "/"), "/redfish/v1")
		switch {
		case u.Scheme == "ipmi" && path == "":
			return &url.URL{Scheme: "ipmi", Host: host}, nil
		case (u.Scheme == "https" || u.Scheme == "redfish") && (path == "" || strings.HasPrefix(path, systemsPath+"/")):
			return &url.URL{Scheme: "https", Host: host, Path: path}, nil
		}
	}
	return nil, errors.New("the address must be ipmi://HOST[:PORT], or https://HOST[:PORT][/redfish/v1/Systems/ID] for Redfish")
}

// SameUUID reports whether two system UUIDs are valid and equal. Firmware mixes up the byte orders of
// RFC 4122, SMBIOS and IPMI, so each of them matches.
func SameUUID(a, b string) bool {
	x, errX := uuid.Parse(a)
	y, errY := uuid.Parse(b)
	if errX != nil || errY != nil || uuidText(x) == "" {
		return false
	}
	for _, raw := range []uuid.UUID{x, smbiosOrder(x)} {
		reversed := raw
		slices.Reverse(reversed[:])
		if y == raw || y == reversed || y == smbiosOrder(reversed) {
			return true
		}
	}
	return false
}

// smbiosOrder converts to and from SMBIOS's byte order, whose first three fields are little-endian.
func smbiosOrder(u uuid.UUID) uuid.UUID {
	slices.Reverse(u[0:4])
	slices.Reverse(u[4:6])
	slices.Reverse(u[6:8])
	return u
}

// uuidText returns "" for the values by which SMBIOS says that there is no UUID.
func uuidText(u uuid.UUID) string {
	if u == uuid.Nil || u == uuid.Max {
		return ""
	}
	return u.String()
}

// timedConn writes nothing after a deadline. It reads the clock itself, because a process that was
// stalled may continue before its timers have fired.
type timedConn struct {
	net.Conn
	deadline time.Time // zero: none
}

func (c timedConn) Write(p []byte) (int, error) {
	if !c.deadline.IsZero() && time.Now().After(c.deadline) {
		return 0, context.DeadlineExceeded
	}
	return c.Conn.Write(p)
}

func dial(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	deadline, _ := ctx.Deadline()
	return timedConn{conn, deadline}, nil
}

package guestio

import (
	"context"
	"errors"
	"net"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

// Local reaches only the guests on this node. It implements peer.Consoles and peer.GuestAccess.
type Local struct{ s *Service }

// Local returns the part of the service that peers call.
func (s *Service) Local() Local { return Local{s} }

// consoleKinds are the drivers' names for the console types.
var consoleKinds = map[cluster.ConsoleKind]virt.ConsoleKind{
	cluster.ConsoleNoVNC:  virt.ConsoleVNC,
	cluster.ConsoleSerial: virt.ConsoleSerial,
}

// Dial implements peer.GuestAccess.
func (l Local) Dial(ctx context.Context, id cluster.InstanceID, kind cluster.ConsoleKind) (net.Conn, error) {
	driverKind, ok := consoleKinds[kind]
	if !ok {
		return nil, cluster.Errorf(cluster.Invalid, "Unavailable console type %.40s.", string(kind))
	}
	ctx, cancel := context.WithTimeout(ctx, driverTimeout)
	defer cancel()
	// A connection that is refused later would stay in the hypervisor's short queue.
	if kind == cluster.ConsoleSerial && !l.s.awaitSerialPort(ctx, id) {
		return nil, serialPortInUse()
	}
	conn, err := l.s.driver.Dial(ctx, id, driverKind)
	if err != nil {
		if errors.Is(err, virt.ErrUnsupported) {
			return nil, cluster.Errorf(cluster.Invalid, "Unavailable console type %s.", kind)
		}
		return nil, l.translate("open a console", id, err)
	}
	kept, err := l.s.admit(conn, id, kind)
	if err != nil {
		conn.Close()
	}
	return kept, err
}

// Diagnostics implements peer.GuestAccess.
func (l Local) Diagnostics(ctx context.Context, id cluster.InstanceID) (cluster.Diagnostics, error) {
	ctx, cancel := context.WithTimeout(ctx, driverTimeout)
	defer cancel()
	d, err := l.s.driver.Diagnostics(ctx, id)
	if err != nil {
		return cluster.Diagnostics{}, l.translate("collect diagnostics", id, err)
	}
	return d, nil
}

// SetPassword implements peer.GuestAccess.
func (l Local) SetPassword(ctx context.Context, id cluster.InstanceID, user, password string) error {
	ctx, cancel := context.WithTimeout(ctx, passwordTimeout)
	defer cancel()
	return l.translate("set a password", id, l.s.driver.SetPassword(ctx, id, user, password))
}

// Crash implements peer.GuestAccess.
func (l Local) Crash(ctx context.Context, id cluster.InstanceID) error {
	ctx, cancel := context.WithTimeout(ctx, driverTimeout)
	defer cancel()
	return l.translate("send an interrupt", id, l.s.driver.Crash(ctx, id))
}

// translate converts a driver error into an error with a code, and nil into nil. The details go
// only to the log of the guest's node.
func (l Local) translate(act string, id cluster.InstanceID, err error) error {
	var coded *cluster.Error
	switch {
	case err == nil:
		return nil
	case errors.As(err, &coded):
	case errors.Is(err, virt.ErrNotFound):
		coded = cluster.Errorf(cluster.NotFound, "Instance %s is not on this node.", id)
	case errors.Is(err, virt.ErrNotRunning):
		coded = cluster.Errorf(cluster.Conflict, "Instance %s is not running.", id)
	case errors.Is(err, virt.ErrUnsupported):
		coded = cluster.Errorf(cluster.Unsupported, "The guest or its hypervisor does not support this operation.")
	case errors.Is(err, virt.ErrUnavailable), errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled):
		coded = cluster.Errorf(cluster.Unavailable, "The hypervisor of instance %s is not responding.", id)
	default:
		coded = cluster.Errorf(cluster.Internal, "The hypervisor of instance %s could not %s.", id, act)
	}
	l.s.log.Info("guest operation failed", "act", act, "instance", id, "code", string(coded.Code), "err", err)
	return coded
}

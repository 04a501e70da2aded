package apiaddr

import (
	"context"
	"net"
	"net/netip"
	"time"
)

// A holder announces the address with its first renewals, and then with every thirtieth.
const (
	firstAnnouncements = 3
	announceEvery      = 30
)

// holding is the address while this host may have it.
type holding struct {
	ip       netip.Addr
	address  Address
	listener net.Listener  // nil while the API is not served on the address
	until    time.Duration // when the last confirmation runs out
	renewals int
}

// renew confirms that this node holds the address, and then adds or extends it. It returns the time
// until the next renewal.
func (l *Loop) renew(ctx context.Context, ip netip.Addr) time.Duration {
	until := l.cfg.Clock() + lifetime
	bounded, cancel := context.WithTimeout(ctx, callTimeout)
	view, err := l.cfg.Cluster.Read(bounded)
	cancel()
	if err != nil {
		if l.held != nil && l.cfg.Clock() >= l.held.until {
			l.cfg.Log.Warn("failed to confirm the API address with a quorum, releasing it", "address", ip, "err", err)
			l.drop()
		}
		return renewEvery / 10
	}
	if !l.mayAnswer(view, ip) {
		l.drop()
	} else if err := l.hold(ip, until); err != nil {
		l.cfg.Log.Warn("failed to hold the API address, leaving it to another node", "address", ip, "err", err)
		l.drop()
		l.candidate.notBefore = l.cfg.Clock() + failurePause
	}
	return renewEvery
}

// hold has the host answer for the address and serve the API on it, until a time at the latest.
func (l *Loop) hold(ip netip.Addr, until time.Duration) error {
	if l.held == nil {
		address, err := l.cfg.Find(ip)
		if err != nil {
			return err
		}
		l.held, l.hasHeld = &holding{ip: ip, address: address}, true
	}
	h := l.held
	lifetime := (until - l.cfg.Clock()).Truncate(time.Second)
	if lifetime < time.Second {
		return nil // the confirmation is too old to use
	}
	if err := h.address.Hold(lifetime); err != nil {
		return err
	}
	if l.cfg.Clock()+lifetime > until+time.Second/4 {
		l.drop() // this process stalled during the call, so the kernel counts from too late a time
		return nil
	}
	h.until = until
	if h.listener == nil {
		listener, err := l.cfg.Listen(ip)
		if err != nil {
			return err
		}
		h.listener = listener
		l.serving.Go(func() { l.cfg.Serve(listener) })
		l.cfg.Log.Info("serving on the API address", "address", ip, "epoch", l.epoch)
	}
	if h.renewals++; h.renewals <= firstAnnouncements || h.renewals%announceEvery == 0 {
		if err := h.address.Announce(); err != nil {
			l.cfg.Log.Warn("failed to announce the API address, will retry", "address", ip, "err", err)
		}
	}
	return nil
}

// drop stops answering for the address. If the kernel refuses, l.held stays set.
func (l *Loop) drop() {
	h := l.held
	if h == nil {
		return
	}
	err := h.address.Release()
	if h.listener != nil {
		_ = h.listener.Close() // it only stops accepting
		h.listener = nil
		l.cfg.Log.Info("stopped serving on the API address", "address", h.ip)
	}
	if err != nil {
		l.cfg.Log.Warn("failed to remove the API address, will retry until it expires", "address", h.ip, "err", err)
		if l.cfg.Clock() < h.until+takeoverWait-lifetime {
			return
		}
	}
	l.held = nil
}

package cephfence

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/rbd"
)

const (
	year = 365 * 24 * time.Hour

	// An entry is added for blockFor, and replaced if less than renewBelow is left of it.
	blockFor   = 10 * year
	renewBelow = year

	// grace is how long a node that answers has to end its old guests itself. That spares its other
	// guests, which the blocklist would hit.
	grace = 30 * time.Second

	// The time between two comparisons of the blocklist with the state, with and without a fence.
	auditFencedEvery = 10 * time.Second
	auditEvery       = time.Minute
)

// RunLeader fences nodes until ctx ends. answers reports whether gossip hears a node.
func RunLeader(ctx context.Context, c Config, answers func(cluster.NodeID) bool) {
	c.forEachCeph(ctx, "failed to update or check Ceph's blocklist, will retry", func(l link) worker {
		return &leader{link: l, answers: answers}
	})
}

type leader struct {
	link
	answers func(cluster.NodeID) bool
	audited time.Time
}

// due is false in a restored cluster until it is confirmed: its old nodes may be a live cluster.
func (l *leader) due(view *cluster.View, now time.Time) bool {
	if view.Restored().Held() {
		return false
	}
	every := auditEvery
	for c := range view.FencedCephClients(l.ceph) {
		if l.hasWork(view, c, now) {
			return true
		}
		every = auditFencedEvery
	}
	return now.Sub(l.audited) >= every
}

func (l *leader) hasWork(view *cluster.View, c *cluster.CephClient, now time.Time) bool {
	switch c.Fence.State {
	case cluster.CephFenceRequired:
		n, member := view.Node(c.Node)
		alive := member && n.Lost == nil && !view.Departed(c.Node) && l.answers(c.Node)
		return !alive || now.Sub(c.Fence.Since.Std()) >= grace
	case cluster.CephFenceLifting:
		return view.Departed(c.Node) // A member removes its own entries.
	}
	return c.Fence.State == cluster.CephFenceAdding
}

// survey is what one pass knows of a Ceph cluster.
type survey struct {
	ceph     Ceph
	osdMap   *rbd.OSDMap
	monitors map[netip.Addr]string
	users    map[string][]*cluster.Node
}

// pass reads the state before the blocklist. A fence that changes in between has another revision,
// so Apply refuses whatever the pass concludes about it.
func (l *leader) pass(ctx context.Context) error {
	view, err := l.Cluster.Read(ctx)
	if err != nil {
		return err
	}
	now := time.Now()
	s := survey{users: view.CephAddressUsers(l.ceph)}
	if s.ceph, s.osdMap, err = l.osdMap(ctx, view); err == nil {
		s.monitors, err = s.ceph.Monitors(ctx)
	}
	var errs []error
	for c := range view.FencedCephClients(l.ceph) {
		switch {
		case !l.hasWork(view, c, now):
		case err != nil:
			_ = l.failed(ctx, c, err)
		case c.Fence.State == cluster.CephFenceLifting:
			errs = append(errs, l.failed(ctx, c, l.lift(ctx, s.ceph, c)))
		default:
			errs = append(errs, l.fence(ctx, &s, c))
		}
	}
	if err != nil {
		return err
	}
	for c := range view.CephClients(l.ceph) {
		errs = append(errs, l.audit(ctx, &s, c))
	}
	l.audited = now
	return errors.Join(errs...)
}

// fence takes a pending fence to the state active.
func (l *leader) fence(ctx context.Context, s *survey, c *cluster.CephClient) (err error) {
	defer func() { err = l.failed(ctx, c, err) }()
	if why := s.obstacle(c); why != "" && (c.Fence.State == cluster.CephFenceRequired || len(missing(s.osdMap, c)) > 0) {
		return errors.New(why)
	}
	if c.Fence.State == cluster.CephFenceRequired {
		if c, err = l.advance(ctx, c, cluster.CephFenceAdding); err != nil {
			return err
		}
	}
	for _, a := range missing(s.osdMap, c) {
		if !s.osdMap.Expiry(a).IsZero() { // Adding does not prolong an entry.
			if err := s.ceph.Unblock(ctx, a); err != nil {
				return err
			}
		}
		if err := s.ceph.Block(ctx, a, blockFor); err != nil {
			return err
		}
	}
	after, err := s.ceph.OSDMap(ctx)
	if err != nil {
		return err
	}
	if left := missing(after, c); len(left) > 0 {
		return fmt.Errorf("the address %s is not on Ceph's blocklist after it was added", left[0])
	}
	if c, err = l.advance(ctx, c, cluster.CephFenceActive); err != nil {
		return err
	}
	l.Log.Warn("fenced node in Ceph, its guests there will fail until it is back", "fenced", c.NodeName, "addresses", c.Addresses)
	return nil
}

// audit finds what somebody else has done to the blocklist, such as a deposed leader.
func (l *leader) audit(ctx context.Context, s *survey, c *cluster.CephClient) error {
	switch state := c.Fence.State; {
	case state == cluster.CephFenceActive && len(missing(s.osdMap, c)) > 0:
		_, err := l.advance(ctx, c, cluster.CephFenceAdding)
		if err == nil {
			l.Log.Error("fence is missing from Ceph's blocklist, will add it again", "fenced", c.NodeName)
		}
		return err
	case state != "":
		return nil
	case slices.ContainsFunc(addressesOf(c), s.osdMap.Blocks):
		return l.note(ctx, c, cluster.CephBlocklistedWithoutFence)
	}
	return l.note(ctx, c, s.obstacle(c))
}

// obstacle says why a client must not be put on the blocklist, or returns "".
func (s *survey) obstacle(c *cluster.CephClient) string {
	why := c.SharedAddress(s.users)
	for _, a := range addressesOf(c) {
		if daemon := cmp.Or(s.monitors[a], s.osdMap.OSDs[a]); daemon != "" {
			why = "Ceph's " + daemon + " also uses the address " + a.String()
		}
	}
	if why == "" {
		return ""
	}
	return "it cannot be fenced, because " + why
}

// missing returns the client's addresses that have no entry that lasts.
func missing(m *rbd.OSDMap, c *cluster.CephClient) []netip.Addr {
	return slices.DeleteFunc(addressesOf(c), func(a netip.Addr) bool { return time.Until(m.Expiry(a)) > renewBelow })
}

package sanpools

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/abandon"
	"github.com/kilonova/kilonova/internal/san"
	"github.com/kilonova/kilonova/node/loop"
)

const (
	// probeEvery is how soon a node notices a path that has lost its key without going down.
	probeEvery = 30 * time.Second

	// registerWithin is how long the pool's users wait for a registration that has failed.
	registerWithin = 20 * time.Second

	// Keys begin with "KN" and a letter for their purpose, so that an administrator can tell them apart.
	nodeKeyPrefix  = "4b4e4e"
	proofKeyPrefix = "4b4e50"
)

var errRegister = errors.New("register with the array")

func newKey(prefix string) string {
	var random [5]byte
	rand.Read(random[:])
	return prefix + hex.EncodeToString(random[:])
}

// hasFence reports whether the pool's fence is proved, which a check of the pool can change.
func (p *Pool) hasFence(view *cluster.View) bool {
	record, ok := view.StoragePool(p.name)
	return ok && record.LUN.ID == p.lun.ID && record.LUN.NoFence == ""
}

// keepKey makes this node a client of the pool, and keeps its key on every path that is up. Without a fence,
// it needs a key only while the LUN is reserved all the same, as during a proof.
func (p *Pool) keepKey(ctx context.Context, lun *san.LUN) (warning string, err error) {
	view, _ := p.Cluster.Latest()
	c, known := p.client(view, p.Node)
	settled := known && !c.Registering
	switch {
	case known && c.Fence.State != "" && c.Fence.State != cluster.CephFenceRequired:
		p.probed = time.Time{}
		return "", errors.New("this host is fenced until its old guests are gone")
	case settled && time.Since(p.probed) < probeEvery && slices.Equal(p.probedPaths, lun.Paths):
		return "", nil
	}
	array := p.Host.Reservations(lun, san.Guard{})
	reserve := func(key string, array Reservations) error {
		if !p.hasFence(view) {
			return nil
		}
		return array.Reserve(ctx, key)
	}
	var give func(string, Reservations) error
	if p.hasFence(view) || array.Reserved(ctx) {
		give = func(key string, array Reservations) error {
			if err := array.Register(ctx, key); err != nil {
				return err
			}
			return reserve(key, array)
		}
	}
	if all := true; settled {
		if give != nil {
			if all, err = array.Registered(ctx, c.Key()); all && err == nil {
				err = reserve(c.Key(), array)
			}
		}
		switch {
		case all && err != nil: // One path may be failing. The read of the label has shown that another works.
			return "its reservation cannot be checked: " + err.Error(), nil
		case all:
			p.probed, p.probedPaths = time.Now(), lun.Paths
			return "", nil
		}
	}
	if err := p.register(ctx, lun, give); err != nil {
		return "", fmt.Errorf("%w: %w", errRegister, err)
	}
	return "", nil
}

// register commits that it begins and that it has ended. No fence becomes active in between, so it cannot
// undo one, however long this host is frozen. In between, give gives the key to the array. If it is nil,
// the node only becomes a client.
func (p *Pool) register(ctx context.Context, lun *san.LUN, give func(key string, array Reservations) error) error {
	guard, err := p.guard("keys")
	if err != nil {
		return err
	}
	defer guard.Close()
	p.probed = time.Time{} // The next check verifies the result.
	view, err := p.Cluster.Read(ctx)
	if err != nil {
		return err
	}
	op, array := &cluster.RegisterSANKey{Pool: p.name, Node: p.Node, Key: newKey(nodeKeyPrefix)}, p.Host.Reservations(lun, guard)
	if c, known := p.client(view, p.Node); known {
		if op.Revision = c.Revision; c.Fence.State != "" && c.Registering {
			op.Key = c.Key()
			return errors.Join(loop.Propose(ctx, p.Cluster, op), errors.New("this host is being fenced"))
		}
		// A key that was preempted is never used again, so a late preempt is harmless.
		if listed, err := array.Keys(ctx); err != nil {
			return err
		} else if slices.Contains(listed, c.Key()) {
			op.Key = c.Key()
		}
	}
	op.Registering = give != nil
	res, err := loop.Submit(ctx, p.Cluster, cluster.Command{Op: op})
	if err != nil || !op.Registering {
		return err
	}
	err = give(op.Key, array)
	end := &cluster.RegisterSANKey{Pool: p.name, Node: p.Node, Key: op.Key, Revision: res.Index}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), releaseWithin)
	defer cancel()
	return errors.Join(err, loop.Propose(ctx, p.Cluster, end))
}

// ShutOut takes a client's key off the LUN, and returns for how long its writes may still land. A fence
// over all volumes also takes the keys that the state does not know. Every fence takes the keys of proofs,
// which a path of the client may have kept.
func (p *Pool) ShutOut(ctx context.Context, c *cluster.CephClient) (settle time.Duration, err error) {
	if view, err := p.Cluster.Read(ctx); err != nil || !p.hasFence(view) { // Apply accepts such a fence only for a host that is off.
		return 0, err
	}
	lun, err := p.usable(ctx)
	if err != nil {
		return 0, err
	}
	return lun.Timeout, abandon.On(ctx, func() error {
		array := p.Host.Reservations(lun, san.Guard{})
		listed, err := array.Keys(ctx)
		if err != nil {
			return err
		}
		view, err := p.Cluster.Read(ctx) // A node commits its key before it registers that.
		if err != nil {
			return err
		}
		own, ok := p.client(view, p.Node)
		if now, _ := p.client(view, c.Node); !ok || own.Fence.State != "" || now == nil || now.Revision != c.Revision {
			return cluster.Errorf(cluster.Stale, "the fence of node %s has changed", c.NodeName)
		}
		victims := []string{c.Key()}
		for known := range view.CephClients(c.Ceph) {
			listed = slices.DeleteFunc(listed, func(key string) bool { return key == known.Key() })
		}
		for _, key := range listed {
			if c.Fence.AllVolumes || strings.HasPrefix(key, proofKeyPrefix) {
				victims = append(victims, key)
			}
		}
		for _, key := range victims {
			if err := array.Preempt(ctx, own.Key(), key); err != nil {
				return err
			}
		}
		return nil
	})
}

// Keys lists the keys that may write to the LUN. It is empty if the pool has no fence.
func (p *Pool) Keys(ctx context.Context) ([]string, error) {
	lun, err := p.usable(ctx)
	if view, _ := p.Cluster.Latest(); err != nil || !p.hasFence(view) {
		return nil, err
	}
	var keys []string
	if err := abandon.On(ctx, func() (err error) { keys, err = p.Host.Reservations(lun, san.Guard{}).Keys(ctx); return err }); err != nil {
		return nil, err
	}
	return keys, nil
}

package sanpools

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/peer"
	"github.com/kilonova/kilonova/internal/abandon"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/internal/san"
)

// This file has one node's part in the proof of a fence.

const (
	// shutOutWithin is how long a node lets its guests' requests wait for the proof. Guests give a disk 30 s or more.
	shutOutWithin = 20 * time.Second

	writeAttempts = 3
)

var errStillWrites = errors.New("it could still write after its key was removed")

// tryPaths checks that every active path takes a write, or that a reservation forbids it on every one. The
// kernel may learn only from a failed request that a path is no longer active, so it looks again after one.
func (ps *Pools) tryPaths(ctx context.Context, wwid string, allowed bool) error {
	for attempt := 1; ; attempt++ {
		lun, err := ps.cfg.Host.Find(wwid)
		if err == nil {
			err = tryActivePaths(ps.cfg.Host.Reservations(lun, san.Guard{}), lun, allowed)
		}
		if err == nil || errors.Is(err, errStillWrites) || attempt == writeAttempts || !backoff.Sleep(ctx, time.Second) {
			return err
		}
	}
}

func tryActivePaths(array Reservations, lun *san.LUN, allowed bool) error {
	if !slices.ContainsFunc(lun.Paths, san.Path.Active) {
		return errors.New("no path to the LUN is active")
	}
	for _, p := range lun.Paths {
		if !p.Active() {
			continue
		}
		switch err := array.TryWrite(p); {
		case allowed && err != nil, !allowed && err != nil && !errors.Is(err, unix.EBADE):
			return fmt.Errorf("write over %s: %w", cmp.Or(p.Via, p.Device), err)
		case !allowed && err == nil:
			return errStillWrites
		}
	}
	return nil
}

// checkStep runs a step of Pools.Check. Unlike those for a blank LUN, none is harmful if it comes late.
func (p *Pool) checkStep(ctx context.Context, q peer.SANStep) (a peer.SANAnswer, err error) {
	lun, err := p.usable(ctx)
	if err != nil {
		return a, err
	}
	view, err := p.Cluster.Read(ctx)
	if err != nil {
		return a, err
	}
	own, known := p.client(view, p.Node)
	if !known || own.Fence.State != "" {
		return a, errors.New("it is fenced, or has not registered in the pool yet")
	}
	array := p.Host.Reservations(lun, san.Guard{})
	switch {
	case q.Step == stepJoin:
		defer p.holdChecks()()
		return a, p.register(ctx, lun, func(key string, array Reservations) error { return registerAndVerify(ctx, array, key) })
	case q.Step == stepProve:
		return p.beShutOut(ctx, lun, view, q.Peer)
	case q.Step == stepEvict && strings.HasPrefix(q.Victim, proofKeyPrefix):
		return a, array.Preempt(ctx, own.Key(), q.Victim)
	case q.Step == stepRewrite: // Only the lock's holder changes the first block.
		return a, p.withLock(ctx, lun, false, func(san.Group) error { return p.all.tryPaths(ctx, lun.WWID, true) })
	case q.Step == stepRelease && !p.hasFence(view):
		return a, array.Release(ctx, own.Key())
	}
	return a, fmt.Errorf("it is already the pool %s", p.name)
}

func registerAndVerify(ctx context.Context, array Reservations, key string) error {
	if err := array.Register(ctx, key); err != nil {
		return err
	}
	all, err := array.Registered(ctx, key)
	if err == nil && !all {
		err = errors.New("the array does not keep the key on every path")
	}
	return err
}

// holdChecks waits for the monitor's check, which would register this node again, and keeps the next from
// beginning until release is called.
func (p *Pool) holdChecks() (release func()) {
	p.checking <- struct{}{}
	return func() { <-p.checking }
}

// beShutOut has another node take this one's key off the LUN, and tries to write. The node is registering
// throughout, so it needs no quorum to get its key back.
func (p *Pool) beShutOut(ctx context.Context, lun *san.LUN, view *cluster.View, by cluster.NodeID) (a peer.SANAnswer, err error) {
	survivor, ok := view.Node(by)
	if !ok || by == p.Node {
		return a, errors.New("the proof needs two hosts")
	}
	defer p.holdChecks()()
	err = p.withLock(ctx, lun, false, func(san.Group) error {
		return p.register(ctx, lun, func(key string, array Reservations) error {
			if err := array.Register(ctx, key); err != nil {
				return err
			}
			if err := array.Reserve(ctx, key); err != nil {
				return err
			}
			if err := p.all.tryPaths(ctx, lun.WWID, true); err != nil {
				return err
			}
			return p.withoutKey(ctx, lun, array, key, survivor)
		})
	})
	if a.StillWrites = errors.Is(err, errStillWrites); a.StillWrites {
		err = nil
	}
	return a, err
}

// withoutKey swaps the node's key for one that is used only once, so that a late preempt is harmless. The
// requests of its guests wait from before the preempt until it has its own key again.
func (p *Pool) withoutKey(ctx context.Context, lun *san.LUN, array Reservations, key string, survivor *cluster.Node) error {
	lost := newKey(proofKeyPrefix)
	err := array.Register(ctx, lost)
	if err == nil {
		err = os.WriteFile(p.suspendedMark(), nil, 0o600)
	}
	began := time.Now()
	if err == nil {
		err = p.Host.Suspend(lun)
	}
	if err == nil {
		ctx, cancel := context.WithTimeout(ctx, shutOutWithin)
		defer cancel()
		err = abandon.On(ctx, func() error {
			if _, err := p.all.ask(ctx, survivor, peer.SANStep{Step: stepEvict, WWID: lun.WWID, Victim: lost}); err != nil {
				return err
			}
			return p.all.tryPaths(ctx, lun.WWID, false)
		})
	}
	restore, cancel := context.WithTimeout(context.WithoutCancel(ctx), stepWithin)
	defer cancel()
	err = errors.Join(err, array.Register(restore, key), p.resume(lun))
	p.Log.Info("tried the fence of a SAN pool", "pool", p.name, "requests_waited", time.Since(began).Round(time.Millisecond))
	return err
}

// suspendedMark is a file that exists while a proof may have suspended the LUN, also after a crash.
func (p *Pool) suspendedMark() string { return filepath.Join(p.ScratchDir(), "suspended") }

// resume lets the requests continue that a proof has made wait, if any has.
func (p *Pool) resume(lun *san.LUN) error {
	if _, err := os.Stat(p.suspendedMark()); errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err := p.Host.Resume(lun); err != nil {
		return err
	}
	return os.Remove(p.suspendedMark())
}

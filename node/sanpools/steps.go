package sanpools

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/peer"
	"github.com/kilonova/kilonova/internal/abandon"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/internal/san"
)

// The steps that one node asks of another.
const (
	stepList       = "list"
	stepLogin      = "login"
	stepFind       = "find"
	stepInspect    = "inspect"
	stepRegister   = "register"
	stepPreempt    = "preempt"
	stepWrite      = "write"
	stepShutOut    = "shut-out"
	stepUnregister = "unregister"
	stepResize     = "resize"
	stepGrow       = "grow"

	// These repeat the proof on a pool in use.
	stepJoin    = "join"    // Register without reserving.
	stepProve   = "prove"   // Have the Peer shut this node out.
	stepEvict   = "evict"   // Preempt the key of a proof.
	stepRewrite = "rewrite" // Write over every active path.
	stepRelease = "release" // End the reservation of a pool that has no fence.
)

const sessionsEvery = 30 * time.Second

// SANStep implements peer.SAN.
func (ps *Pools) SANStep(ctx context.Context, q peer.SANStep) (peer.SANAnswer, error) {
	if ps.cfg.Host == nil {
		return peer.SANAnswer{}, cluster.Errorf(cluster.Invalid, "it is simulated")
	}
	var a peer.SANAnswer
	if err := abandon.On(ctx, func() (err error) { a, err = ps.step(ctx, q); return err }); errors.Is(err, san.ErrNotInstalled) {
		return peer.SANAnswer{}, cluster.Errorf(cluster.Invalid, "%v", err).Because(cluster.CauseNotInstalled)
	} else if err != nil {
		return peer.SANAnswer{}, cluster.Errorf(cluster.Invalid, "%v", err)
	}
	return a, nil
}

func (ps *Pools) step(ctx context.Context, q peer.SANStep) (a peer.SANAnswer, err error) {
	host := ps.cfg.Host
	switch q.Step {
	case stepLogin:
		return a, ps.login(ctx, q.Portals)
	case stepList:
		host.Scan()
		for _, l := range host.LUNs() {
			a.LUNs = append(a.LUNs, describe(l))
		}
		a.Initiator = host.Initiator()
		return a, nil
	case stepFind:
		if _, err := host.Find(q.WWID); err == nil {
			return a, nil
		}
		host.Scan()
		_, err := host.Find(q.WWID)
		return a, err
	case stepInspect: // A LUN that is refused gets no multipath map.
		lun, err := host.Find(q.WWID)
		if err == nil {
			a.LUNs, err = []peer.SANLUN{describe(lun)}, ps.inspect(ctx, lun)
		}
		if err == nil {
			_, err = host.Open(ctx, q.WWID)
		}
		return a, err
	}
	lun, err := host.Open(ctx, q.WWID)
	if err != nil {
		return a, err
	}
	return ps.stepOnLUN(ctx, q, lun)
}

func describe(l *san.LUN) peer.SANLUN {
	return peer.SANLUN{WWID: l.WWID, Model: l.Model, Bytes: l.Bytes, Paths: pathsOf(l)}
}

func (ps *Pools) stepOnLUN(ctx context.Context, q peer.SANStep, lun *san.LUN) (a peer.SANAnswer, err error) {
	view, err := ps.cfg.Cluster.Read(ctx)
	if err != nil {
		return a, err
	}
	for record := range view.SANPools() {
		p, _ := ps.Pool(record.Name)
		switch {
		case record.LUN.WWID != lun.WWID:
		case q.Step == stepResize:
			return a, ps.cfg.Host.Resize(ctx, lun)
		case p == nil:
			return a, fmt.Errorf("the pool %s was removed", record.Name)
		case q.Step == stepGrow:
			return a, p.withLock(ctx, lun, false, func(g san.Group) error { return g.Grow(ctx) })
		default: // It refuses a late step on the blank LUN, which would take this node's key, or write an old label.
			return p.checkStep(ctx, q)
		}
	}
	return a, ps.stepOnBlankLUN(ctx, q, lun)
}

func (ps *Pools) stepOnBlankLUN(ctx context.Context, q peer.SANStep, lun *san.LUN) error {
	array := ps.cfg.Host.Reservations(lun, san.Guard{})
	switch q.Step {
	case stepRegister:
		if err := array.Register(ctx, q.Key); err != nil {
			return err
		}
		return array.Reserve(ctx, q.Key)
	case stepPreempt:
		return array.Preempt(ctx, q.Key, q.Victim)
	case stepUnregister:
		return array.Unregister(ctx)
	case stepWrite, stepShutOut:
		return ps.tryPaths(ctx, lun.WWID, q.Step == stepWrite)
	}
	return fmt.Errorf("the step %.32q is unknown", q.Step)
}

// inspect refuses a LUN that anything else uses or has used. It writes nothing.
func (ps *Pools) inspect(ctx context.Context, lun *san.LUN) error {
	if len(lun.Paths) == 0 {
		return san.ErrNoPath
	}
	view, err := ps.cfg.Cluster.Read(ctx)
	if err != nil {
		return err
	}
	for p := range view.SANPools() {
		if p.LUN.WWID == lun.WWID {
			return fmt.Errorf("it is already the pool %s", p.Name)
		}
	}
	if err := ps.checkBlank(ctx, lun); err != nil {
		return err
	}
	keys, err := ps.cfg.Host.Reservations(lun, san.Guard{}).Keys(ctx)
	if err != nil && !errors.Is(err, san.ErrNoReservations) { // Without reservations, the proof fails.
		return fmt.Errorf("its reservation keys cannot be read: %w", err)
	}
	ours := func(key string) bool {
		return strings.HasPrefix(key, proofKeyPrefix) || strings.HasPrefix(key, nodeKeyPrefix)
	}
	if keys = slices.DeleteFunc(keys, ours); len(keys) > 0 {
		return fmt.Errorf("another system has registered the reservation key 0x%s on it", keys[0])
	}
	return nil
}

// checkBlank believes the first path that can be read. The host may have mounted any.
func (ps *Pools) checkBlank(ctx context.Context, lun *san.LUN) (err error) {
	for _, device := range lun.Devices() {
		if err = (san.Group{Device: device, Cluster: ps.cfg.ClusterID}).CheckBlank(ctx, lun.WWID); !errors.Is(err, san.ErrUnreadable) {
			break
		}
	}
	for _, device := range lun.Devices() {
		err = cmp.Or(err, san.CheckUnused(device))
	}
	return err
}

func (ps *Pools) login(ctx context.Context, portals []cluster.ISCSIPortal) error {
	var errs []error
	for _, p := range portals {
		if p.InitiatorAsUser {
			if p.User = ps.cfg.Host.Initiator(); p.User == "" {
				return errors.New("the host has no iSCSI name: install open-iscsi and start iscsid")
			}
		}
		errs = append(errs, ps.cfg.Host.Login(ctx, p.Address, p.User, p.Password))
	}
	return cmp.Or(errs...)
}

// keepSessions logs in where the host has no session, as after it has booted or joined.
func (ps *Pools) keepSessions(ctx context.Context) {
	for wait := time.Second; backoff.Sleep(ctx, wait); {
		view, _ := ps.cfg.Cluster.Latest()
		var missing []cluster.ISCSIPortal
		for p := range view.ISCSIPortals() {
			if wait = sessionsEvery; !ps.cfg.Host.HasSession(p.Address) {
				missing = append(missing, *p)
			}
		}
		errs, trouble := make([]error, len(missing)), ""
		each(len(missing), func(i int) { errs[i] = ps.login(ctx, missing[i:i+1]) }) // A dead portal takes two minutes.
		if err := cmp.Or(errs...); err != nil {
			trouble = "iSCSI: " + err.Error()
		}
		ps.mu.Lock()
		if ps.logins != trouble {
			ps.logins = trouble
			ps.announce()
		}
		ps.mu.Unlock()
	}
}

package libvirt

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	rpc "github.com/digitalocean/go-libvirt"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/durable"
	"github.com/kilonova/kilonova/virt"
)

// How often the other libvirt is asked whether it still waits for the guest, and how long it may take to say so, as libvirt's own keepalive has it.
const (
	heardEvery = 5 * time.Second
	heardAfter = 25 * time.Second
)

// forceRequest is an operator's request to force a migration to complete.
type forceRequest struct {
	postCopy atomic.Bool // the guest can go on there while its memory follows
	asked    atomic.Bool // it is yet to be done
	forced   atomic.Bool // it was asked for at any time
}

// hurry carries out the forceRequest. What fails is tried again.
func (w migrationWatch) hurry(ctx context.Context) {
	err := tell(ctx, w.d.rpc, "force migration to complete", func(l *rpc.Libvirt) error {
		if w.forceRequest.postCopy.Load() {
			return l.DomainMigrateStartPostCopy(w.dom, 0)
		}
		return halt(l, w.dom)
	})
	if err == nil {
		w.forceRequest.asked.Store(false)
	}
}

// unprepared is why a migration did not begin. Nothing has happened to the guest.
type unprepared struct{ error }

// Unwrap gives the reason.
func (u unprepared) Unwrap() error { return u.error }

// migrateStepwise drives each phase of a migration from this process, as libvirt's client library
// does (virDomainMigrateVersion3Full), instead of leaving that to the source libvirtd. The
// destination reads the flag that keeps the guest paused only in the last phase, Finish. The flag
// can therefore depend on how the source QEMU ended: if it sent all memory, the guest arrives
// paused, as in any other migration; in post-copy, the guest resumes at once. A peer-to-peer
// migration (qemuMigrationSrcPerformPeer2Peer3) needs the flag from the start, and rejects it
// together with post-copy.
//
// In post-copy, libvirt never resumes the guest on the source, whichever response is lost
// (qemuMigrationSrcConfirmPhase, and qemuMigrationAnyConnectionClosed if this process dies). QEMU
// would refuse to resume it too.
func (d *Driver) migrateStepwise(ctx context.Context, f migrationRequest) error {
	w := stepwiseMigration{
		migrationRequest: f, d: d, here: newLink(d.cfg.Socket, d.cfg.URI, slowTimeout, d.log), there: newLink(d.seen(f.to.Libvirt), d.cfg.URI, slowTimeout, d.log),
	}
	w.flags &^= rpc.MigratePeer2peer
	w.params = slices.Clone(f.params)
	defer w.here.close()
	defer w.there.close()
	var heard sync.WaitGroup
	defer heard.Wait()
	far, cancel := context.WithCancel(ctx)
	defer cancel()
	heard.Go(func() { w.listen(far, cancel) })
	cookie, err := w.prepare(ctx, far)
	if err != nil {
		return unprepared{err}
	}
	w.prepared.Store(true)
	cookie, err = ask(ctx, w.here, "perform migration", func(l *rpc.Libvirt) ([]byte, error) {
		return l.DomainMigratePerform3Params(w.dom, nil, w.params, cookie, w.flags)
	})
	if err != nil { // it goes on here, and libvirt has seen to that
		_, _ = w.finish(far, cookie, rpc.MigratePaused, true)
		return err
	}
	hold := rpc.MigratePaused
	if w.split(ctx) {
		hold = 0
		if w.options.BeforePostCopy != nil {
			w.options.BeforePostCopy()
		}
	}
	cookie, err = w.finish(far, cookie, hold, false)
	if err == nil && hold != 0 && w.handsOver() {
		cancel()
		return w.handOver(ctx, cookie)
	}
	return errors.Join(err, w.confirm(ctx, cookie, err != nil))
}

// stepwiseMigration is the state of one call of migrateStepwise.
type stepwiseMigration struct {
	migrationRequest
	d           *Driver
	here, there *link
	epoch       uint64      // of the domain here
	prepared    atomic.Bool // the destination has a domain
}

// listen ends the migration when the other libvirt is not heard of, or has forgotten the guest because it was started anew: a guest that left then
// in post-copy would be torn for nothing.
func (w *stepwiseMigration) listen(far context.Context, cancel context.CancelFunc) {
	tick := time.NewTicker(heardEvery)
	defer tick.Stop()
	for {
		select {
		case <-far.Done():
			return
		case <-tick.C:
		}
		bounded, stop := context.WithTimeout(far, heardAfter)
		waits, err := ask(bounded, w.there, "check migration destination", func(l *rpc.Libvirt) (int32, error) {
			if !w.prepared.Load() {
				_, err := l.ConnectGetLibVersion()
				return 1, err
			}
			return l.DomainIsActive(w.dom)
		})
		stop()
		if far.Err() != nil {
			return
		}
		if err != nil || waits == 0 {
			w.d.log.Warn("lost contact with migration destination, aborting the migration", "instance", w.id, "err", err)
			if err := w.d.abort(far, w.dom); err != nil {
				w.d.log.Warn("failed to abort migration, it may continue", "instance", w.id, "err", err)
			}
			cancel()
			return
		}
	}
}

// set puts a text among the parameters.
func (w *stepwiseMigration) set(name, value string) {
	w.params = slices.DeleteFunc(w.params, func(p rpc.TypedParam) bool { return p.Field == name })
	w.params = append(w.params, rpc.TypedParam{Field: name, Value: *rpc.NewTypedParamValueString(value)})
}

// beyond are the flags that the destination understands.
func (w *stepwiseMigration) beyond() rpc.DomainMigrateFlags {
	return w.flags &^ (rpc.MigrateAbortOnError | rpc.MigrateAutoConverge | rpc.MigrateChangeProtection)
}

// prepare has both hosts begin. It has no time limit, because the destination may allocate all memory.
func (w *stepwiseMigration) prepare(ctx, far context.Context) (cookie []byte, err error) {
	v, err := w.d.look(ctx, w.dom, 0)
	if err != nil {
		return nil, err
	}
	w.epoch = v.stamp(w.id).Epoch
	definition := ""
	err = tell(ctx, w.here, "begin migration", func(l *rpc.Libvirt) (err error) {
		cookie, definition, err = l.DomainMigrateBegin3Params(w.dom, w.params, uint32(w.flags))
		return err
	})
	if err != nil {
		return nil, err
	}
	w.set(rpc.MigrateParamDestXML, definition)
	var at rpc.OptString
	err = tell(far, w.there, "prepare migration destination", func(l *rpc.Libvirt) (err error) {
		cookie, at, err = l.DomainMigratePrepare3Params(w.params, cookie, uint32(w.beyond()))
		return err
	})
	if err != nil {
		return nil, errors.Join(err, w.confirm(ctx, nil, true)) // it has a job here since it began
	}
	if len(at) > 0 {
		w.set(rpc.MigrateParamURI, at[0])
	}
	return cookie, nil
}

// split tells whether the guest left in post-copy, and notes that for good: from here on only its destination has it.
func (w *stepwiseMigration) split(ctx context.Context) bool {
	state, reason, err := w.d.state(ctx, w.dom)
	if err != nil || state != rpc.DomainPaused || rpc.DomainPausedReason(reason) != rpc.DomainPausedPostcopy {
		return false
	}
	if err = w.d.tear(w.id, w.epoch); err != nil {
		w.d.log.Warn("failed to record post-copy state, guest stays paused until all its memory is transferred", "instance", w.id, "err", err)
	}
	return err == nil
}

// finish has the destination take the guest, or, with cancelled, forget it.
func (w *stepwiseMigration) finish(ctx context.Context, cookie []byte, hold rpc.DomainMigrateFlags, cancelled bool) ([]byte, error) {
	w.set(rpc.MigrateParamDestName, w.dom.Name)
	return ask(ctx, w.there, "finish migration on destination", func(l *rpc.Libvirt) ([]byte, error) {
		_, out, err := l.DomainMigrateFinish3Params(w.params, cookie, uint32(w.beyond()|hold), number(cancelled))
		return out, err
	})
}

// confirm has the source end what is left of the guest, or, with cancelled, let it go on there if it can.
func (w *stepwiseMigration) confirm(ctx context.Context, cookie []byte, cancelled bool) error {
	return tell(ctx, w.here, "confirm migration on source", func(l *rpc.Libvirt) error {
		return l.DomainMigrateConfirm3Params(w.dom, nil, cookie, uint32(w.flags), number(cancelled))
	})
}

func number(b bool) int32 {
	if b {
		return 1
	}
	return 0
}

// tear notes that the guest of an epoch is about to go on elsewhere. Whatever happens to both hosts, it does not
// go on here, and the newest disks are there.
func (d *Driver) tear(id cluster.InstanceID, epoch uint64) error {
	at, err := d.store.at(id)
	if err != nil {
		return err
	}
	f, err := os.OpenFile(at.torn(), os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = f.WriteString(strconv.FormatUint(epoch, 10) + "\n")
	if err := errors.Join(err, f.Sync(), f.Close()); err != nil {
		return fmt.Errorf("write %s: %w", at.torn(), err)
	}
	return durable.SyncDir(at.dir)
}

// tornHere tells whether tear was said of a domain.
func (d *Driver) tornHere(dom virt.Domain) bool {
	at, err := d.store.at(dom.ID)
	if err != nil || dom.Power == virt.PowerRunning {
		return false
	}
	text, err := os.ReadFile(at.torn())
	line, whole := strings.CutSuffix(string(text), "\n")
	return err == nil && whole && line == strconv.FormatUint(dom.Stamp.Epoch, 10)
}

// mend forgets what tear said, because the guest is to start anew here.
func (d *Driver) mend(id cluster.InstanceID) error {
	at, err := d.store.at(id)
	if err != nil {
		return err
	}
	return removeFile(at.torn())
}

package sim

import (
	"cmp"
	"context"
	"errors"
	"net"
	"slices"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/nbd"
	"github.com/kilonova/kilonova/virt/nbd/wire"
	"github.com/kilonova/kilonova/virt/resync"
)

const (
	mirrorRetry = time.Second // between two attempts to connect
	mirrorBlock = 64 << 10    // the granularity of what is dirty
	mirrorPiece = 1 << 20     // the most that is copied at once
)

// mirror behaves as QEMU's job with copy-mode=write-blocking and on-target-error=stop. It sends one
// request at a time, and the guest's writes first. The driver's lock guards its fields.
type mirror struct {
	driver *Driver
	guest  cluster.InstanceID
	disk   virt.DiskID
	socket string
	ctx    context.Context
	cancel context.CancelFunc

	writes   []piece // of the guest, which the target has not answered
	answered int     // counts those that it has

	unscanned bool          // any data of either side may differ
	dirty     []virt.Extent // ascending
	speed     int64         // limits the copy of what is dirty, in bytes per second; 0: nothing does
	due       time.Time     // when that allows the next piece

	ready  bool // the target had everything once
	stands bool // a request was refused, so what is dirty waits for CatchUp
	over   bool
}

// Close ends the mirror's goroutine.
func (m *mirror) Close() error {
	m.cancel()
	return nil
}

func (m *mirror) state() virt.MirrorState {
	switch {
	case m == nil:
		return virt.MirrorNone
	case m.ready && !m.stands:
		return virt.MirrorReady
	}
	return virt.MirrorCopying
}

// inSync reports whether the target lacks at most the writes that wait for it.
func (m *mirror) inSync() bool {
	return m.state() == virt.MirrorReady && !m.unscanned && len(m.dirty) == 0
}

// settled returns a function that reports whether the guest's writes so far no longer wait.
func (m *mirror) settled() func() bool {
	if m == nil {
		return func() bool { return true }
	}
	last := m.answered + len(m.writes)
	return func() bool { return m.over || m.answered >= last }
}

func (m *mirror) markDirty(ranges ...virt.Extent) {
	all := slices.Concat(m.dirty, ranges)
	slices.SortFunc(all, func(a, b virt.Extent) int { return cmp.Compare(a.Offset, b.Offset) })
	var list nbd.ExtentList
	for _, e := range all {
		start := e.Offset &^ (mirrorBlock - 1)
		list.Add(start, (e.Offset+e.Length+mirrorBlock-1)&^(mirrorBlock-1)-start)
	}
	m.dirty = list.Extents
}

// target is a mirror's connection.
type target struct {
	*nbd.Client
	conn net.Conn
}

func (d *Driver) dialTarget(ctx context.Context, socket string) (*target, error) {
	conn, err := d.net.Dial(ctx, socket)
	if err != nil {
		return nil, err
	}
	client, err := nbd.Connect(ctx, conn, resync.Export, "")
	return &target{client, conn}, err
}

// run uses one connection after the other. As QEMU does, it connects again only when it has a request.
func (m *mirror) run(to *target) {
	for pause := time.Duration(0); m.ctx.Err() == nil || to != nil; pause = mirrorRetry {
		if to != nil {
			if m.serve(to) {
				pause = 0
			}
			to = nil
		}
		if m.awaitWork() != nil || !backoff.Sleep(m.ctx, pause) {
			return
		}
		if next, err := m.driver.dialTarget(m.ctx, m.socket); err == nil {
			to = next
		}
	}
}

var errMirrorOver = errors.New("the mirror has ended")

// awaitWork returns nil when there is a request to send.
func (m *mirror) awaitWork() error {
	d := m.driver
	d.mu.Lock()
	defer d.mu.Unlock()
	if wait := time.Until(m.due); wait > 0 {
		defer time.AfterFunc(wait, func() {
			d.mu.Lock()
			defer d.mu.Unlock()
			d.notify()
		}).Stop()
	}
	err := d.await(m.ctx, func() bool {
		o := d.open[m.guest][m.disk]
		copies := !m.stands && (m.unscanned || len(m.dirty) > 0) && !time.Now().Before(m.due) && (o == nil || !d.hangs(o.path))
		return m.over || !d.records[m.guest].Frozen && (len(m.writes) > 0 || copies)
	})
	if err == nil && m.over && len(m.writes) == 0 {
		err = errMirrorOver
	}
	return cmp.Or(m.ctx.Err(), err)
}

// serve sends requests until the connection or the mirror ends, and reports whether one was answered.
func (m *mirror) serve(to *target) (worked bool) {
	d := m.driver
	defer to.Close()
	defer context.AfterFunc(m.ctx, func() { to.conn.Close() })()
	for ; ; worked = true {
		err := m.awaitWork()
		d.mu.Lock()
		if err == nil {
			err = m.step(to)
		}
		equal := m.inSync()
		d.mu.Unlock()
		if errors.Is(err, errMirrorOver) && equal {
			_, _ = to.conn.Write(encode(nbdHeader{Magic: wire.MagicRequest, Command: wire.CmdDisconnect})) // or nobody hears it
		}
		if err != nil {
			return worked
		}
	}
}

// step sends one request. An error means that the connection is lost. The lock is held, except while
// the request is under way.
func (m *mirror) step(to *target) (err error) {
	d := m.driver
	switch {
	case len(m.writes) > 0:
		w := m.writes[0]
		if err = m.send(to, w); errors.Is(err, nbd.ErrServer) {
			m.markDirty(w.extent())
		} else if err != nil {
			return err
		}
		m.writes, m.answered = m.writes[1:], m.answered+1
	case m.over:
	case m.unscanned:
		err = m.scan(to)
	default:
		err = m.copyPiece(to)
	}
	if errors.Is(err, nbd.ErrServer) {
		m.stands, err = true, nil
	}
	m.ready = m.ready || !m.unscanned && len(m.dirty) == 0
	d.notify()
	r := d.records[m.guest]
	if synced := m.state() == virt.MirrorReady; err == nil && !m.over && !d.closed && synced != r.synced(m.disk) {
		r.unmirror(m.disk)
		r.Mirrors = append(r.Mirrors, mirroring{Disk: m.disk, Socket: m.socket, Synced: synced})
		err = d.put(m.guest, r)
	}
	return err
}

func (m *mirror) send(to *target, w piece) error {
	m.driver.mu.Unlock()
	defer m.driver.mu.Lock()
	if isZero(w.Data) {
		return to.WriteZeroes(w.Offset, int64(len(w.Data)))
	}
	_, err := to.WriteAt(w.Data, w.Offset)
	return err
}

// readLocal uses the guest's file. A failure ends the mirror, as on-source-error=report does.
func (m *mirror) readLocal(f func(o *openDisk, size int64) error) error {
	d := m.driver
	o, err := d.guestDisk(m.guest, m.disk)
	if err == nil {
		info, statErr := o.stat(0, 0)
		if err = statErr; err == nil {
			err = f(o, info.Size())
		}
	}
	if r := d.records[m.guest]; err != nil {
		r.unmirror(m.disk)
		err = errors.Join(err, d.put(m.guest, r))
	}
	return err
}

// scan marks the data of both sides as dirty.
func (m *mirror) scan(to *target) error {
	var whole virt.Extent
	var ours []virt.Extent
	err := m.readLocal(func(o *openDisk, size int64) (err error) {
		whole.Length = size
		ours, err = o.data(whole)
		return err
	})
	if err != nil {
		return err
	}
	m.driver.mu.Unlock()
	theirs, err := to.DataWithin(m.ctx, whole)
	if m.driver.mu.Lock(); err == nil {
		m.markDirty(slices.Concat(ours, theirs)...)
		m.unscanned = false
	}
	return err
}

func (m *mirror) copyPiece(to *target) error {
	first, rest := nbd.Split(m.dirty, min(mirrorPiece, m.dirty[0].Length))
	w := piece{Offset: first[0].Offset}
	err := m.readLocal(func(o *openDisk, size int64) error {
		w.Data = make([]byte, max(0, min(first[0].Length, size-w.Offset)))
		return o.read(w.Data, w.Offset)
	})
	if err == nil {
		err = m.send(to, w)
	}
	if err != nil {
		return err
	}
	if m.dirty = rest; m.speed > 0 {
		m.due = time.Now().Add(time.Duration(first[0].Length * int64(time.Second) / m.speed))
	}
	return nil
}

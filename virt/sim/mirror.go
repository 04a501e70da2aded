package sim

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

// mirrorRetry is how long a mirror waits between two attempts to connect.
const mirrorRetry = time.Second

var _ virt.Mirrors = (*Driver)(nil)

// mirror copies one disk of a guest to the other end of a socket. The driver's lock guards all of it.
type mirror struct {
	guest  cluster.InstanceID
	disk   virt.DiskID
	socket string
	quit   chan struct{} // closed when it ends
	wake   chan struct{} // the disk has changed; never blocks, holds one
	acked  notes         // what the other side has for certain; of a volume, nothing
	ready  bool          // it had all once: from then on the guest's writes wait for it
	told   chan struct{} // closed, and replaced, when acked changes
	has    *diskWrite    // the last that the other side has taken; nil: none
	writes int           // counts the calls of GuestWriteAt
}

// Mirror begins to copy disks of a running guest.
func (d *Driver) Mirror(ctx context.Context, id cluster.InstanceID, sockets map[virt.DiskID]string) error {
	for _, disk := range slices.Sorted(maps.Keys(sockets)) {
		if err := d.mirrorDisk(ctx, id, disk, sockets[disk]); err != nil {
			return fmt.Errorf("mirror disk %s of %s: %w", disk, id, err)
		}
	}
	return nil
}

func (d *Driver) mirrorDisk(ctx context.Context, id cluster.InstanceID, disk virt.DiskID, socket string) error {
	under, err := act(ctx, d, OpMirror, func() (bool, error) {
		r, ok := d.records[id]
		if err := onlyUp(OpMirror, id, r, ok); err != nil {
			return false, err
		}
		if r.Storage.own(disk) == nil && r.Storage.volume(disk) < 0 {
			return false, virt.ErrNotFound
		}
		return d.mirrors[id][disk] != nil, nil
	})
	if err != nil || under {
		return err
	}
	conn, err := d.net.Dial(ctx, socket)
	if err != nil {
		return err
	}
	one := mirroring{Disk: disk, Socket: socket}
	_, err = locked(d, OpMirror, func() (struct{}, error) {
		r, ok := d.records[id]
		if err := onlyUp(OpMirror, id, r, ok); err != nil {
			return struct{}{}, err
		}
		if d.mirrors[id][disk] != nil {
			return struct{}{}, errors.New("another mirror was started in the meantime")
		}
		r.Mirrors = append(slices.Clone(r.Mirrors), one)
		if err := d.put(id, r); err != nil {
			return struct{}{}, err
		}
		d.beginMirror(id, one, conn)
		return struct{}{}, nil
	})
	if err != nil {
		conn.Close()
	}
	return err
}

// beginMirror lets a mirror run, on a connection if there is one already. The lock is held, or nobody else has the Driver yet.
func (d *Driver) beginMirror(id cluster.InstanceID, one mirroring, conn net.Conn) {
	m := &mirror{guest: id, disk: one.Disk, socket: one.Socket, quit: make(chan struct{}), wake: make(chan struct{}, 1), told: make(chan struct{})}
	if d.mirrors[id] == nil {
		d.mirrors[id] = map[virt.DiskID]*mirror{}
	}
	d.mirrors[id][one.Disk] = m
	d.loop.Go(func() { d.runMirror(m, conn) })
}

// runMirror sends the disk over one connection after the other, until the mirror or the driver ends.
func (d *Driver) runMirror(m *mirror, conn net.Conn) {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	d.loop.Go(func() {
		defer cancel()
		select {
		case <-m.quit:
		case <-d.done:
		case <-ctx.Done():
		}
	})
	for ctx.Err() == nil {
		if conn != nil {
			d.sendOver(ctx, m, conn)
			conn = nil
			continue
		}
		timer := time.NewTimer(mirrorRetry)
		select {
		case <-timer.C:
			if c, err := d.net.Dial(ctx, m.socket); err == nil {
				conn = c
			}
		case <-ctx.Done():
		}
		timer.Stop()
	}
	if conn != nil {
		conn.Close()
	}
}

// sendOver sends the disk over one connection, and closes that.
func (d *Driver) sendOver(ctx context.Context, m *mirror, conn net.Conn) {
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Now().Add(farewellWithin)) })() // what it waits for ends soon after ctx
	s := newStream(conn)
	d.sendMirror(ctx, m, s)
	d.takeLeave(m, s)
}

// sendMirror sends the disk as it is, again whenever it has changed, until the connection breaks.
func (d *Driver) sendMirror(ctx context.Context, m *mirror, s *stream) {
	replies := make(chan error)
	gone := make(chan struct{})
	defer close(gone)
	d.loop.Go(func() {
		for {
			var reply message
			err := s.in.Decode(&reply)
			if err == nil && reply.Error != "" {
				err = fmt.Errorf("%w a write: %s", errRefused, reply.Error)
			}
			select {
			case replies <- err:
			case <-gone:
				return
			}
			if err != nil && !errors.Is(err, errRefused) {
				return
			}
		}
	})
	for sent := (*diskWrite)(nil); ; {
		w, err := d.toMirror(m)
		if err != nil {
			return
		}
		wake := m.wake
		if sent == nil || !sent.same(&w) {
			if s.out.Encode(w) != nil {
				return
			}
			sent, wake = &w, nil
		}
		select {
		case err := <-replies:
			switch {
			case err == nil:
				d.acknowledge(m, sent)
			case errors.Is(err, errRefused):
				err = d.refused(m)
			}
			if err != nil {
				return
			}
		case <-wake:
		case <-ctx.Done():
			return
		}
	}
}

// acknowledge takes note of what the other side has.
func (d *Driver) acknowledge(m *mirror, w *diskWrite) {
	d.mu.Lock()
	defer d.mu.Unlock()
	r := d.records[m.guest]
	if f := r.Storage.own(m.disk); w.writes == m.writes && (f == nil || f.Notes == w.Notes) {
		m.ready = true
	}
	m.acked, m.has = w.Notes, w
	d.notify()
	close(m.told)
	m.told = make(chan struct{})
}

// refused lets the guest's writes go on without the other side, until that has all again.
func (d *Driver) refused(m *mirror) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	r, ok := d.records[m.guest]
	if !ok {
		return errRefused
	}
	r.Mirrors = slices.Clone(r.Mirrors)
	for i := range r.Mirrors {
		r.Mirrors[i].Synced = r.Mirrors[i].Synced && r.Mirrors[i].Disk != m.disk
	}
	if err := d.put(m.guest, r); err != nil {
		return err
	}
	m.ready = false
	d.notify()
	close(m.told)
	m.told = make(chan struct{})
	return nil
}

// CatchUp reports whether the target has all data of the disks. The simulator resends missing data
// continuously.
func (d *Driver) CatchUp(ctx context.Context, id cluster.InstanceID) (bool, error) {
	return act(ctx, d, OpCatchUp, func() (bool, error) {
		r := d.records[id]
		for disk, m := range d.mirrors[id] {
			if f := r.Storage.own(disk); !m.ready || f != nil && f.Notes != m.acked {
				return false, nil
			}
		}
		r.Mirrors = slices.Clone(r.Mirrors)
		for i := range r.Mirrors {
			r.Mirrors[i].Synced = true
		}
		return len(r.Mirrors) > 0, d.put(id, r)
	})
}

// Mirrored returns the state of each mirrored disk.
func (d *Driver) Mirrored(ctx context.Context, id cluster.InstanceID) (map[virt.DiskID]virt.MirrorState, error) {
	return act(ctx, d, OpMirrored, func() (map[virt.DiskID]virt.MirrorState, error) {
		r, ok := d.records[id]
		if !ok || !r.Defined || !r.up() {
			return nil, fmt.Errorf("get mirror status of %s: %w", id, virt.ErrNotRunning)
		}
		states := map[virt.DiskID]virt.MirrorState{}
		news := false
		r.Mirrors = slices.Clone(r.Mirrors)
		for i := range r.Mirrors {
			one := &r.Mirrors[i]
			if m := d.mirrors[id][one.Disk]; m.ready && !one.Synced {
				one.Synced, news = true, true
			}
			states[one.Disk] = virt.MirrorCopying
			if one.Synced {
				states[one.Disk] = virt.MirrorReady
			}
		}
		if news {
			return states, d.put(id, r)
		}
		return states, nil
	})
}

// EndMirror ends the mirrors, and lets the guest write without the targets.
func (d *Driver) EndMirror(ctx context.Context, id cluster.InstanceID) error {
	return d.do(ctx, OpEndMirror, func() error {
		r := d.records[id]
		return d.endMirror(id, &r)
	})
}

// endMirror ends the mirrors of a guest, and records it. The lock is held.
func (d *Driver) endMirror(id cluster.InstanceID, r *record) error {
	if len(r.Mirrors) == 0 {
		return nil
	}
	r.Mirrors = nil
	return d.put(id, *r)
}

// followMirrors ends the mirrors that a guest's record knows nothing of any more, and has the others look at their disks, which may have changed.
// The lock is held.
func (d *Driver) followMirrors(id cluster.InstanceID, r *record) {
	for disk, m := range d.mirrors[id] {
		if r == nil || !slices.ContainsFunc(r.Mirrors, func(one mirroring) bool { return one.Disk == m.disk && one.Socket == m.socket }) {
			delete(d.mirrors[id], disk)
			close(m.quit)
			continue
		}
		select {
		case m.wake <- struct{}{}:
		default:
		}
	}
	if len(d.mirrors[id]) == 0 {
		delete(d.mirrors, id)
	}
}

// mirrorsAgain goes on with the mirrors that an earlier Driver on the same file had. Until the other side has what is on their disks, the guests'
// writes wait. Nobody else has the Driver yet.
func (d *Driver) mirrorsAgain() {
	for id, r := range d.records {
		for _, one := range r.Mirrors {
			d.beginMirror(id, one, nil)
		}
	}
}

// settledWrite waits until the guest may be told that so many bytes of text are written to the disk that it boots from: at once, or when its mirror
// has them.
func (d *Driver) settledWrite(id cluster.InstanceID, bytes int) error {
	for {
		d.mu.Lock()
		r := d.records[id]
		up := r.up()
		var m *mirror
		if f := r.Storage.bootFile(); f != nil {
			m = d.mirrors[id][f.ID]
		}
		if m == nil || !up || !m.ready && !r.synced(m.disk) || len(m.acked.Text) >= bytes {
			d.mu.Unlock()
			if !up {
				return fmt.Errorf("guest %s: powered off before its write was acknowledged", id)
			}
			return nil
		}
		told := m.told
		d.mu.Unlock()
		select {
		case <-told:
		case <-m.quit:
		case <-d.done:
			return fmt.Errorf("guest %s: no mirror target is available to acknowledge its write", id)
		}
	}
}

// mirrorWrite passes a guest's write to the disk's mirror. The result reports whether the guest may
// be told. The lock is held for both.
func (d *Driver) mirrorWrite(id cluster.InstanceID, disk virt.DiskID) (answered func() bool) {
	m, r := d.mirrors[id][disk], d.records[id]
	if m == nil {
		return func() bool { return true }
	}
	m.writes++
	mine := m.writes
	d.followMirrors(id, &r)
	return func() bool {
		r := d.records[id]
		return d.mirrors[id][disk] != m || !m.ready && !r.synced(disk) || m.has != nil && m.has.writes >= mine
	}
}

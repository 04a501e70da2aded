package sim

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"path/filepath"
	"slices"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

// daemonSocket is the name of the daemon's socket in Config.Sockets.
const daemonSocket = "virtd"

// Sockets names the host's own sockets; none without Config.Sockets.
func (d *Driver) Sockets() virt.Sockets {
	if d.cfg.Sockets == "" {
		return virt.Sockets{}
	}
	return virt.Sockets{Libvirt: filepath.Join(d.cfg.Sockets, daemonSocket), Dir: d.cfg.Sockets}
}

// Receive makes the disks of a guest that is about to arrive.
func (d *Driver) Receive(ctx context.Context, g virt.Guest) (virt.Landing, error) {
	return act(ctx, d, OpReceive, func() (virt.Landing, error) {
		id := g.Stamp.Instance
		r := d.records[id]
		err := checkGuest(g)
		switch {
		case err != nil:
		case d.cfg.Sockets == "":
			err = fmt.Errorf("this host has no migration sockets: %w", virt.ErrUnsupported)
		case r.Defined:
			err = errors.New("the instance already has a domain on this host")
		}
		if err == nil {
			r.Storage, err = r.Storage.built(g)
		}
		if err != nil {
			return virt.Landing{}, fmt.Errorf("receive %s: %w", id, err)
		}
		r.Format, r.Arriving, r.Machine.Dedicated = recordFormat, &g.Stamp, dedicated(g.Claim)
		l := d.landing(g, r.Storage)
		r.Storage.Volumes = nil
		return l, d.put(id, r)
	})
}

// landing names the places of a guest's parts on this host.
func (d *Driver) landing(g virt.Guest, s storage) virt.Landing {
	dir := filepath.Join(d.cfg.Sockets, "instances", filepath.Base(string(g.Stamp.Instance)))
	l := virt.Landing{Stamp: g.Stamp, Disks: map[virt.DiskID]string{},
		Interfaces: map[string]string{}, Console: filepath.Join(dir, "console.log")}
	if len(g.ConfigDrive) > 0 {
		l.Config = filepath.Join(dir, "config.iso")
	}
	for _, f := range s.Files {
		if f.Epoch == s.Epoch {
			l.Disks[f.ID] = filepath.Join(dir, fmt.Sprintf("disks-%d", f.Epoch), string(f.ID))
		}
	}
	for _, v := range s.Volumes {
		l.Disks[v.ID] = v.Path
	}
	for _, n := range g.NICs {
		l.Interfaces[n.MAC] = n.Tap
	}
	return l
}

// listen opens the daemon's socket, if there is to be one.
func (d *Driver) listen() error {
	if d.cfg.Sockets == "" {
		return nil
	}
	l, err := d.net.Listen(filepath.Join(d.cfg.Sockets, daemonSocket))
	if err != nil {
		return err
	}
	d.hold(l)
	d.loop.Go(func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return // it was closed
			}
			d.loop.Go(func() { d.serveDaemon(c) })
		}
	})
	return nil
}

// hold lets Close close c, or closes it at once if it is too late.
func (d *Driver) hold(c io.Closer) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.closed {
		c.Close()
		return
	}
	d.held[c] = struct{}{}
}

// release closes what hold was given.
func (d *Driver) release(c io.Closer) {
	d.mu.Lock()
	delete(d.held, c)
	d.mu.Unlock()
	c.Close()
}

// serveDaemon answers one connection of a source.
func (d *Driver) serveDaemon(c net.Conn) {
	d.hold(c)
	defer d.release(c)
	s := newStream(c)
	for {
		var m message
		if s.in.Decode(&m) != nil {
			return
		}
		var reply message
		var err error
		switch m.Call {
		case callBegin:
			err = d.arrive(s, m)
			if errors.Is(err, errSilent) {
				return
			}
		default:
			err = fmt.Errorf("unknown call %q", m.Call)
		}
		if err != nil {
			reply.Error = err.Error()
		}
		if s.out.Encode(reply) != nil {
			return
		}
	}
}

// errSilent says that the source is not to be answered any more.
var errSilent = errors.New("no response")

// restPatience is how long the last of a guest may be on its way when its source has sent it.
const restPatience = 5 * time.Second

// migrationData is what the destination received over the memory and disk connections.
type migrationData struct {
	boot   *boot
	paused bool
	disks  map[virt.DiskID]diskWrite
}

// writeTo stores what was received of the guest's own disks.
func (m migrationData) writeTo(s *storage) {
	for id, w := range m.disks {
		if f := s.own(id); f != nil {
			f.Notes, f.Bytes = w.Notes, max(f.Bytes, w.Bytes)
			f.replace(w.Pieces)
		}
	}
}

// arrive takes a guest in. What it returns is the answer to the begin; if that is errSilent, all was answered, and the
// connection is at its end.
func (d *Driver) arrive(s *stream, m message) error {
	if err := d.expected(m); err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	came, ready, disks := make(chan unloaded, 1), make(chan error, 1), make(chan map[virt.DiskID]diskWrite, 1)
	d.loop.Go(func() {
		load, err := d.unload(ctx, m, ready, disks)
		came <- unloaded{load, err}
	})
	if err := <-ready; err != nil {
		return err
	}
	if s.out.Encode(message{}) != nil {
		return errSilent
	}
	var next message
	err := s.in.Decode(&next) // the finish, or the end of a source that gave up
	if err == nil && next.Call == callDisks {
		if err := d.storeDisks(m, next.Disks, disks); err != nil {
			return err
		}
		next = message{}
		if err = s.out.Encode(message{}); err == nil {
			err = s.in.Decode(&next)
		}
	}
	if err != nil || next.Call != callFinish {
		cancel()
		<-came
		return errSilent
	}
	lose := false
	if next.Half != nil {
		lose, err = d.arriveHalf(ctx, m, next, came)
	} else {
		// The source has sent everything, and a stream that was not even opened by now was lost on its way.
		lost := time.AfterFunc(restPatience, cancel)
		got := <-came
		lost.Stop()
		if err = got.err; err == nil {
			lose, err = d.arriveWhole(ctx, s, m, next, got.load)
		}
	}
	var reply message
	if err != nil {
		reply.Error = err.Error()
	}
	if err != nil || !lose {
		_ = s.out.Encode(reply) // a source that does not hear it lets the guest go on
	}
	return errSilent
}

// arriveWhole takes a guest in when all of it has come.
func (d *Driver) arriveWhole(ctx context.Context, s *stream, m, finish message, load migrationData) (lose bool, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	d.loop.Go(func() { // a source that gives up gives up the landing
		_ = s.in.Decode(&message{})
		cancel()
	})
	if lose, err = d.injectFault(ctx, OpLand); err == nil {
		err = unpackVolumes(load, m.Landing)
	}
	if err == nil {
		err = d.land(finish, m.Landing, m.ID, load)
	}
	return lose, err
}

// expected refuses a guest that Receive did not prepare for.
func (d *Driver) expected(m message) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	r, ok := d.records[m.ID]
	switch {
	case d.down:
		return errors.New("the simulated hypervisor is down")
	case m.Record == nil || m.Record.checkFormat() != nil:
		return errors.New("there is no record of the guest")
	case !ok || r.Defined || r.Arriving == nil || *r.Arriving != m.Landing.Stamp:
		return fmt.Errorf("the destination was not prepared for this version of %s", m.ID)
	}
	return nil
}

// unload listens for memory and disks, says so on ready, and reads both to their ends. The disks are on copied as soon as they are there.
func (d *Driver) unload(ctx context.Context, m message, ready chan<- error, copied chan<- map[virt.DiskID]diskWrite) (migrationData, error) {
	load := migrationData{disks: map[virt.DiskID]diskWrite{}}
	memory, err := d.listenOnce(ctx, m.Memory)
	if err != nil {
		ready <- err
		return load, err
	}
	nbd, err := d.listenOnce(ctx, m.NBD)
	ready <- err
	if err != nil {
		return load, err
	}
	disks := make(chan error, 1)
	d.loop.Go(func() {
		err := nbd(func(s *stream) error {
			return drain(s, func(w diskWrite) { load.disks[w.ID] = w })
		})
		if err == nil {
			copied <- load.disks
		}
		disks <- err
	})
	err = memory(func(s *stream) error {
		return drain(s, func(p memoryPage) {
			if p.Boot != nil {
				load.boot, load.paused = p.Boot, p.Paused
			}
		})
	})
	return load, errors.Join(err, <-disks)
}

// listenOnce takes a name in the directory of sockets. What it returns waits for the one connection and serves it.
func (d *Driver) listenOnce(ctx context.Context, name string) (func(func(*stream) error) error, error) {
	if name == "" || name != filepath.Base(name) || name == "." || name == ".." || name == daemonSocket {
		return nil, fmt.Errorf("%q is not a valid socket name", name)
	}
	l, err := d.net.Listen(filepath.Join(d.cfg.Sockets, name))
	if err != nil {
		return nil, err
	}
	d.hold(l)
	stop := context.AfterFunc(ctx, func() { l.Close() })
	return func(serve func(*stream) error) error {
		defer stop()
		c, err := l.Accept()
		d.release(l)
		if err != nil {
			return err
		}
		d.hold(c)
		defer d.release(c)
		defer context.AfterFunc(ctx, func() { c.Close() })()
		return serve(newStream(c))
	}, nil
}

// land defines the guest, as the source's finish describes it, and lets it go on, unless it is to stand still.
func (d *Driver) land(finish message, l virt.Landing, id cluster.InstanceID, load migrationData) error {
	_, err := locked(d, OpLand, func() (struct{}, error) {
		r := d.records[id]
		from := finish.Record
		switch {
		case r.Arriving == nil || *r.Arriving != l.Stamp:
			return struct{}{}, errors.New("the destination no longer expects the guest")
		case from == nil || from.checkFormat() != nil || load.boot == nil || slices.ContainsFunc(finish.Disks, func(id virt.DiskID) bool { return !load.disks[id].Last }):
			return struct{}{}, errors.New("the guest was not received completely")
		}
		now := d.cfg.Now()
		here := r.Machine.Dedicated
		r.Arriving, r.Defined, r.Stamp, r.Domain, r.Machine = nil, true, l.Stamp, from.Domain, from.Machine
		r.Machine.Dedicated = here
		r.NICs, r.Platform = slices.Clone(from.NICs), from.Platform
		for i := range r.NICs {
			r.NICs[i].Tap = l.Interfaces[r.NICs[i].MAC]
		}
		r.Storage.Volumes = slices.Clone(from.Storage.Volumes)
		for i := range r.Storage.Volumes {
			r.Storage.Volumes[i].Path = l.Disks[r.Storage.Volumes[i].ID]
		}
		if err := d.readFiles(id, &r.Storage, r.Storage.Epoch); err != nil { // A mirror may have written them.
			return struct{}{}, err
		}
		load.writeTo(&r.Storage)
		b := *load.boot
		b.Here, b.Since, b.Off = b.Ran, time.Time{}, time.Time{}
		r.Boots, r.Saved = []boot{b}, false
		r.Due, r.DueLeft, r.DuePower, r.DueReason = time.Time{}, from.DueLeft, from.DuePower, from.DueReason
		r.Power, r.Reason = virt.PowerPaused, "migrated"
		r.say(now, "sim: arrived by live migration, boot %d", b.Count)
		r.Torn, r.Half = false, finish.Half != nil
		if !load.paused && (!l.Holds || r.Half) {
			r.Power = virt.PowerRunning
			r.goOn(now)
		}
		return struct{}{}, d.put(id, r)
	})
	return err
}

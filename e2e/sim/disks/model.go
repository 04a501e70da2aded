package disks

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/kilonova/kilonova/cluster"
)

// A disk is what users were promised about one volume or root disk, wherever its files are.
type disk struct {
	name    string   // as scripts call it: that of the volume, or SERVER/root
	ids     []string // of the server or volumes that it has been, which its files have in their paths
	flushed *record  // the newest record that a guest has flushed; nil: nothing is promised

	expectation // of a restored or cloned disk, until a guest first flushes it

	givenUp   int  // how many commands may have deleted or replaced it at a user's request
	contested bool // several such commands overlap, so any of them may be the last
	destroyed bool // faults have destroyed every whole copy
	disputed  bool // users were told that its copies differ, so the intact one must stay
	discarded bool // a user has discarded one of its copies by name
	replaced  int  // counts the commands that have replaced its content
	reads     int

	disputedAt time.Time
	thirdFlip  *thirdFlip

	claim     *claim // what the status has promised before the loss of a host, until a guest has read that
	claimedAt time.Time

	history []datedPromise // each change of what a guest must find

	turn       sync.Mutex // of the guests of a multi-attach volume; it guards lastWriter
	lastWriter cluster.InstanceID
}

// datedPromise is what a disk had to hold from some moment on.
type datedPromise struct {
	at time.Time
	promise
}

// model holds the promises. It knows nothing of replicas, epochs or guards.
type model struct {
	mu      sync.Mutex
	disks   map[string]*disk  // by the ID of a volume, or of the server that boots from it
	records []*record         // by serial number; the first is nil
	origins map[string]origin // by the name of a volume, SERVER/root or SERVER/DEVICE
	flushes int
	counts  map[string]int // see count
	excused map[excusedDisk]bool
}

// An origin is what a disk that is being copied must have.
type origin struct {
	least *record
	since time.Time // when the copy was requested
}

func newModel() *model {
	return &model{
		disks: map[string]*disk{}, records: []*record{nil}, origins: map[string]origin{},
		counts: map[string]int{}, excused: map[excusedDisk]bool{},
	}
}

// all returns each disk once, in a fixed order. The lock is held.
func (m *model) all() []*disk {
	all := slices.Collect(maps.Values(m.disks))
	slices.SortFunc(all, compareDisks)
	return slices.Compact(all)
}

func compareDisks(a, b *disk) int {
	return slices.Compare([]string{a.name, a.ids[0]}, []string{b.name, b.ids[0]})
}

// disk returns the disk with an ID, and creates it if it is new. The lock is held.
func (m *model) disk(id, name string) *disk {
	if m.disks[id] == nil {
		m.disks[id] = &disk{name: name, ids: []string{id}, expectation: expectation{least: m.origins[name].least}}
		m.disks[id].remember()
		delete(m.origins, name)
	}
	return m.disks[id]
}

// known returns the disk with an ID, or nil.
func (m *model) known(id string) *disk {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.disks[id]
}

func (m *model) root(in *cluster.Instance) *disk {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.disk(string(in.ID), in.Spec.Name+"/root")
}

// volume returns a volume's disk. A boot volume is its server's root disk, which may have moved into it.
func (m *model) volume(view *cluster.View, v *cluster.Volume) *disk {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, a := range v.Attachments {
		if in, ok := view.Instance(a.Instance); ok && a.Boot && m.disks[string(v.ID)] == nil {
			root := m.disk(string(in.ID), in.Spec.Name+"/root")
			root.ids, m.disks[string(v.ID)] = append(root.ids, string(v.ID)), root
		}
	}
	d := m.disk(string(v.ID), volumeName(v))
	for _, a := range v.Attachments {
		if in, ok := view.Instance(a.Instance); ok && d.reads == 0 && v.Times.Created <= in.Times.Created {
			m.inherit(d, in.Spec.Name+a.Device, v.Times.Created.Std())
		}
	}
	return d
}

// inherit gives a volume that was created with a copy of a server the promise for its device. The lock is held.
func (m *model) inherit(d *disk, device string, created time.Time) {
	if o, ok := m.origins[device]; ok && !created.Before(o.since.Truncate(time.Second)) {
		d.least = o.least
		d.remember()
		delete(m.origins, device)
		m.counts[countCopiedVolumes]++
	}
}

// disksOf returns the root disk and the volumes of a server.
func (m *model) disksOf(view *cluster.View, in *cluster.Instance) []*disk {
	all := []*disk{m.root(in)}
	for v := range view.VolumesOf(in.ID) {
		if d := m.volume(view, v); !slices.Contains(all, d) {
			all = append(all, d)
		}
	}
	return all
}

// find returns the record with a serial number, or nil.
func (m *model) find(serial uint64) *record {
	m.mu.Lock()
	defer m.mu.Unlock()
	if serial >= uint64(len(m.records)) {
		return nil
	}
	return m.records[serial]
}

// newRecord returns the next write to a disk. It fills the empty slots first.
func (m *model) newRecord(d *disk, has content, random uint64) *record {
	m.mu.Lock()
	defer m.mu.Unlock()
	r := &record{serial: uint64(len(m.records)), parent: has.newest(), disk: d, slot: slices.Index(has[:], nil), after: has}
	if r.slot < 0 || r.slot >= coldSlots {
		r.slot = coldSlots + int(random%(slots-coldSlots))
	}
	r.after[r.slot] = r
	m.records = append(m.records, r)
	return r
}

// promise is what a disk had to hold at some moment.
type promise struct {
	flushed  *record
	replaced int
}

// promised returns what a guest that begins to read now must find.
func (m *model) promised(d *disk) promise {
	m.mu.Lock()
	defer m.mu.Unlock()
	return d.promise()
}

// promise is model.promised with the lock held.
func (d *disk) promise() promise {
	if d.givenUp > 0 {
		return promise{nil, d.replaced}
	}
	return promise{cmp.Or(d.flushed, d.least), d.replaced}
}

// remember adds the present promise to the history. The lock is held.
func (d *disk) remember() {
	d.history = append(d.history, datedPromise{time.Now(), d.promise()})
}

// promisedDuring returns what a copy must have that was made at some moment between two others.
func (m *model) promisedDuring(d *disk, from, to time.Time) (least promise) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, p := range d.history {
		switch {
		case p.at.Before(from):
			least = p.promise
		case !p.at.After(to) && !p.flushed.follows(least.flushed):
			return promise{}
		}
	}
	return least
}

// holds reports whether no user has given the disk up since the promise.
func (m *model) holds(d *disk, p promise) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return d.givenUp == 0 && d.replaced == p.replaced
}

// judge checks what a guest has read, which it began under the promise p.
func (m *model) judge(d *disk, p promise, read content) *violation {
	m.mu.Lock()
	defer m.mu.Unlock()
	d.reads++
	switch {
	case !read.whole():
		return &violation{checkMixed, fmt.Sprintf("%s holds the records %v, but after the newest of them it held %v",
			d.name, serials(read), serials(read.newest().after))}
	case d.givenUp > 0 || d.replaced != p.replaced:
		return nil
	case !read.newest().follows(p.flushed):
		return &violation{checkOlder, fmt.Sprintf("%s ends with record %d, and lacks the flushed record %d",
			d.name, read.newest().number(), p.flushed.serial)}
	}
	return d.expectation.judge(d.name, read.newest())
}

// flush notes that a guest was told that a record is durable.
func (m *model) flush(d *disk, p promise, r *record) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if r != nil && d.replaced == p.replaced {
		d.flushed, d.destroyed, d.expectation = r, false, expectation{former: d.former}
		if r.flushedAt.IsZero() {
			r.flushedAt = time.Now()
		}
		d.remember()
		m.flushes++
	}
}

func (m *model) update(change func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	change()
}

func serials(c content) (all [slots]uint64) {
	for i, r := range c {
		all[i] = r.number()
	}
	return all
}

func volumeName(v *cluster.Volume) string {
	if v.Name == "" {
		return string(v.ID)
	}
	return v.Name
}

// giveUp adds to the number of commands that may delete or replace the disks.
func (m *model) giveUp(disks []*disk, commands int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, d := range disks {
		d.givenUp += commands
		d.contested = d.givenUp > 1 || d.contested && d.givenUp > 0
		d.remember()
	}
}

// replace ends a command that has given the disks other content.
func (m *model) replace(disks []*disk, expected map[*disk]expectation) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, d := range disks {
		d.flushed, d.expectation, d.disputed = nil, expected[d], false
		d.replaced++
		if d.givenUp--; d.contested {
			d.expectation = expectation{}
			m.excuse(d, excuseContested)
		} else if d.least == nil && d.oneOf == nil && d.before == 0 {
			m.excuse(d, excuseUnknown)
		}
		d.contested = d.givenUp > 0
		d.remember()
	}
}

func (m *model) isDestroyed(d *disk) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return d.destroyed
}

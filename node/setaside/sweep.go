package setaside

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/reclaim"
	"github.com/kilonova/kilonova/node/failpoint"
	"github.com/kilonova/kilonova/node/loop"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/disk"
)

// retryProofEvery is the pause after a proof has failed.
const retryProofEvery = 3 * time.Second

// headroom is the free space below which files that are set aside are deleted early. Guests on NVMe take
// several seconds to write that much, which leaves time for a proof and a commit.
func headroom(capacity int64) int64 { return min(capacity/10, 64<<30) }

// directory is the state of the files that are set aside in one pool.
type directory struct {
	root        string
	sweeping    atomic.Bool
	device      atomic.Uint64
	reclaimable atomic.Int64 // bytes

	proved map[name]bool        // The first proof for these has succeeded. Only sweep uses it.
	frees  map[name]measurement // Only sweep uses it.
}

func (s *Store) directory(root string) *directory {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.dirs[root] == nil {
		s.dirs[root] = &directory{root: root}
	}
	return s.dirs[root]
}

// directories returns those of the local pools that are usable.
func (s *Store) directories(view *cluster.View) []*directory {
	all := []*directory{s.directory(s.Dir)}
	for p := range view.StoragePools() {
		if d, ok := p.DirectoryOn(s.Node); !ok || d.Node == "" {
			continue
		}
		if root, err := s.root(p.Backend()); err == nil {
			all = append(all, s.directory(root))
		}
	}
	return all
}

// entry is a file that is set aside.
type entry struct {
	name
	record *cluster.SetAsideCopy // nil: the file is no consistent copy, or its record has been dropped
	bytes  int64                 // the most that its deletion would free
}

// entries lists a directory, beginning with the files that are worth the least.
func (s *Store) entries(d *directory, view *cluster.View) (all []entry, err error) {
	names, err := list(d.root)
	if len(names) == 0 {
		return nil, err
	}
	recorded := recordsOn(view, s.Node)
	for _, n := range names {
		var st unix.Stat_t
		if unix.Lstat(n.in(d.root), &st) != nil {
			continue
		}
		e := entry{name: n, record: recorded.of(n)}
		if d.device.Store(st.Dev); st.Nlink == 1 {
			e.bytes = st.Blocks * 512
		}
		all = append(all, e)
	}
	order := func(e entry) uint64 { return cmp.Or(e.record, &cluster.SetAsideCopy{}).ID }
	slices.SortFunc(all, func(a, b entry) int { return cmp.Compare(order(a), order(b)) })
	return all, err
}

// sweep deletes the files of a directory that are due, and has the copy that stays checked for new ones.
func (s *Store) sweep(ctx context.Context, d *directory) {
	s.freeSpace(ctx, d, s.headroom)
	view, _ := s.Cluster.Latest()
	all, err := s.entries(d, view)
	proved, frees, reclaimable, asked := map[name]bool{}, map[name]measurement{}, int64(0), false
	for _, e := range all {
		tried, failing := s.failing(e.id)
		due := isDue(view, e.name, e.record)
		switch proved[e.name] = d.proved[e.name] && !failing; {
		case failing && time.Since(tried) < retryProofEvery && survivorOf(view, e.name).exists:
			continue
		case s.isHeld(view, e, retryProofEvery) && !failing:
			continue
		case due:
			asked, err = true, errors.Join(err, s.deleteProved(ctx, d, e.name, false))
		case !proved[e.name]:
			asked, proved[e.name] = true, s.prove(ctx, e.name, true) == nil
		}
		if !due && proved[e.name] && !view.Recovers(e.record) && !s.isHeld(view, e, forgetAfter) {
			frees[e.name] = d.frees[e.name].renewed(e.in(d.root))
			reclaimable += min(e.bytes, frees[e.name].bytes)
		}
		if asked { // A proof can take long.
			s.freeSpace(ctx, d, s.headroom)
			asked = false
		}
	}
	d.proved, d.frees = proved, frees
	d.reclaimable.Store(reclaimable)
	if err != nil && ctx.Err() == nil {
		s.Log.Warn("failed to delete a copy that is set aside, will retry", "err", err)
	}
}

// measurement is what the deletion of a file is known to free.
type measurement struct {
	bytes int64
	until time.Time
}

// renewed measures a file again, which may take a hundredth of the time. A fragmented file takes long.
func (m measurement) renewed(path string) measurement {
	began := time.Now()
	if began.Before(m.until) {
		return m
	}
	bytes, _ := disk.UnsharedBytes(path)
	return measurement{bytes, began.Add(100 * time.Since(began))}
}

// isHeld reports whether the proof for any disk of a file's copy has failed within a time.
func (s *Store) isHeld(view *cluster.View, e entry, within time.Duration) bool {
	return e.record != nil && ownerExists(view, e.id) && slices.ContainsFunc(e.record.Owners(), func(id string) bool {
		tried, failing := s.failing(id)
		return failing && time.Since(tried) < within
	})
}

// isDue reports whether a file is to be deleted as soon as there is a proof.
func isDue(view *cluster.View, n name, c *cluster.SetAsideCopy) bool {
	if c == nil || !ownerExists(view, n.id) {
		return true
	}
	return time.Since(c.Released.Std()) >= cluster.SetAsideFor && !view.Recovers(c)
}

// ownerExists reports whether a server or a volume has not been deleted.
func ownerExists(view *cluster.View, id string) bool {
	in, isServer := view.Instance(cluster.InstanceID(id))
	v, isVolume := view.Volume(cluster.VolumeID(id))
	return isServer && in.Wanted != cluster.WantDeleted || isVolume && !v.File.Remove
}

// deleteProved deletes a file after a new proof. With early, it need not be due. A failed proof is no
// error, because it has its alert.
func (s *Store) deleteProved(ctx context.Context, d *directory, n name, early bool) error {
	if s.prove(ctx, n, !early) != nil {
		return nil
	}
	if err := failpoint.Hit(failpoint.Within(ctx, n.id), pointProved); err != nil {
		return err
	}
	view, _ := s.Cluster.Latest() // The proof has brought it up to date.
	c := recordsOn(view, s.Node).of(n)
	switch {
	case !ownerExists(view, n.id):
		c = nil // The rest of the copy may still be of use.
	case !early && !isDue(view, n, c), c != nil && view.Recovers(c):
		return nil
	}
	return s.delete(ctx, d.root, n, c)
}

// delete removes a file that has its proof. The record goes first, so that nobody chooses it meanwhile.
// The other disks of the copy cannot be recovered without the record, so they need their proofs, too.
func (s *Store) delete(ctx context.Context, root string, n name, c *cluster.SetAsideCopy) error {
	if c != nil {
		for _, id := range slices.DeleteFunc(c.Owners(), func(id string) bool { return id == n.id }) {
			if err := s.prove(ctx, name{id: id}, false); err != nil {
				return err
			}
		}
		if err := s.dropRecord(ctx, c); err != nil {
			return err
		}
	}
	if err := os.Remove(n.in(root)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	s.Log.Info("deleted a copy that was set aside", "file", n.String())
	return nil
}

func (s *Store) dropRecord(ctx context.Context, c *cluster.SetAsideCopy) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	if err := loop.Propose(ctx, s.Cluster, &cluster.DropSetAsideCopy{Node: s.Node, ID: c.ID}); !loop.Superseded(err) {
		return err
	}
	return nil
}

// freeSpace deletes files early, the oldest first, while the file system has less available than wanted.
func (s *Store) freeSpace(ctx context.Context, d *directory, wanted func(capacity int64) int64) {
	if names, _ := list(d.root); len(names) == 0 {
		return
	}
	missing := reclaim.Missing(d.root, wanted)
	if missing == 0 {
		return
	}
	view, _ := s.Cluster.Latest()
	all, _ := s.entries(d, view) // sweep logs the error.
	for _, e := range all {
		if _, failing := s.failing(e.id); failing || e.bytes == 0 || s.isHeld(view, e, forgetAfter) {
			continue
		}
		frees, known := disk.UnsharedBytes(e.in(d.root))
		if !known {
			frees = e.bytes
		}
		if err := s.deleteProved(ctx, d, e.name, true); err != nil && ctx.Err() == nil {
			s.Log.Warn("failed to delete a copy that is set aside although space is short, will retry", "err", err)
		}
		if _, err := os.Lstat(e.in(d.root)); errors.Is(err, fs.ErrNotExist) {
			missing -= frees
		}
		if reclaim.Missing(d.root, wanted) == 0 || missing <= 0 {
			reclaim.AwaitDeletions(ctx, d.root, wanted) // Otherwise the next check would delete more.
			return
		}
	}
}

func (s *Store) directoriesOn(device uint64) []*directory {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.DeleteFunc(slices.Collect(maps.Values(s.dirs)), func(d *directory) bool { return d.device.Load() != device })
}

// Reclaimable implements reclaim.Holder.
func (s *Store) Reclaimable(device uint64) (bytes int64) {
	for _, d := range s.directoriesOn(device) {
		bytes += d.reclaimable.Load()
	}
	return bytes
}

// Reclaim implements reclaim.Holder.
func (s *Store) Reclaim(device uint64, available int64) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	for _, d := range s.directoriesOn(device) {
		s.freeSpace(ctx, d, func(int64) int64 { return available })
	}
}

// dropEmptyRecords forgets the copies of this node from which nothing can be recovered.
func (s *Store) dropEmptyRecords(ctx context.Context, view *cluster.View) {
	var empty []*cluster.SetAsideCopy
	err := bounded(ctx, func(context.Context) error {
		empty = s.emptyRecords(view)
		return nil
	})
	if err != nil {
		return
	}
	for _, c := range empty {
		if err := s.dropRecord(ctx, c); err != nil && ctx.Err() == nil {
			s.Log.Warn("failed to forget a copy that has no files, will retry", "copy", c.ID, "err", err)
			return
		}
	}
}

func (s *Store) emptyRecords(view *cluster.View) (empty []*cluster.SetAsideCopy) {
	all := slices.Collect(view.SetAsideOn(s.Node))
	if len(all) == 0 {
		return nil
	}
	dirs, recorded, needed := s.directories(view), recordsOn(view, s.Node), map[*cluster.SetAsideCopy]bool{}
	for _, c := range all { // This comes first, because a file moves from its place into the listings below.
		needed[c] = s.isComing(view, c, dirs)
	}
	for _, d := range dirs {
		names, err := list(d.root)
		if err != nil {
			return nil
		}
		for _, n := range names {
			needed[recorded.of(n)] = true
		}
	}
	return slices.DeleteFunc(all, func(c *cluster.SetAsideCopy) bool {
		owned := c.Copy.Number != 0 && ownerExists(view, string(c.Server)) ||
			slices.ContainsFunc(c.Copy.Volumes, func(v cluster.ReplicaVolume) bool { return ownerExists(view, string(v.ID)) })
		return view.Recovers(c) || owned && needed[c]
	})
}

// isComing reports whether files of a copy may still be in their places, or in a pool that is out of reach.
func (s *Store) isComing(view *cluster.View, c *cluster.SetAsideCopy, dirs []*directory) bool {
	if _, pending := view.Tombstone(s.Node, c.Server); pending {
		return true
	}
	if in, ok := view.Instance(c.Server); ok && !c.Saved && time.Since(c.Released.Std()) < cluster.SetAsideFor {
		if r := in.ReplicaOn(s.Node); r != nil && r.Epoch == c.Copy.Epoch {
			return true
		}
	}
	for m := range view.DiskMovesOn(s.Node) {
		if m.Instance == c.Server && m.Disk == c.Disk {
			return true
		}
	}
	for f := range view.OrphanedFiles(s.Node) {
		if v, ok := c.Copy.Volume(f.Volume); ok && v.Place == f.Place {
			return true
		}
	}
	self, _ := view.Node(s.Node)
	for _, v := range c.Copy.Volumes {
		if _, err := s.Find(c, virt.DiskID(v.ID)); err != nil && !errors.Is(err, fs.ErrNotExist) && self != nil && view.HasPool(self, v.Backend()) {
			return true
		}
	}
	return c.Copy.Number != 0 && slices.ContainsFunc(dirs, func(d *directory) bool {
		_, err := os.Lstat(filepath.Join(KeptDir(d.root, c.Server), decimal(c.Copy.Number)))
		return !errors.Is(err, fs.ErrNotExist)
	})
}

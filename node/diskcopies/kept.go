package diskcopies

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/abandon"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/node/setaside"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/disk"
)

// maxCatchUpCopy is the most data of one disk that is copied before a catch-up where the file system has
// no reflinks. A catch-up takes seconds, and the server has no current replica while it waits.
const maxCatchUpCopy = 256 << 20

// copyWait is how long a peer's request waits for a copy before it is told to ask again.
const copyWait = 3 * time.Second

func keptFile(root string, id cluster.InstanceID, number uint64, disk virt.DiskID) string {
	return filepath.Join(setaside.KeptDir(root, id), strconv.FormatUint(number, 10), filepath.Base(string(disk)))
}

// root returns the directory that has a pool's kept copies. The zero ReplicaVolume, which stands for an
// instance's own disks, is in the default pool.
func (g *Guard) root(pool cluster.VolumeBackend) (string, error) {
	if pool.Default() {
		return g.Dir, nil
	}
	return g.DirectoryOf(pool)
}

// lock returns the mutex that is held while a saved file below root gets or loses its name.
func (g *Guard) lock(root string) *sync.Mutex {
	mu, _ := g.files.LoadOrStore(root, new(sync.Mutex))
	return mu.(*sync.Mutex)
}

// save gives a disk of a kept copy its name in setaside.KeptDir, unless it has one. The error wraps
// fs.ErrNotExist if the copy has no such disk.
func (g *Guard) save(view *cluster.View, id cluster.InstanceID, c cluster.KeptCopy, which virt.DiskID) (path string, err error) {
	at, ok := c.Volume(cluster.VolumeID(which))
	root, err := g.root(at.Backend())
	if err != nil {
		return "", err
	}
	g.lock(root).Lock()
	defer g.lock(root).Unlock()
	if path = keptFile(root, id, c.Number, which); !missing(path) {
		return path, nil
	}
	if err := makeDir(filepath.Dir(path)); err != nil {
		return "", err
	}
	for aside := range view.SetAsideOf(string(id)) { // An operator has chosen a copy that was set aside.
		if aside.Copy.Number != c.Number || g.SetAside == nil {
			continue
		}
		if from, err := g.SetAside.Find(aside, which); err == nil {
			return path, disk.Link(from, path)
		} else if aside.Saved || !errors.Is(err, fs.ErrNotExist) {
			return "", err
		}
	}
	v, isVolume := view.Volume(cluster.VolumeID(which))
	if !isVolume {
		return path, g.Driver.SaveDisk(id, c.Epoch, which, path)
	}
	if !ok {
		return "", fs.ErrNotExist
	}
	from, err := g.outdatedPath(v, at)
	if err != nil {
		return "", err
	}
	return path, disk.LinkOrCopy(from, path)
}

// outdatedPath returns the file of a volume in a kept copy. If the volume has been reimaged since, that
// file still has the name of an earlier edition.
func (g *Guard) outdatedPath(v *cluster.Volume, at cluster.ReplicaVolume) (string, error) {
	path, err := g.Volumes.CopyPath(v, at)
	if err != nil || v.File.Edition == 0 || !missing(path) {
		return path, err
	}
	entries, err := os.ReadDir(filepath.Dir(path))
	for _, e := range entries {
		edition, _ := strconv.ParseUint(strings.TrimPrefix(filepath.Ext(e.Name()), "."), 10, 64) // The first has no number.
		file, err := g.Volumes.CopyPath(v.AtEdition(edition), at)
		if err != nil || edition < v.File.Edition && filepath.Base(file) == e.Name() {
			return file, err
		}
	}
	return path, err
}

// saveBeforeRemoval is save for a file that is about to be deleted. A failover waits for the removal,
// so a damaged disk that nobody has asked for must not hold that up.
func (g *Guard) saveBeforeRemoval(view *cluster.View, id cluster.InstanceID, c cluster.KeptCopy, which virt.DiskID) error {
	_, err := g.save(view, id, c, which)
	if err == nil || errors.Is(err, fs.ErrNotExist) || c.Damaged && !c.Pinned {
		return nil
	}
	return cluster.Errorf(cluster.Unavailable, "keep disk %s of copy %d: %v", which, c.Number, err)
}

// BeforeRemove implements reconcile.Disks.
func (g *Guard) BeforeRemove(id cluster.InstanceID, through uint64) (err error) {
	view, _ := g.Cluster.Latest()
	in, ok := view.Instance(id)
	if !ok || in.Node != g.Node || in.Wanted == cluster.WantDeleted {
		_ = g.forgetMarks(id) // They do not apply to a later epoch.
	}
	if !ok {
		return nil
	}
	for _, c := range in.Copies.Kept {
		for _, which := range slices.Concat(setaside.OwnDisksOf(in), movedDisks(view, in)) {
			if c.Node == g.Node && c.Epoch <= through {
				err = errors.Join(err, g.saveBeforeRemoval(view, id, c, which))
			}
		}
	}
	return err
}

// movedDisks returns the instance's own disks that have become volumes. An older copy still has them.
func movedDisks(view *cluster.View, in *cluster.Instance) (all []virt.DiskID) {
	for _, a := range view.VolumesOf(in.ID) {
		if a.Replaces != "" {
			all = append(all, virt.DiskID(a.Replaces))
		}
	}
	return all
}

// BeforeRemoveVolume saves an outdated file of a volume if a kept copy includes it. The file must not
// be deleted after an error.
func (g *Guard) BeforeRemoveVolume(v *cluster.Volume, place uint64) (err error) {
	view, _ := g.Cluster.Latest()
	for in := range view.Instances() { // The volume may have been detached since the copy was kept.
		for _, c := range in.Copies.Kept {
			if at, ok := c.Volume(v.ID); ok && c.Node == g.Node && at.Place == place {
				err = errors.Join(err, g.saveBeforeRemoval(view, in.ID, c, virt.DiskID(v.ID)))
			}
		}
	}
	return err
}

// BeforeWrite implements mirror.Copies.
func (g *Guard) BeforeWrite(ctx context.Context, view *cluster.View, in *cluster.Instance, which virt.DiskID, rebuild bool) error {
	compared := in.Replica.Third.Source != 0 && in.Replica.State == cluster.ReplicaBuilding
	if err := g.checkReplica(ctx, view, in, which); err != nil || !rebuild && !in.Replica.Behind && !compared {
		return err
	}
	at, _ := in.Replica.Copy(cluster.VolumeID(which))
	root, err := g.root(at.Backend())
	if err == nil {
		err = g.dropUnlisted(ctx, root, view, in.ID)
	}
	if err == nil {
		err = g.SetAside.BeforeOverwrite(ctx, in.ID, which, root, rebuild)
	}
	if err != nil || !rebuild && !in.Replica.Behind {
		return err
	}
	for _, c := range in.Copies.Kept {
		if c.Node != g.Node || c.Pinned { // A pinned copy's file has a second name, and so is never reused.
			continue
		}
		path, err := g.save(view, in.ID, c, which)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err == nil {
			err = g.unshare(ctx, path, rebuild)
		}
		if errors.Is(err, errCopying) {
			return cluster.Errorf(cluster.Conflict, "The last consistent state of the replica is being saved.")
		}
		if err != nil {
			return cluster.Errorf(cluster.NoRoom, "%v", err)
		}
	}
	return nil
}

var errCopying = errors.New("the copy is not complete yet")

// copyJob copies one saved file in the background.
type copyJob struct {
	cancel context.CancelFunc
	done   chan struct{}
	err    error
}

// unshare gives a saved file data of its own, so that writes to its other names do not change it.
func (g *Guard) unshare(ctx context.Context, path string, anySize bool) error {
	g.mu.Lock()
	if g.copying == nil {
		g.mu.Unlock()
		return errCopying
	}
	j := g.copying[path]
	if j == nil {
		own, cancel := context.WithCancel(context.WithoutCancel(ctx))
		j = &copyJob{cancel: cancel, done: make(chan struct{})}
		g.copying[path] = j
		g.jobs.Go(func() {
			defer close(j.done)
			defer cancel()
			if j.err = g.copyIfShared(own, path, anySize); own.Err() != nil {
				j.err = errCopying
			}
		})
	}
	g.mu.Unlock()
	backoff.SleepOrWake(ctx, copyWait, j.done)
	select {
	case <-j.done:
	default:
		return errCopying
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	delete(g.copying, path)
	return j.err
}

func (g *Guard) copyIfShared(ctx context.Context, path string, anySize bool) error {
	var st unix.Stat_t
	if err := unix.Lstat(path, &st); err != nil || st.Nlink == 1 {
		return err
	}
	if dir, bytes := filepath.Dir(path), st.Blocks*512; !disk.Reflinks(dir) {
		if !anySize && bytes > g.copyLimit {
			return fmt.Errorf("its file system has no reflinks, and a disk has more than %d MiB of data", g.copyLimit>>20)
		}
		// The copy reserves no space, so it leaves as much again to the guests of this node.
		if err := disk.CheckFreeSpace(dir, 2*bytes); err != nil {
			return err
		}
	}
	return disk.CopyFile(ctx, path, path)
}

// sweep deletes the files of copies that the state has dropped.
func (g *Guard) sweep(ctx context.Context, view *cluster.View) {
	g.sweepIn(ctx, g.Dir, view)
	for p := range view.StoragePools() {
		if root, err := g.root(p.Backend()); err == nil {
			bounded, cancel := context.WithTimeout(ctx, callTimeout) // The pool may begin to hang.
			_ = abandon.On(bounded, func() error { g.sweepIn(bounded, root, view); return nil })
			cancel()
		}
	}
}

func (g *Guard) sweepIn(ctx context.Context, root string, view *cluster.View) {
	entries, _ := os.ReadDir(setaside.KeptDir(root, ""))
	for _, e := range entries {
		id := cluster.InstanceID(e.Name())
		var err error
		if _, ok := view.Instance(id); ok || g.isDeleted(ctx, id) {
			err = g.dropUnlisted(ctx, root, view, id)
		}
		if err != nil {
			g.Log.Warn("failed to delete a copy of disks that is no longer needed, will retry", "instance", id, "err", err)
		}
	}
}

// isDeleted asks the cluster, because this node's view may be from before the instance was created.
func (g *Guard) isDeleted(ctx context.Context, id cluster.InstanceID) bool {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	view, err := g.Cluster.Read(ctx)
	if err != nil {
		return false
	}
	_, ok := view.Instance(id)
	return !ok
}

// dropUnlisted releases the copies that an instance has had and no longer has, and the files of deleted
// volumes. The view may be old, unless it lacks the instance.
func (g *Guard) dropUnlisted(ctx context.Context, root string, view *cluster.View, id cluster.InstanceID) (err error) {
	dir := setaside.KeptDir(root, id)
	in, exists := view.Instance(id)
	entries, _ := os.ReadDir(dir)
	for _, e := range entries {
		number, notOurs := strconv.ParseUint(e.Name(), 10, 64)
		var c cluster.KeptCopy
		listed := notOurs != nil || exists && number > in.Copies.Count
		if exists && !listed {
			c, listed = in.KeptCopy(number)
		}
		if !listed {
			err = errors.Join(err, g.release(ctx, root, id, number, ""))
		}
		for _, v := range c.Volumes {
			if _, ok := view.Volume(v.ID); !ok {
				err = errors.Join(err, g.release(ctx, root, id, number, virt.DiskID(v.ID)))
			}
		}
	}
	g.lock(root).Lock()
	defer g.lock(root).Unlock()
	_ = unix.Rmdir(dir) // It fails unless the directory is empty.
	return err
}

// release gives up one saved file of a kept copy, or with "" all of them, and ends their copying.
func (g *Guard) release(ctx context.Context, root string, id cluster.InstanceID, number uint64, which virt.DiskID) error {
	path := keptFile(root, id, number, which)
	g.mu.Lock()
	for file, j := range g.copying {
		if rel, err := filepath.Rel(path, file); err == nil && filepath.IsLocal(rel) {
			j.cancel()
			delete(g.copying, file)
		}
	}
	g.mu.Unlock()
	var released []setaside.File
	entries, err := os.ReadDir(keptFile(root, id, number, ""))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	for _, e := range entries {
		if name := virt.DiskID(e.Name()); name == which || which == "" && filepath.Ext(e.Name()) == "" { // Temporary files have a suffix.
			released = append(released, setaside.OfKeptCopy(id, number, root, keptFile(root, id, number, name)))
		}
	}
	return g.SetAside.Release(ctx, func() error { return os.RemoveAll(path) }, released...)
}

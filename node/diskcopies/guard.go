package diskcopies

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/internal/durable"
	"github.com/kilonova/kilonova/node/mirror"
	"github.com/kilonova/kilonova/node/setaside"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/disk"
)

const (
	passEvery   = time.Second
	callTimeout = 20 * time.Second
)

// Driver is the hypervisor as this package uses it.
type Driver interface {
	virt.DiskKeeper
	Mirrored(ctx context.Context, id cluster.InstanceID) (map[virt.DiskID]virt.MirrorState, error)
}

// Config holds the dependencies of a Guard.
type Config struct {
	Node    cluster.NodeID
	Dir     string // the node's data directory
	Cluster mirror.Cluster
	Driver  Driver
	Volumes mirror.Volumes
	Log     *slog.Logger

	// SetAside releases the files of copies. If it is nil, they are deleted at once.
	SetAside *setaside.Store

	// DirectoryOf returns the directory of a named pool that only this node uses, while that is usable.
	DirectoryOf func(cluster.VolumeBackend) (string, error)
}

// Guard is one node's part in protecting the copies of disks. Create it with New, then call Run.
type Guard struct {
	Config
	copyLimit int64 // see maxCatchUpCopy

	mu       sync.Mutex
	copying  map[string]*copyJob // by the path of the saved file; nil once Run has returned
	jobs     sync.WaitGroup
	staging  *cluster.Instance               // whose recovery is being put in place
	replicas map[cluster.InstanceID][]string // see markReplicas

	marks sync.Mutex // held while marks are read or changed
	files sync.Map   // see lock
}

// New returns a Guard.
func New(c Config) *Guard {
	return &Guard{Config: c, copyLimit: maxCatchUpCopy, copying: map[string]*copyJob{}, replicas: map[cluster.InstanceID][]string{}}
}

// Run watches guests, carries out recoveries and deletes dropped copies until ctx ends.
func (g *Guard) Run(ctx context.Context) {
	var loops sync.WaitGroup
	for _, pass := range []func(context.Context, *cluster.View){g.guestWatcher(), g.stageRecoveries, g.sweep} {
		loops.Go(func() {
			for backoff.Sleep(ctx, passEvery) {
				view, _ := g.Cluster.Latest()
				pass(ctx, view)
			}
		})
	}
	for ctx.Err() == nil {
		view, changed := g.Cluster.Latest()
		g.markReplicas(view)
		backoff.Sleep(ctx, passEvery/20)
		backoff.SleepOrWake(ctx, time.Hour, changed)
	}
	loops.Wait()
	g.mu.Lock()
	for _, j := range g.copying {
		j.cancel()
	}
	g.copying = nil
	g.mu.Unlock()
	g.jobs.Wait()
}

// file is one disk of an instance on this node.
type file struct {
	id       virt.DiskID
	path     string
	format   disk.Format
	minBytes int64
	volume   *cluster.Volume // nil for an instance's own disk
}

// name returns what users call the disk.
func (f file) name() string {
	if f.volume != nil {
		return "volume " + string(f.id)
	}
	return "the " + string(f.id) + " disk"
}

// optional reports whether the driver may create the disk later, as it does after a resize.
func (f file) optional() bool { return f.volume == nil && f.id != virt.DiskRoot }

// filesAt returns the files of an instance's own disks of an epoch, and those of the volumes.
func (g *Guard) filesAt(view *cluster.View, in *cluster.Instance, epoch uint64, volumes []cluster.ReplicaVolume) (all []file, err error) {
	for _, id := range setaside.OwnDisksOf(in) {
		path, format, err := g.Driver.OwnDiskFile(in.ID, epoch, id)
		if err != nil {
			return nil, err
		}
		if path != "" {
			all = append(all, file{id: id, path: path, format: disk.Format(format)})
		}
	}
	for _, at := range volumes {
		if v, ok := view.Volume(at.ID); ok {
			path, err := g.Volumes.CopyPath(v, at)
			if err != nil { // The pool may return, or the server fail over.
				return nil, cluster.Errorf(cluster.Unavailable, "volume %s is not accessible: %v", v.ID, err)
			}
			all = append(all, file{virt.DiskID(v.ID), path, disk.Raw, at.SizeGiB << 30, v})
		}
	}
	return all, nil
}

// primaryFiles returns the files that an instance's guest uses on this node.
func (g *Guard) primaryFiles(view *cluster.View, in *cluster.Instance) ([]file, error) {
	var volumes []cluster.ReplicaVolume
	for _, v := range view.SettledVolumes(in) {
		volumes = append(volumes, cluster.ReplicaVolume{ID: v.ID, Place: v.File.Place, Storage: v.Traits.Storage, SizeGiB: v.File.SizeGiB})
	}
	return g.filesAt(view, in, in.DiskEpoch(), volumes)
}

func missing(path string) bool {
	_, err := os.Lstat(path)
	return errors.Is(err, fs.ErrNotExist)
}

// makeDir durably creates a directory and its parents.
func makeDir(dir string) error {
	if !missing(dir) {
		return nil
	}
	if err := makeDir(filepath.Dir(dir)); err != nil {
		return err
	}
	return errors.Join(os.MkdirAll(dir, 0o700), durable.SyncDir(filepath.Dir(dir)))
}

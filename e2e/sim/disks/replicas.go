package disks

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kilonova/kilonova/cluster"
)

// This file checks that a replica which the cluster calls current has every flushed write. It reads the
// replica's files, because a failover seldom follows before the guest has overwritten the evidence.

const (
	// replicaScanEvery is shorter than a guest takes to write all of its slots again.
	replicaScanEvery = 5 * time.Second

	// noticeWithin is how long a working cluster may take to notice that a fault has destroyed a replica.
	noticeWithin = 45 * time.Second
)

// replicaID identifies a replica, or a third copy.
type replicaID struct {
	server cluster.InstanceID
	epoch  uint64
}

func (w *world) watchReplicas() {
	for range time.Tick(replicaScanEvery) {
		w.sleep(0)
		w.checkReplicas()
		w.noteMirrors()
	}
}

// checkReplicas looks twice, because a scan can miss a file that is being renamed.
func (w *world) checkReplicas() {
	if w.laggingReplica() != nil {
		time.Sleep(time.Microsecond)
		w.report(w.laggingReplica())
	}
}

func (w *world) laggingReplica() *violation {
	for _, in := range servers(w.view()) {
		// The promises are read first. A write that is flushed without the replica follows its change of state.
		promised := map[*disk]promise{}
		for _, d := range w.model.disksOf(w.view(), in) {
			promised[d] = w.model.promised(d)
		}
		view := w.view()
		if in = serverNamed(view, string(in.ID)); in == nil {
			continue
		}
		for _, r := range []*cluster.Replica{in.CurrentReplica(), in.CurrentThird()} {
			if r == nil || r.Doubt || w.mayBeUnnoticed(in, r) {
				continue
			}
			h := w.hostOf(r.Node)
			files := w.model.scan([]string{h.dir})
			for folder, d := range w.foldersOf(view, in, r) {
				if missing := missingFrom(files, folder, d, promised[d]); missing != "" && w.model.holds(d, promised[d]) {
					return &violation{checkReplica, fmt.Sprintf("the copy of %s on %s lacks %s", d.name, h.name, missing)}
				}
			}
		}
	}
	return nil
}

// foldersOf returns the disks of a replica by a part of their files' paths.
func (w *world) foldersOf(view *cluster.View, in *cluster.Instance, r *cluster.Replica) map[string]*disk {
	all := map[string]*disk{}
	if !in.Spec.Boot.Volume {
		all[fmt.Sprintf("/%s/disks-%d/", in.ID, r.Epoch)] = w.model.root(in)
	}
	for _, c := range r.Volumes {
		if v, ok := view.Volume(c.ID); ok {
			all["/"+v.FolderAt(c.Place)+"/"] = w.model.volume(view, v)
		}
	}
	return all
}

// missingFrom names a promised record or discard that no file in a folder has. A record in a base image needs no copy.
func missingFrom(files []file, folder string, d *disk, p promise) string {
	if p.flushed == nil {
		return ""
	}
	for slot, r := range p.flushed.after {
		has := func(f file) bool {
			return strings.Contains(f.path, folder) && f.keeps(d, r, false) || f.isImage() && f.has[slot] == r
		}
		undiscarded := func(f file) bool {
			return strings.Contains(f.path, folder) && f.has[slot] != nil && f.has[slot].disk == d && p.flushed.follows(f.has[slot])
		}
		if r != nil && !slices.ContainsFunc(files, has) {
			return fmt.Sprint("record ", r.serial)
		} else if r == nil && slices.ContainsFunc(files, undiscarded) {
			return fmt.Sprint("a discard before record ", p.flushed.serial)
		}
	}
	return ""
}

// noteDestroyedReplicas excuses the replicas on a host whose device a fault has just destroyed or rewound.
func (w *world) noteDestroyedReplicas(dir string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, in := range servers(w.view()) {
		for _, r := range []*cluster.Replica{in.Replica, in.Third} {
			if r != nil && w.hostOf(r.Node) != nil && strings.HasPrefix(dir, w.hostOf(r.Node).dir) {
				w.destroyedReplicas[replicaID{in.ID, r.Epoch}] = time.Now()
			}
		}
	}
}

// mayBeUnnoticed reports whether a fault has destroyed a replica, and the cluster has had no chance to see that.
func (w *world) mayBeUnnoticed(in *cluster.Instance, r *cluster.Replica) (excused bool) {
	defer func() {
		if excused {
			w.excuse(w.model.root(in), excuseUnnoticed)
		}
	}()
	w.mu.Lock()
	defer w.mu.Unlock()
	id, h := replicaID{in.ID, r.Epoch}, w.hostOf(r.Node)
	since, destroyed := w.destroyedReplicas[id]
	if destroyed && (!h.pool.healthy() || w.hostWhere(isSilent) != nil || w.net.hasFaults()) {
		since = time.Now()
		w.destroyedReplicas[id] = since
	}
	return h == nil || h.gone || destroyed && time.Since(since) < noticeWithin
}

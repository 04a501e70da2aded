package disks

import (
	"slices"
	"strings"
	"time"

	"github.com/kilonova/kilonova/cluster"
)

// This file finds out from the files alone whether a server has a replica that an evacuation must keep.

// mirroredAfter is how long files must have followed a guest's writes in a cluster without faults. Until then,
// the build of their replica may not have ended.
const mirroredAfter = 10 * time.Second

// A mirror is another host's copy of all local disks of a server, for as long as it has every flushed write.
type mirror struct {
	since       time.Time
	first       *record // what the server's first local disk had then
	established bool
}

type mirrorID struct {
	server cluster.InstanceID
	host   *host
}

// noteMirrors reads the devices of all hosts.
func (w *world) noteMirrors() {
	view, now := w.view(), map[mirrorID]mirror{}
	calm := !w.net.hasFaults() && w.hostWhere(func(h *host) bool { return !h.gone && (isSilent(h) || !h.pool.healthy()) }) == nil
	w.mu.Lock()
	before := w.mirrors
	w.mu.Unlock()
	for _, h := range w.hosts {
		files := w.model.scan([]string{h.dir})
		for _, in := range servers(view) {
			newest := w.mirroredRecord(view, in, h, files)
			m, known := before[mirrorID{in.ID, h}]
			if !known || !calm && !m.established {
				m = mirror{since: time.Now(), first: newest}
			}
			if m.established = m.established || time.Since(m.since) >= mirroredAfter && newest != m.first; newest != nil {
				now[mirrorID{in.ID, h}] = m
			}
		}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.mirrors = now
}

// mirroredRecord returns the last flushed record of a server's first local disk, or nil unless another host has
// a whole copy of each.
func (w *world) mirroredRecord(view *cluster.View, in *cluster.Instance, h *host, files []file) (newest *record) {
	if h.gone || h.id == in.Node {
		return nil
	}
	files = slices.DeleteFunc(slices.Clone(files), func(f file) bool { return w.isRewound(f) || strings.Contains(f.path, "/set-aside/") })
	disks := (&step{w: w, view: view}).localDisksOf(in)
	w.model.update(func() {
		lacking := func(d *disk) bool {
			return d.flushed == nil || d.givenUp > 0 || !slices.ContainsFunc(files, func(f file) bool { return f.isCopyOf(d) })
		}
		if len(disks) > 0 && !slices.ContainsFunc(disks, lacking) {
			newest = disks[0].flushed
		}
	})
	return newest
}

// isMirrored reports whether a host that is on has a mirror of a server.
func (w *world) isMirrored(in *cluster.Instance) bool {
	w.noteMirrors()
	w.mu.Lock()
	mirrored := w.hostWhere(func(h *host) bool { return !h.off && w.mirrors[mirrorID{in.ID, h}].established }) != nil
	w.mu.Unlock()
	if mirrored {
		w.count(countMirrored, 1)
	}
	return mirrored
}

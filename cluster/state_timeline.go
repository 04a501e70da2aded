package cluster

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"slices"
)

// This file orders the data of a disk by descent.
//
// A disk begins a new timeline whenever its content stops following from what it had. Only one
// cluster ever writes to a timeline, so its positions can be compared, and the clocks of different
// clusters never are.

// Timeline says where the data of a disk comes from. The first entry is the timeline that it is on.
// The others are the ancestors, newest first, each with the position at which the data left it.
//
// In a disk's own record, the first entry has no position, and the whole is empty until the first
// fork. In a backup, a snapshot or a kept copy, it has the position of the saved data, and the whole
// is empty if 0.5.0 or earlier made the record. Records share the slice: never write into it.
type Timeline []TimelinePoint

// TimelinePoint is a position on one timeline. An ancestor without a position gave no data at all,
// as before a rebuild.
type TimelinePoint struct {
	ID    string `json:"id"`
	Began Time   `json:"began,omitempty"` // 0 for a disk's first timeline

	// Time is the state's time, which never goes back. Index is the log index, and breaks ties.
	Time  Time   `json:"time,omitempty"`
	Index uint64 `json:"index,omitempty"`
}

// maxTimeline limits the entries of a Timeline. Data from before the last one is ordered by the clock.
const maxTimeline = 32

func (p TimelinePoint) compare(other TimelinePoint) int {
	return cmp.Or(cmp.Compare(p.Time, other.Time), cmp.Compare(p.Index, other.Index))
}

func (l Timeline) index(id string) int {
	return slices.IndexFunc(l, func(p TimelinePoint) bool { return p.ID == id })
}

func (l Timeline) relatedTo(other Timeline) bool {
	return slices.ContainsFunc(other, func(p TimelinePoint) bool { return l.index(p.ID) >= 0 })
}

// orFirst returns the timeline, or else the first one of a disk in a cluster, at a time.
func (l Timeline) orFirst(cluster, disk string, at Time) Timeline {
	if len(l) > 0 {
		return l
	}
	return Timeline{{ID: cluster + "/" + disk, Time: at}}
}

func (l Timeline) check() *Error {
	for _, p := range l {
		if err := checkText("The ID of a timeline", p.ID); err != nil {
			return err
		}
	}
	return checkAmount("The number of timelines", int64(len(l)), 0, maxTimeline)
}

func (t *tables) clusterID() string {
	if t.authority == nil {
		return ""
	}
	return t.authority.ClusterID
}

// timelineOf returns the timeline of a server's own disks or of a volume. It is never empty.
func (t *tables) timelineOf(d Disk) Timeline {
	id, recorded := d.timeline()
	return recorded.orFirst(t.clusterID(), id, 0)
}

// dataAt describes the data that a disk had at a time of this cluster, which may be the present. It
// returns nil until all nodes can store that.
func (t *tables) dataAt(d Disk, at Time) Timeline {
	if !t.allKnow(commandSet18) {
		return nil
	}
	l := t.timelineOf(d)
	if at < l[0].Began { // The data is from before the last fork, so it continues none of that timeline.
		for len(l) > 1 && at < l[0].Began {
			l = l[1:]
		}
		if at >= l[0].Time {
			return l
		}
	}
	l = slices.Clone(l)
	if l[0].Time, l[0].Index = at, 0; at >= t.meta.Time {
		l[0].Index = t.meta.Index
	}
	return l
}

// presentData describes the data that a disk has now.
func (t *tables) presentData(d Disk) Timeline { return t.dataAt(d, t.meta.Time) }

// dataAtSource describes the data that a disk has left at the source of its server's move.
func (t *tables) dataAtSource(d Disk, op *Operation) Timeline {
	left := op.Move.Left
	l := slices.Clone(t.dataAt(d, cmp.Or(left.Time, op.Began)))
	if len(l) > 0 && l[0].Time == left.Time {
		l[0].Index = left.Index
	}
	return l
}

// fork returns the timeline of a disk that continues from the given data, which is nil if its content
// is new. What it had is abandoned, except as far as that data descends from it.
func (t *tables) fork(d Disk, from Timeline) Timeline {
	if !t.allKnow(commandSet18) {
		return nil
	}
	next := t.continueFrom(d, from)
	if left := t.timelineOf(d); !from.relatedTo(left) {
		for _, p := range left {
			next = append(next, TimelinePoint{ID: p.ID, Began: p.Began})
		}
	}
	return next[:min(len(next), maxTimeline)]
}

// continueFrom is fork without a verdict on what the disk had. That may be an ancestor of data from
// a cluster which records no timelines.
func (t *tables) continueFrom(d Disk, from Timeline) Timeline {
	if !t.allKnow(commandSet18) {
		return nil
	}
	disk, _ := d.timeline()
	sum := sha256.Sum256(fmt.Appendln(nil, t.clusterID(), disk, t.timelineOf(d)[0].ID, t.meta.Index, int64(t.meta.Time)))
	return slices.Concat(Timeline{{ID: fmt.Sprintf("%x", sum[:12]), Began: t.meta.Time}}, from[:min(len(from), maxTimeline-1)])
}

// descent is how some saved data relates to a disk. A larger value is less fit to be restored.
type descent int

const (
	ancestor  descent = iota // the disk's present data follows from it
	undecided                // no record says, so only the clock can order it
	abandoned                // it has writes that the disk has gone back on
)

// descentOf relates saved data to a disk that is on this timeline. For an ancestor, it also returns
// the number of forks in between. Data that has forked from the disk's present timeline counts like data on it:
// the record is behind, as after a restore of the cluster's state, or another cluster has taken over.
func (l Timeline) descentOf(saved Timeline) (d descent, forks int) {
	switch i := l.index(saved[0].ID); {
	case i == 0, i > 0 && l[i].Time != 0 && saved[0].compare(l[i]) <= 0:
		return ancestor, i
	case saved.index(l[0].ID) > 0:
		return ancestor, 0
	case l.relatedTo(saved):
		return abandoned, 0
	}
	return undecided, 0
}

// timelines returns the timeline of each saved disk, by the ID of its server or volume. Those of
// 0.5.0 and earlier count as the disk's first one in that cluster, at the time of the data.
func (c *BackupContents) timelines(data Time) map[string]Timeline {
	all := map[string]Timeline{}
	if c.Server != nil {
		all[string(c.Server.ID)] = c.serverTimeline(data)
	}
	for _, v := range c.Volumes {
		all[string(v.ID)] = c.volumeTimeline(v.ID, data)
	}
	return all
}

func (c *BackupContents) serverTimeline(data Time) Timeline {
	return c.Server.Timeline.orFirst(c.Cluster, string(c.Server.ID), data)
}

// volumeTimeline returns that of the server's own disks for a volume that has replaced one of them.
func (c *BackupContents) volumeTimeline(id VolumeID, data Time) Timeline {
	if v, ok := c.Volume(id); ok {
		return v.Timeline.orFirst(c.Cluster, string(id), data)
	}
	if c.Server == nil {
		return nil
	}
	return c.serverTimeline(data)
}

// hasTimelines reports whether the cluster that described the source has recorded its timelines.
func (c *BackupContents) hasTimelines() bool {
	return c.Server != nil && c.Server.Timeline != nil || len(c.Volumes) > 0 && c.Volumes[0].Timeline != nil
}

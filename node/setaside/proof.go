package setaside

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/peer"
	"github.com/kilonova/kilonova/node/loop"
	"github.com/kilonova/kilonova/node/printable"
	"github.com/kilonova/kilonova/virt"
)

const (
	// alertAfter is how long a proof fails before that raises an alert. A move or a rebuild takes a moment
	// to put the copy that stays in place.
	alertAfter = 10 * time.Second

	// forgetAfter ends an alert whose proof nothing has asked for again. It exceeds every caller's retry delay.
	forgetAfter = 3 * time.Minute

	// thoroughTimeout limits a check that reads the metadata of large disks.
	thoroughTimeout = 10 * time.Minute
	maxMessage      = 900 // bytes
)

// survivor is the copy of a disk that stays.
type survivor struct {
	exists  bool             // false if the disk has been erased, or has never had data
	id      string           // of the server, volume, snapshot or image to check
	nodes   []cluster.NodeID // any one of them proves it
	problem string           // why the state knows that no proof is possible
	subject string           // what users call the disk
	disk    string           // of a server: which of its own disks is released, if it is one
}

// survivorOf finds the copy that stays when a file is released.
func survivorOf(view *cluster.View, n name) survivor {
	if in, ok := view.Instance(cluster.InstanceID(n.id)); ok {
		return survivorOfServer(view, in, string(n.disk))
	}
	if v, ok := view.Volume(cluster.VolumeID(n.id)); ok {
		return survivorOfVolume(view, v)
	}
	if snap, ok := view.Snapshot(cluster.SnapshotID(n.id)); ok && !snap.File.Remove && snap.File.Format != "" {
		return survivor{exists: true, id: n.id, nodes: []cluster.NodeID{snap.File.Node}, subject: "snapshot " + n.id}
	}
	if img, ok := view.Image(cluster.ImageID(n.id)); ok && img.Data != nil { // See cluster.StoreSnapshot.
		return survivor{exists: true, id: n.id, nodes: img.Data.Nodes, subject: "snapshot " + n.id}
	}
	if snap, ok := view.ServerSnapshot(n.id); ok && snap.Complete() != nil {
		return survivor{exists: true, id: n.id, nodes: []cluster.NodeID{snap.Files.At.Node}, subject: "snapshot " + n.id}
	}
	return survivor{}
}

func survivorOfServer(view *cluster.View, in *cluster.Instance, disk string) survivor {
	if in.Wanted == cluster.WantDeleted || in.NeverBuilt() || in.Node == "" && in.Mode.InVolumes {
		return survivor{}
	}
	for v, a := range view.VolumesOf(in.ID) {
		if disk != "" && a.Replaces == disk {
			return survivorOfVolume(view, v)
		}
	}
	s := survivor{exists: true, id: string(in.ID), nodes: []cluster.NodeID{in.Node}, disk: disk, subject: "server " + string(in.ID)}
	primary := view.Primary(in)
	switch img, shelved := view.Image(in.Mode.Shelved); {
	case primary.Wrong() && primary.Volume == "": // Each volume has a proof of its own.
		s.problem = primary.Note
	case in.Node == "" && shelved && img.Data != nil:
		s.id, s.nodes = string(img.ID), img.Data.Nodes
	case in.Node == "":
		s.problem = "the server has no host"
	}
	return s
}

func survivorOfVolume(view *cluster.View, v *cluster.Volume) survivor {
	lost := v.File.SizeGiB == 0 && v.Status == cluster.VolumeError && !v.Backend().ClusterWide()
	if v.File.Remove || v.File.SizeGiB == 0 && !lost {
		return survivor{}
	}
	s := survivor{exists: true, id: string(v.ID), nodes: []cluster.NodeID{v.File.Node}, subject: "volume " + string(v.ID)}
	if primary := view.Primary(v); primary.Wrong() || lost {
		s.problem = cmp.Or(primary.Note, "the volume has lost its newest file")
	}
	return s
}

// proofState is a proof that is failing.
type proofState struct {
	since, tried time.Time
	message      string
}

// prove returns nil if a file's disk no longer exists, or the node with the copy that stays has checked
// that copy since the call began. Otherwise the error has the code Unavailable.
func (s *Store) prove(ctx context.Context, n name, thorough bool) error {
	view, err := s.read(ctx)
	if err != nil {
		return cluster.Errorf(cluster.Unavailable, "find the copy that stays: %v", err)
	}
	stays := survivorOf(view, n)
	if stays.exists {
		err = s.ask(ctx, view, stays, thorough)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if err == nil {
		delete(s.proofs, n.id)
		return nil
	}
	p := s.proofs[n.id]
	if p == nil {
		p = &proofState{since: time.Now()}
		s.proofs[n.id] = p
	}
	p.tried = time.Now()
	p.message = printable.Text(fmt.Sprintf("a released copy of %s is kept, because the copy that should stay failed its check: %v", stays.subject, err), maxMessage)
	return cluster.Errorf(cluster.Unavailable, "%s", p.message)
}

func (s *Store) ask(ctx context.Context, view *cluster.View, stays survivor, thorough bool) error {
	if stays.problem != "" {
		return errors.New(stays.problem)
	}
	err := errors.New("no node has it")
	for _, id := range stays.nodes {
		n, ok := view.Node(id)
		if !ok {
			continue
		}
		if view.DeclaredDead(id) {
			err = fmt.Errorf("%s is down", n.Name)
			continue
		}
		// A node that is silent must not hold up this node for as long as a thorough check may take.
		if err = s.checkOn(ctx, id, peer.CopyCheck{ID: stays.id, Disk: stays.disk}, callTimeout); err == nil && thorough {
			err = s.checkOn(ctx, id, peer.CopyCheck{ID: stays.id, Disk: stays.disk, Thorough: true}, thoroughTimeout+virt.ScanTime(sizeGiB(view, stays.id)))
		}
		if refusal := new(cluster.Error); errors.As(err, &refusal) {
			err = fmt.Errorf("on %s, %s", n.Name, refusal.Message)
		} else if err != nil {
			err = fmt.Errorf("%s does not answer", n.Name)
		} else {
			return nil
		}
	}
	return err
}

// sizeGiB returns the size of a volume or of a server's disks, and 0 for anything else.
func sizeGiB(view *cluster.View, id string) int64 {
	if v, ok := view.Volume(cluster.VolumeID(id)); ok {
		return v.SizeGiB
	} else if in, ok := view.Instance(cluster.InstanceID(id)); ok {
		return in.Resources().DiskGiB
	}
	return 0
}

func (s *Store) checkOn(ctx context.Context, node cluster.NodeID, r peer.CopyCheck, limit time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	if node == s.Node {
		return s.CheckCopy(ctx, r)
	}
	return s.Peers.CheckCopy(ctx, node, r)
}

// failing reports whether the last proof for a server or a volume has failed, and when that was.
func (s *Store) failing(id string) (time.Time, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if p := s.proofs[id]; p != nil {
		return p.tried, true
	}
	return time.Time{}, false
}

// updateAlerts raises an alert for each proof that keeps failing, and ends the others of this node.
func (s *Store) updateAlerts(ctx context.Context, view *cluster.View) {
	var changes []*cluster.ReportStorageAlert
	s.mu.Lock()
	for id, p := range s.proofs {
		a := cluster.StorageAlert{Node: s.Node, Kind: cluster.AlertUnproved, Subject: id, Critical: true, Message: p.message}
		old, raised := view.StorageAlert(s.Node, a.Kind, id)
		switch {
		case time.Since(p.tried) > forgetAfter || !survivorOf(view, name{id: id}).exists:
			delete(s.proofs, id)
		case p.tried.Sub(p.since) >= alertAfter && (!raised || *old != a):
			changes = append(changes, &cluster.ReportStorageAlert{Alert: a})
		}
	}
	for a := range view.StorageAlerts() {
		if a.Node == s.Node && a.Kind == cluster.AlertUnproved && s.proofs[a.Subject] == nil && time.Since(s.started) > alertAfter {
			ended := *a
			ended.Message = "the released copy of " + a.Subject + " is no longer the only one that may be good"
			changes = append(changes, &cluster.ReportStorageAlert{Alert: ended, Ended: true})
		}
	}
	s.mu.Unlock()
	for _, c := range changes {
		if err := loop.Propose(ctx, s.Cluster, c); err != nil && ctx.Err() == nil {
			s.Log.Warn("failed to report a copy that is kept for want of a proof, will retry", "id", c.Alert.Subject, "err", err)
			return
		}
	}
}

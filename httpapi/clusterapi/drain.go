package clusterapi

import (
	"cmp"
	"maps"
	"net/http"
	"slices"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// Drain is how far the draining of a node is.
type Drain struct {
	Left     int      `json:"left"`     // instances that the node still has something of
	Moving   int      `json:"moving"`   // of them: on their way
	Stuck    int      `json:"stuck"`    // of them: not able to leave now
	Busy     int      `json:"busy"`     // of those that are stuck: only until what is done to them has ended, by itself
	Blockers []string `json:"blockers"` // those that are stuck, each with its ID and the reason; bounded

	Replicas         int                  `json:"replicas"`          // copies of disks of instances on other nodes that are to leave, too
	ReplicasStuck    int                  `json:"replicas_stuck"`    // of them: not able to leave now; they are among Blockers
	ReplicaInstances []cluster.InstanceID `json:"replica_instances"` // whose copies they are; bounded

	Volumes      int `json:"volumes"`       // volumes that no instance has, second copies of such, and snapshots of volumes
	VolumesStuck int `json:"volumes_stuck"` // of them: not able to leave now; they are among Blockers

	Recovering      int `json:"recovering"`       // servers that the drain has touched, and whose protection is not back yet
	RecoveringStuck int `json:"recovering_stuck"` // of them: not able to get it back now; they are among Blockers

	BlockerTypes map[string]string `json:"blocker_types,omitempty"` // by ID, of those in Blockers; as in events

	Cold bool `json:"cold"` // running instances that cannot migrate live are stopped, moved and started

	held map[string]bool // the IDs of all that is stuck
}

// Done reports whether the node is empty, and the servers that it had are protected again.
func (d *Drain) Done() bool { return d.Left+d.Replicas+d.Volumes+d.Recovering == 0 }

// DrainRequest is the optional body of a request to drain a node.
type DrainRequest struct {
	Cold bool `json:"cold"` // see Drain.Cold

	Force bool `json:"force,omitempty"` // begin even if the plan has problems
}

func (s *server) drain(on bool) func(*http.Request) (any, error) {
	return func(r *http.Request) (_ any, err error) {
		var req DrainRequest
		if on && (r.ContentLength < 0 || r.ContentLength > int64(len("{}"))) {
			if req, err = rest.Decode[DrainRequest](r); err != nil {
				return nil, err
			}
		}
		_, err = rest.Update(r, s.Backend, func(*cluster.View) (cluster.Op, error) {
			view, n, err := s.find(r)
			if err != nil {
				return nil, err
			}
			if on && !req.Force && !n.Emptied() {
				if err := s.checkDrain(view, n, cluster.DrainOptions{Cold: req.Cold}, "`kilonova node drain --force` begins anyway."); err != nil {
					return nil, err
				}
			}
			service := n.Service
			service.Draining, service.DrainCold = on, req.Cold
			return &cluster.SetNodeService{ID: n.ID, Service: service, Revision: n.Revision}, nil
		})
		return nil, err
	}
}

const hostIsDown = "its host is down"

// How many instances are named that cannot leave a node, and whose copies are to.
const (
	maxHeld   = 50
	maxCopied = 1000
)

// drainOf looks how far a node is drained.
func (s *server) drainOf(view *cluster.View, node cluster.NodeID) *Drain {
	d := &Drain{Blockers: []string{}, ReplicaInstances: []cluster.InstanceID{}, BlockerTypes: map[string]string{}, held: map[string]bool{}}
	down := !s.Members.Members()[node].Up
	name := func(in *cluster.Instance, why string) { d.name("server", string(in.ID), why) }
	held := func(in *cluster.Instance, why string) {
		d.Stuck++
		name(in, why)
	}
	for in := range view.InstancesOn(node) {
		if in.IsStandby() {
			continue
		}
		d.Left++
		kind, why := view.WayOut(in)
		switch {
		case in.OnItsWay():
			d.Moving++
		case down:
			held(in, hostIsDown)
		case kind == "":
			held(in, why)
			if in.Busy() {
				d.Busy++
			}
		default:
			if why := view.CameBack(in.ID); why != "" && !view.MayDrainCold(in) {
				held(in, why+" (will retry)")
			} else if err := view.Fork().Try(&cluster.BeginMove{ID: in.ID, Operation: "check", What: kind, Drain: true}); err != nil {
				held(in, err.Error())
			}
		}
	}
	for in := range view.UnderWay() {
		if !in.Leftover(node) {
			continue
		}
		d.Left++
		if in.OnItsWay() {
			d.Moving++
		} else {
			held(in, "its migration or resize to another node is waiting for the user's confirmation")
		}
	}
	s.drainStandbys(d, view, node, down)
	s.drainVolumes(d, view, node, down)
	s.drainProtection(d, view, node)
	drainServerSnapshots(d, view, node)
	for in := range view.InstancesWithReplica() {
		if !view.CopyLeaves(in, node) {
			continue
		}
		d.Replicas++
		if len(d.ReplicaInstances) < maxCopied {
			d.ReplicaInstances = append(d.ReplicaInstances, in.ID)
		}
		why := view.CopyStays(in)
		if why == "" && view.MayMoveReplica(in) {
			why = s.Placer.NoPlaceForCopy(in)
		}
		if why != "" {
			d.ReplicasStuck++
			name(in, "its replica cannot be moved: "+why)
		}
	}
	for i, line := range d.Blockers {
		d.Blockers[i] = view.ReplaceHosts(line, "")
	}
	return d
}

// name names something that cannot leave.
func (d *Drain) name(objectType, id, why string) {
	if d.held[id] = true; len(d.Blockers) < maxHeld {
		d.BlockerTypes[id] = objectType
		d.Blockers = append(d.Blockers, id+": "+why)
	}
}

// drainStandbys counts the copies of standbys, which are fetched again on other nodes.
func (s *server) drainStandbys(d *Drain, view *cluster.View, node cluster.NodeID, down bool) {
	for _, c := range view.StandbyCopiesOn(node) {
		why := c.Stays
		if n, _ := view.Node(node); down && !n.DeadForGood() {
			why = hostIsDown
		} else if why == "" && s.Drains != nil {
			why = s.Drains.NoPlaceForStandbyCopy(c)
		}
		for _, m := range c.Members {
			left, stuck := &d.Left, &d.Stuck
			if m.Kind == cluster.BackupOfVolume {
				left, stuck = &d.Volumes, &d.VolumesStuck
			}
			if *left++; why != "" {
				*stuck++
				d.name(string(m.Kind), m.ID, why)
			}
		}
	}
}

// drainProtection counts the servers that have nothing left on a node, and lack protection that its drain may have cost them.
func (s *server) drainProtection(d *Drain, view *cluster.View, node cluster.NodeID) {
	touched := map[cluster.InstanceID]bool{} // true if the node has a copy that the server has lost the use of
	for m := range view.Migrations() {
		if m.From == node && m.Kind != cluster.OpEvacuate {
			touched[m.Instance] = false
		}
	}
	for in := range view.InstancesLackingReplica() {
		if slices.ContainsFunc(in.Copies.Kept, func(c cluster.KeptCopy) bool { return c.Node == node }) {
			touched[in.ID] = true
		}
	}
	for in := range view.InstancesWithThird() { // Nothing records where a former third copy was.
		if _, known := touched[in.ID]; !known {
			touched[in.ID] = false
		}
	}
	for _, id := range slices.Sorted(maps.Keys(touched)) {
		in, ok := view.Instance(id)
		if !ok || in.Node == node || in.Leftover(node) || view.CopyLeaves(in, node) {
			continue
		}
		if pending, why := s.recovers(in); pending {
			d.Recovering++
		} else if why != "" && touched[id] {
			d.Recovering++
			d.RecoveringStuck++
			d.name("server", string(id), "it has no current replica: "+why)
		}
	}
}

// volumeStays says why a detached volume cannot leave its node; "": it is leaving, or will by itself.
func (s *server) volumeStays(view *cluster.View, v *cluster.Volume) string {
	switch why := view.VolumeStays(v); {
	case !v.Leaves() && v.Status != cluster.VolumeReverting: // That ends by itself.
		return "this volume is " + string(v.Status)
	case why != "":
		return why
	case v.Fault != "" && v.File.Progress == 0:
		return v.Fault + " (will retry)"
	case v.File.Next.Node != "":
		return view.PoolIsAway(v.File.Next.Node, v.Backend())
	case v.File.Copy.Serves():
		return ""
	}
	return s.Placer.NoPlaceForVolume(v)
}

// drainVolumes counts what is left of volumes that go with no instance.
func (s *server) drainVolumes(d *Drain, view *cluster.View, node cluster.NodeID, down bool) {
	held := func(objectType, id, why string) {
		d.VolumesStuck++
		d.name(objectType, id, why)
	}
	for v := range view.VolumesOn(node) {
		if _, standby := view.StandbyMember(string(v.ID)); standby || v.Backend().ClusterWide() || len(v.Attachments) > 0 || v.File.Remove {
			continue
		}
		if d.Volumes++; down {
			held("volume", string(v.ID), hostIsDown)
		} else if why := s.volumeStays(view, v); why != "" {
			held("volume", string(v.ID), why)
		}
	}
	for v := range view.VolumesCopiedTo(node) {
		if v.File.Copy.Node != node || !v.File.Copy.Serves() {
			continue
		}
		if d.Volumes++; view.VolumeCopyComes(v) { // elsewhere
			continue
		}
		if why := cmp.Or(view.VolumeStays(v), s.Placer.NoPlaceForVolume(v)); why != "" {
			held("volume", string(v.ID), "the replica of this volume cannot be moved: "+why)
		}
	}
	for n := range view.SnapshotsOn(node) {
		if n.Backend().ClusterWide() || n.File.Remove {
			continue
		}
		if d.Volumes++; down {
			held("volume_snapshot", string(n.ID), hostIsDown)
		} else if view.SnapshotAwaitsVolume(n) && d.holds(view, n.Volume) {
			held("volume_snapshot", string(n.ID), "this snapshot waits for its volume, which cannot move")
		} else if why := cmp.Or(view.PoolIsAway(node, n.Backend()), s.snapshotStays(view, n)); why != "" {
			held("volume_snapshot", string(n.ID), why)
		}
	}
}

// holds reports whether a volume is stuck, or a server that has it.
func (d *Drain) holds(view *cluster.View, id cluster.VolumeID) bool {
	v, ok := view.Volume(id)
	return d.held[string(id)] || ok && slices.ContainsFunc(v.Attachments, func(a cluster.Attachment) bool { return d.held[string(a.Instance)] })
}

// snapshotStays says why a local snapshot cannot leave its node; "": it is leaving, or will by itself.
func (s *server) snapshotStays(view *cluster.View, n *cluster.VolumeSnapshot) string {
	switch {
	case n.Status == cluster.SnapshotCreating, n.Status == cluster.SnapshotRestoring:
		return ""
	case !n.Movable():
		return "this snapshot failed and has no data: delete it"
	case n.Fault != "":
		return n.Fault + " (will retry)"
	case n.File.Next != "", view.SnapshotAwaitsVolume(n):
		return ""
	}
	if why := s.Placer.NoPlaceForVolume(view.SnapshotAsVolume(n)); why != "" {
		return "this snapshot cannot be moved: " + why
	}
	return ""
}

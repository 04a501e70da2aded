package clusterapi

import (
	"maps"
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

var DrainNode = httpRoute[DrainRequest, None]("POST /nodes/{node}/drain", forAdmins, classWrite, (*call).drainNode,
	spec{noBarrier: true, summary: "Start a drain", doc: "#nodes"})

// drainNode reads the body itself, because it is optional and may have unknown keys.
func (c *call) drainNode() (err error) {
	var req DrainRequest
	if c.r.ContentLength < 0 || c.r.ContentLength > int64(len("{}")) {
		if req, err = rest.Decode[DrainRequest](c.r); err != nil {
			return err
		}
	}
	return c.setDraining(true, req)
}

var UndrainNode = action("POST /nodes/{node}/undrain", forAdmins, classWrite, (*call).undrainNode,
	spec{summary: "End a drain"})

func (c *call) undrainNode() error { return c.setDraining(false, DrainRequest{}) }

func (c *call) setDraining(on bool, req DrainRequest) error {
	_, err := rest.Update(c.r, c.Backend, func(view *cluster.View) (cluster.Op, error) {
		c.view = view
		n, err := c.pathNode()
		if err != nil {
			return nil, err
		}
		if on && !req.Force && !n.Emptied() {
			if err := c.checkDrain(view, n, cluster.DrainOptions{Cold: req.Cold}, "", " `kilonova node drain --force` begins anyway."); err != nil {
				return nil, err
			}
		}
		service := n.Service
		service.Draining, service.DrainCold = on, req.Cold
		return &cluster.SetNodeService{ID: n.ID, Service: service, Revision: n.Revision}, nil
	})
	return err
}

// How many instances are named that cannot leave a node, and whose copies are to.
const (
	maxHeld   = 50
	maxCopied = 1000
)

// drainOf says how far a node is drained. It also counts what a roll's drain leaves in place, because the node is not
// empty without that.
func (s *server) drainOf(view *cluster.View, n *cluster.Node) *Drain {
	d := &Drain{Blockers: []string{}, ReplicaInstances: []cluster.InstanceID{}, BlockerTypes: map[string]string{},
		Cold: n.Service.DrainCold, held: map[string]bool{}}
	conditions := cluster.DrainConditions{
		Down:     !s.Members.Members()[n.ID].Up,
		Obstacle: func(it cluster.DrainItem) string { return s.obstacle(view, it) },
	}
	for _, it := range view.DrainItems(n.ID, cluster.DrainOptions{Cold: d.Cold}, conditions) {
		d.count(it)
	}
	s.drainProtection(d, view, n.ID)
	drainServerSnapshots(d, view, n.ID)
	for i, line := range d.Blockers {
		d.Blockers[i] = view.ReplaceHosts(line, "")
	}
	return d
}

// obstacle says why the move of an item would be refused or find no node now, without reserving anything.
func (s *server) obstacle(view *cluster.View, it cluster.DrainItem) (why string) {
	switch it.Kind {
	case cluster.DrainServer:
		if err := view.Fork().Try(&cluster.BeginMove{ID: it.Server.ID, Operation: "check", What: it.Move, Drain: true}); err != nil {
			return err.Error()
		}
	case cluster.DrainReplica:
		return s.Placer.NoPlaceForCopy(it.Server)
	case cluster.DrainStandby:
		if s.Drains != nil {
			return s.Drains.NoPlaceForStandbyCopy(it.Standby)
		}
	case cluster.DrainSnapshot:
		if why = s.Placer.NoPlaceForVolume(view.SnapshotAsVolume(it.Snapshot)); why != "" {
			return "this snapshot cannot be moved: " + why
		}
	case cluster.DrainVolume, cluster.DrainVolumeReplica:
		if it.Kind == cluster.DrainVolumeReplica || !it.Volume.File.Copy.Serves() { // A volume can swap with its replica.
			return s.Placer.NoPlaceForVolume(it.Volume)
		}
	}
	return ""
}

// count adds an item to the numbers, and to the blockers if it is stuck.
func (d *Drain) count(it cluster.DrainItem) {
	add := func(left, stuck *int, objectType, prefix string) {
		if *left++; it.Why != "" {
			*stuck++
			d.name(objectType, it.ID, prefix+it.Why)
		}
	}
	switch it.Kind {
	case cluster.DrainServer:
		if add(&d.Left, &d.Stuck, "server", ""); it.Moving {
			d.Moving++
		} else if it.Busy {
			d.Busy++
		}
	case cluster.DrainReplica:
		add(&d.Replicas, &d.ReplicasStuck, "server", "its replica cannot be moved: ")
		if len(d.ReplicaInstances) < maxCopied {
			d.ReplicaInstances = append(d.ReplicaInstances, it.Server.ID)
		}
	case cluster.DrainStandby:
		for _, m := range it.Standby.Members {
			d.count(cluster.DrainItem{Kind: string(m.Kind), ID: m.ID, Why: it.Why})
		}
	case cluster.DrainVolumeReplica:
		add(&d.Volumes, &d.VolumesStuck, "volume", "the replica of this volume cannot be moved: ")
	default:
		add(&d.Volumes, &d.VolumesStuck, it.Kind, "")
	}
}

// name names something that cannot leave.
func (d *Drain) name(objectType, id, why string) {
	if d.held[id] = true; len(d.Blockers) < maxHeld {
		d.BlockerTypes[id] = objectType
		d.Blockers = append(d.Blockers, id+": "+why)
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

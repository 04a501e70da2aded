package health

import (
	"slices"
	"strings"

	"github.com/kilonova/kilonova/cluster"
)

// ZonePlacer is a Placer that can forecast the loss of a zone. Without one, no server is said to fail over from a zone.
type ZonePlacer interface {
	// WithoutNodes is WithoutNode for nodes that are lost together.
	WithoutNodes(nodes []cluster.NodeID) map[cluster.InstanceID]cluster.NodeID

	// NoPlaceInOtherZone says why an instance's replica cannot leave the instance's zone, or "" if it can.
	NoPlaceInOtherZone(in *cluster.Instance) (why string)
}

// Zone is an availability zone that may be lost as a whole.
type Zone struct {
	Name        string
	Nodes       []cluster.NodeID
	KeepsQuorum bool // the other zones do

	without *Judge // for which its nodes are down
}

// Zones returns the zones of all nodes by name, or nothing if the hosts are in one zone.
func (j *Judge) Zones() []*Zone {
	if j.zoneOf != nil {
		return j.zones
	}
	byName, withHosts, down := map[string]*Zone{}, map[string]bool{}, []cluster.NodeID(nil)
	j.zoneOf = map[cluster.NodeID]*Zone{}
	for n := range j.View.Nodes() {
		name := j.View.ZoneOf(n)
		if byName[name] == nil {
			byName[name] = &Zone{Name: name}
			j.zones = append(j.zones, byName[name])
		}
		z := byName[name]
		if z.Nodes, j.zoneOf[n.ID] = append(z.Nodes, n.ID), z; !n.Witness {
			withHosts[name] = true
		}
		if n.Lost != nil { // Gossip may still hear of it by way of a witness.
			down = append(down, n.ID)
		}
	}
	if len(withHosts) < 2 {
		j.zones = nil
		clear(j.zoneOf)
	}
	slices.SortFunc(j.zones, func(a, b *Zone) int { return strings.Compare(a.Name, b.Name) })
	for _, z := range j.zones {
		z.KeepsQuorum = j.KeepsQuorum(slices.Concat(z.Nodes, down)...)
		z.without = &Judge{
			View: j.View, Now: j.Now, Placer: &zoneForecast{Placer: j.Placer, nodes: z.Nodes},
			Down:        func(id cluster.NodeID) bool { return j.zoneOf[id] == z || j.Down(id) },
			KeepsQuorum: func(...cluster.NodeID) bool { return z.KeepsQuorum },
		}
	}
	return j.zones
}

// zoneForecast is a Placer for which each node of a zone is lost with all the others.
type zoneForecast struct {
	Placer
	nodes []cluster.NodeID
	fates map[cluster.InstanceID]cluster.NodeID
}

func (f *zoneForecast) WithoutNode(cluster.NodeID) map[cluster.InstanceID]cluster.NodeID {
	if p, ok := f.Placer.(ZonePlacer); ok && f.fates == nil {
		f.fates = p.WithoutNodes(f.nodes)
	}
	return f.fates
}

// OnlyZoneOf returns the zone that has all copies of an image, or nil.
func (j *Judge) OnlyZoneOf(img *cluster.Image) (only *Zone) {
	if len(j.Zones()) == 0 || img.Data == nil {
		return nil
	}
	for _, id := range img.Data.Nodes {
		if z := j.zoneOf[id]; z != nil && !j.isDown(id) {
			if only != nil && only != z {
				return nil
			}
			only = z
		}
	}
	return only
}

// zoneOfDisk returns the zone that a disk needs, or nil. in is nil for a detached volume.
func (j *Judge) zoneOfDisk(d *Disk, in *cluster.Instance) *Zone {
	switch {
	case in != nil && in.Node != "":
		return j.zoneOf[in.Node]
	case d.Volume == nil:
		if img, ok := j.View.Image(in.Mode.Shelved); ok {
			return j.OnlyZoneOf(img)
		}
	case !d.Volume.Backend().ClusterWide():
		return j.zoneOf[d.Volume.File.Node]
	}
	return nil
}

// judgeZone asks what the loss of a host would cost if all hosts of the zone were down. way is nil for a detached volume.
func (j *Judge) judgeZone(r *Report, way *serverReturn) {
	if len(j.Zones()) == 0 {
		return
	}
	var in *cluster.Instance
	if way != nil {
		in = way.server
	}
	for i := range r.Disks {
		d := &r.Disks[i]
		r.Shared = r.Shared || d.Volume != nil && d.Volume.Backend().ClusterWide()
		if d.Disposable {
			continue
		}
		loss, z := d.HostLoss, j.zoneOfDisk(d, in)
		switch {
		case z == nil:
		case in == nil:
			loss = z.without.lossOf(d, nil)
		case d.Volume == nil && in.Node == "": // Its image is lost.
			loss = restoreOf(d.LastBackup)
		default:
			loss = z.without.lossOf(d, &serverReturn{in, way.plan, z.without.usableReplica(in)})
		}
		if r.ZoneLoss.Outcome != "" {
			loss = r.ZoneLoss.with(loss)
		}
		if r.ZoneLoss = loss; r.Zone == nil {
			r.Zone = z
		}
	}
	if r.Zone != nil {
		j.findZoneGap(r, in)
	}
	if r.Shared && (r.ZoneLoss.Outcome == Intact || r.ZoneLoss.Outcome == FailsOver) {
		r.ZoneLoss.Outcome = Unknown
	}
}

// findZoneGap adds what keeps a server or a volume that survives its host from surviving its zone.
func (j *Judge) findZoneGap(r *Report, in *cluster.Instance) {
	var failover Failover
	if r.HostLoss.Outcome == FailsOver && r.ZoneLoss.Outcome == Intact {
		if failover = r.Zone.without.Failover(in); failover.State == Protected {
			r.ZoneLoss.Outcome = FailsOver
		}
	}
	bound, waiting := zoneBound, StillOneZone
	if in == nil {
		bound, waiting = volumeZoneBound, volumeStillOneZone
	}
	survives := func(l Loss) bool { return l.Outcome == Intact || l.Outcome == FailsOver }
	switch full := failover.Obstacle == NoCapacity; {
	case !survives(r.HostLoss) || survives(r.ZoneLoss) && !full:
	case in != nil && in.Spec.Scheduling.Zone != "", in == nil && r.Disks[0].Volume.Traits.Zone != "":
		r.add(bound, "")
	case full:
		r.add(zoneFull, "")
	case j.View.SpreadsCopies():
		r.add(waiting, "")
	}
}

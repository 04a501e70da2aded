package clusterapi

import (
	"slices"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/internal/usertext"
)

// Removal is what would become of what a node has, if it were removed by force now.
type Removal struct {
	Failover     []AffectedInstance `json:"failover"`      // instances that are started elsewhere; with a reason: not before somebody has said that the node is down
	Lost         []AffectedInstance `json:"lost"`          // instances that end in error, and why
	ReplicasLost []AffectedInstance `json:"replicas_lost"` // instances on other nodes whose only current copy is here
	Volumes      []string           `json:"volumes"`       // volumes that are here alone, by ID

	Snapshots []string `json:"snapshots"` // volume snapshots that are here, by ID; they have no second copy

	ServerSnapshots []string `json:"server_snapshots"` // snapshots of servers that have files here, by ID

	Images []Ref `json:"images"` // whose data is here alone, or that need one of Snapshots

	LostVolumes []Ref `json:"lost_volumes"` // Volumes, with their names

	// LastCopies are the servers that are not on the node, and have disks there that exist nowhere else.
	LastCopies []AffectedInstance `json:"last_copies"`

	Refetched []Ref `json:"refetched"` // servers and volumes that their standbys fetch again
}

// AffectedInstance is an instance that the removal of a node affects.
type AffectedInstance struct {
	ID   cluster.InstanceID `json:"id"`
	Name string             `json:"name"`
	Why  string             `json:"why,omitempty"`
}

var ShowRemoval = route("GET /nodes/{node}/removal", forAdmins, classRead, (*call).removal,
	spec{reply: "removal", summary: "Preview a forced removal", doc: "#removal-preview"})

func (c *call) removal() (Removal, error) {
	n, err := c.pathNode()
	if err != nil {
		return Removal{}, err
	}
	out := Removal{Failover: []AffectedInstance{}, Lost: []AffectedInstance{}, ReplicasLost: []AffectedInstance{}, Volumes: []string{}, Snapshots: []string{}}
	copies := c.view.StandbyCopiesOn(n.ID)
	out.LostVolumes, out.Images, out.LastCopies, out.Refetched = []Ref{}, []Ref{}, []AffectedInstance{}, refetched(copies)
	isRefetched := func(id string) bool { standby, ok := copies.Of(id); return ok && standby.Lost == "" }
	for in := range c.view.InstancesOn(n.ID) {
		if in.Wanted == cluster.WantDeleted || isRefetched(string(in.ID)) {
			continue
		}
		goesOn, why := c.view.Outlives(in)
		if standby, ok := copies.Of(string(in.ID)); ok {
			why = standby.Lost
		}
		why = c.view.ReplaceHosts(why, "")
		if goesOn {
			out.Failover = append(out.Failover, AffectedInstance{in.ID, in.Spec.Name, why})
		} else {
			out.Lost = append(out.Lost, AffectedInstance{in.ID, in.Spec.Name, why})
		}
	}
	for in := range c.view.CopiesOn(n.ID) {
		out.ReplicasLost = append(out.ReplicasLost, AffectedInstance{in.ID, in.Spec.Name, ""})
	}
	for v := range c.view.VolumesOn(n.ID) {
		if !v.Backend().ClusterWide() && !v.File.Remove && !c.view.VolumeOutlives(v) && !isRefetched(string(v.ID)) {
			out.loseVolume(Ref{ID: string(v.ID), Name: v.Name})
		}
	}
	out.addLastCopies(c.view, n)
	for snapshot := range c.view.SnapshotsOn(n.ID) {
		if !snapshot.OnOneNode() || snapshot.File.Remove {
			continue
		}
		out.Snapshots = append(out.Snapshots, string(snapshot.ID))
		if snapshot.For == nil {
			continue
		}
		if image, ok := c.view.Image(snapshot.For.Image); ok && !slices.Contains(out.Images, Ref{ID: string(image.ID), Name: image.Name}) {
			out.Images = append(out.Images, Ref{ID: string(image.ID), Name: image.Name})
		}
	}
	out.ServerSnapshots = []string{}
	for snapshot := range c.view.ServerSnapshots("") {
		if snapshot.DependsOn(n.ID) {
			out.ServerSnapshots = append(out.ServerSnapshots, snapshot.ID)
		}
	}
	return out, nil
}

func (r *Removal) loseVolume(v Ref) {
	if !slices.Contains(r.Volumes, v.ID) {
		r.Volumes, r.LostVolumes = append(r.Volumes, v.ID), append(r.LostVolumes, v)
	}
}

// addLastCopies adds the data that only a node has of images, and of servers and volumes that are elsewhere.
func (r *Removal) addLastCopies(view *cluster.View, n *cluster.Node) {
	for _, c := range view.SoleCopiesOn(n) {
		in, isServer := view.Instance(cluster.InstanceID(c.ID))
		v, isVolume := view.Volume(cluster.VolumeID(c.ID))
		switch {
		case c.Type == "server" && isServer && in.Node != n.ID:
			r.LastCopies = append(r.LastCopies, AffectedInstance{ID: in.ID, Name: c.Name})
		case c.Type == "volume" && isVolume && v.File.Node != n.ID:
			r.loseVolume(Ref{ID: c.ID, Name: c.Name})
		case c.Type == "image":
			r.Images = append(r.Images, Ref{ID: c.ID, Name: c.Name})
		}
	}
}

// refetched lists the servers and volumes that their standbys would fetch again after the loss of their node.
func refetched(copies cluster.StandbyCopies) []Ref {
	all := []Ref{}
	for _, c := range copies {
		for _, m := range c.Members {
			if c.Lost == "" {
				all = append(all, Ref{ID: m.ID, Name: m.Name})
			}
		}
	}
	return all
}

var RemoveNode = action("DELETE /nodes/{node}?force", forAdmins, classWrite, (*call).removeNode,
	spec{summary: "Remove a node. `?force=true` also removes one that is up, has servers or holds replicas."})

func (c *call) removeNode() error {
	n, err := c.pathNode()
	if err != nil {
		return err
	}
	force, _ := usertext.Bool(c.r.URL.Query().Get("force")) // Anything else means no.
	members := c.Members.Members()
	if n.ID == c.Self && isLastUp(c.view, members, n.ID) {
		return cluster.Errorf(cluster.Conflict,
			"No other node is reachable, so removing node %s would destroy the cluster: bring another node back first.", n.Name)
	}
	if members[n.ID].Up && !force && n.ID != c.Self {
		return cluster.Errorf(cluster.Conflict,
			"Node %s is up: stop it with `kilonova node leave` there, or force its removal (--force).", n.Name).
			Plainly("Node %s is up. Stop it first, or force its removal.", n.Name)
	}
	_, err = rest.Change(c.r, c.Backend, &cluster.RemoveNode{ID: n.ID, Force: force, Copies: true, Writers: true})
	return err
}

// isLastUp tells whether there are other nodes, and none of them answers.
func isLastUp(view *cluster.View, members map[cluster.NodeID]Member, id cluster.NodeID) bool {
	others := 0
	for n := range view.Nodes() {
		if n.ID == id {
			continue
		}
		if others++; members[n.ID].Up {
			return false
		}
	}
	return others > 0
}

package clusterapi

import (
	"cmp"
	"net/http"
	"slices"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/osapi"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/httpapi/restore"
)

// ServerSnapshot is a snapshot of all disks and volumes of a server, as the API shows it.
type ServerSnapshot struct {
	ID          string    `json:"id"`
	Name        string    `json:"name"`
	Description string    `json:"description"`
	ServerID    string    `json:"server_id"`
	ServerName  string    `json:"server_name"`
	Status      string    `json:"status"` // creating, available, restoring, moving or error
	Fault       string    `json:"fault"`  // of its creation, its move, its copy, or the last rollback or clone
	SizeGiB     int64     `json:"size_gib"`
	Quiesced    bool      `json:"quiesced"`
	Created     time.Time `json:"created"`

	ServerStatus string `json:"server_status"` // as in Nova

	// The size that the server had, and that a clone gets.
	VCPUs      int64   `json:"vcpus"`
	MemoryMiB  int64   `json:"memory_mib"`
	VolumesGiB []int64 `json:"volumes_gib,omitempty"`

	VolumeIDs []string `json:"volume_ids,omitempty"` // a rollback needs these volumes attached

	SurvivesHost bool `json:"survives_host"` // it stays usable if any one host is lost
	Copying      bool `json:"copying"`       // to the host of its server's replica

	ScheduleID string `json:"schedule_id,omitempty"` // of the snapshot schedule that took it
}

// NewServerSnapshot is the body of a request to take a snapshot, below the key "server_snapshot".
type NewServerSnapshot struct {
	Server      string `json:"server"` // a name or an ID
	Name        string `json:"name"`
	Description string `json:"description,omitempty"`
}

// NewClone is the body of a request to create a server from another or from a snapshot, below the key "clone".
type NewClone struct {
	Name string `json:"name"`
	Pool string `json:"pool,omitempty"`

	// These replace what the snapshot has. All are IDs or names.
	Flavor   string    `json:"flavor,omitempty"`
	Networks *[]string `json:"networks,omitempty"` // The pointer keeps the struct comparable.

	HA *bool `json:"ha,omitempty"` // as in ProtectionChange; by default as the original or the project has it
}

func (c *call) renderServerSnapshot(n *cluster.ServerSnapshot) ServerSnapshot {
	out := ServerSnapshot{
		ID: n.ID, Name: n.Name, Description: n.Description, ServerID: string(n.Server), Status: string(n.Status),
		Fault: cmp.Or(n.Fault, n.Files.MoveFault), Quiesced: n.Quiesced, Created: n.Created.Std(), ScheduleID: n.Schedule,
	}
	out.SizeGiB, _ = n.SizeGiB()
	out.SurvivesHost = c.view.ServerSnapshotSurvives(n)
	for _, one := range n.Files.Copies {
		out.Fault, out.Copying = cmp.Or(out.Fault, one.Fault), out.Copying || !one.Complete && one.Fault == ""
	}
	out.Fault = rest.MessageFor(c.view, c.admin, out.Fault)
	if in, ok := c.view.Instance(n.Server); ok {
		out.ServerName, out.ServerStatus = in.Spec.Name, osapi.ServerStatus(in)
	}
	if n.Saved != nil && n.Saved.Server != nil {
		out.VCPUs, out.MemoryMiB = n.Saved.Server.Spec.Flavor.VCPUs, n.Saved.Server.Spec.Flavor.MemoryMiB
		for _, v := range n.Saved.Volumes {
			out.VolumeIDs = append(out.VolumeIDs, string(v.ID))
		}
	}
	for _, d := range n.Disks {
		if d.Type != "" {
			out.VolumesGiB = append(out.VolumesGiB, d.SizeGiB)
		}
	}
	if n.Status == cluster.ServerSnapshotAvailable && c.view.ServerSnapshotInUse(n.ID) {
		out.Status = "restoring"
	} else if n.Files.Next.Node != "" {
		out.Status = "moving"
	}
	return out
}

// pathSnapshot finds the snapshot in the path. A snapshot exists only once all nodes know the
// commands.
func (c *call) pathSnapshot() (*cluster.ServerSnapshot, error) {
	text := rest.Param(c.r, "snapshot")
	id, _ := rest.CanonicalUUID(text)
	if n, ok := c.view.ServerSnapshot(id); ok && c.sees(n.Project) && n.Status != cluster.ServerSnapshotDeleted {
		return n, nil
	}
	return nil, notFound("Snapshot", text)
}

var ShowServerSnapshot = route("GET /server-snapshots/{snapshot}", forReaders, classRead, (*call).showServerSnapshot,
	spec{reply: "server_snapshot", summary: "Show a snapshot", doc: "#server-snapshots"})

func (c *call) showServerSnapshot() (ServerSnapshot, error) {
	n, err := c.pathSnapshot()
	if err != nil {
		return ServerSnapshot{}, err
	}
	return c.renderServerSnapshot(n), nil
}

var ListServerSnapshots = route("GET /server-snapshots?server&project_id&all_projects", forReaders, classRead, (*call).listServerSnapshots,
	spec{reply: "server_snapshots", summary: "List snapshots of servers", doc: "#server-snapshots"})

func (c *call) listServerSnapshots() ([]ServerSnapshot, error) {
	project, err := c.listedProject()
	if err != nil {
		return nil, err
	}
	var server cluster.InstanceID
	if text := c.r.URL.Query().Get("server"); text != "" {
		in, err := c.findServer(text, project)
		if err != nil {
			return nil, err
		}
		server, project = in.ID, in.Project
	}
	all := []ServerSnapshot{}
	for n := range c.view.ServerSnapshots(server) {
		if c.sees(n.Project) && (project == "" || n.Project == project) {
			all = append(all, c.renderServerSnapshot(n))
		}
	}
	slices.SortStableFunc(all, func(a, b ServerSnapshot) int { return b.Created.Compare(a.Created) })
	return all, nil
}

var CreateServerSnapshot = bodyRoute("POST /server-snapshots", forMembers, classWrite, (*call).createServerSnapshot,
	spec{body: "server_snapshot", reply: "server_snapshot", status: http.StatusAccepted,
		summary: "Take a snapshot of a server", doc: "#server-snapshots"})

func (c *call) createServerSnapshot(req NewServerSnapshot) (ServerSnapshot, error) {
	if req.Server == "" {
		return ServerSnapshot{}, cluster.Errorf(cluster.Invalid, "A snapshot needs a server.")
	}
	in, err := c.findServer(req.Server, c.project)
	if err != nil {
		return ServerSnapshot{}, err
	}
	id, err := c.change(&cluster.CreateServerSnapshot{
		ID: rest.NewUUID(), Server: in.ID, Name: req.Name, Description: req.Description,
	})
	if err != nil {
		return ServerSnapshot{}, err
	}
	n, ok := c.view.ServerSnapshot(id)
	if !ok {
		return ServerSnapshot{}, notFound("Snapshot", id)
	}
	return c.renderServerSnapshot(n), nil
}

var DeleteServerSnapshot = action("DELETE /server-snapshots/{snapshot}", forMembers, classWrite, (*call).deleteServerSnapshot,
	spec{summary: "Delete a snapshot, or cancel its creation"})

func (c *call) deleteServerSnapshot() error {
	n, err := c.pathSnapshot()
	if err != nil {
		return c.unlessRepeated(err)
	}
	_, err = c.change(&cluster.DeleteServerSnapshot{ID: n.ID})
	return err
}

var RollBackServer = route("POST /server-snapshots/{snapshot}/rollback", forMembers, classWrite, (*call).rollBackServer,
	spec{reply: "restore", status: http.StatusAccepted,
		summary: "Roll the server back to a snapshot", doc: "#server-snapshots"})

func (c *call) rollBackServer() (Restore, error) {
	n, err := c.pathSnapshot()
	if err != nil {
		return Restore{}, err
	}
	id, err := c.change(&cluster.RollBackServer{ID: rest.NewUUID(), Snapshot: n.ID, By: c.by()})
	return Restore{ServerID: id}, err
}

func readClone(read lateBody[NewClone]) (*NewClone, error) {
	asked, err := read()
	if err != nil {
		return nil, err
	}
	asked.Networks = cmp.Or(asked.Networks, &[]string{})
	switch {
	case asked.Name == "":
		return nil, cluster.Errorf(cluster.Invalid, "A clone needs a name.")
	case len(*asked.Networks) > maxRestoreReferences || slices.Contains(*asked.Networks, ""):
		return nil, cluster.Errorf(cluster.Invalid, "A clone takes at most %d networks, each by its ID or name.", maxRestoreReferences)
	}
	return &asked, nil
}

var CloneServer = lateBodyRoute("POST /instances/{instance}/clone", forMembers, classWrite, (*call).cloneServer,
	spec{body: "clone", reply: "restore", status: http.StatusAccepted,
		summary: "Clone a server as it is now", doc: "#server-snapshots"})

// cloneServer clones a server as it is now. It plans the clone from a dry run of the snapshot.
func (c *call) cloneServer(read lateBody[NewClone]) (Restore, error) {
	asked, err := readClone(read)
	if err != nil {
		return Restore{}, err
	}
	if rest.Repeats(c.r, c.view) { // The first attempt's snapshot would fail the dry run. Its result is remembered.
		id, err := c.change(&cluster.CloneServer{})
		return Restore{ServerID: id}, err
	}
	in, err := c.findServer(rest.Param(c.r, "instance"), c.project)
	if err != nil {
		return Restore{}, err
	}
	id := rest.NewUUID()
	take := &cluster.CreateServerSnapshot{ID: id, Server: in.ID, Name: "clone-" + id[:8], Description: "Temporary, for a clone"}
	run, err := withoutStorageLimit(c.view, in.Project, take) // The clone's refusal counts its volumes too.
	if err != nil {
		return Restore{}, err
	}
	begun, _ := run.Local().ServerSnapshot(id)
	taken := *begun
	taken.Status = cluster.ServerSnapshotAvailable
	return c.clone(&taken, asked, take)
}

var CloneSnapshot = lateBodyRoute("POST /server-snapshots/{snapshot}/clone", forMembers, classWrite, (*call).cloneSnapshot,
	spec{body: "clone", reply: "restore", status: http.StatusAccepted,
		summary: "Create a server from a snapshot", doc: "#server-snapshots"})

func (c *call) cloneSnapshot(read lateBody[NewClone]) (Restore, error) {
	n, err := c.pathSnapshot()
	if err != nil {
		return Restore{}, err
	}
	asked, err := readClone(read)
	if err != nil {
		return Restore{}, err
	}
	if n.Status != cluster.ServerSnapshotAvailable {
		return Restore{}, cluster.Errorf(cluster.Conflict, "Snapshot %q is not available: its status is %s.", n.Name, n.Status)
	}
	return c.clone(n, asked, nil)
}

// clone creates a server from a snapshot, which exists unless take is set.
func (c *call) clone(n *cluster.ServerSnapshot, asked *NewClone, take *cluster.CreateServerSnapshot) (Restore, error) {
	planner := &restore.Planner{View: c.view, Backup: n.AsBackup(), Project: n.Project, By: c.by(), Admin: c.admin, Clone: true, Pool: asked.Pool}
	planner.By.User = cmp.Or(planner.By.User, n.Saved.Server.User, socketUser)
	changes := restore.ServerChanges{Name: asked.Name, Flavor: asked.Flavor}
	for _, network := range *asked.Networks {
		changes.Networks = append(changes.Networks, restore.NIC{Network: network})
	}
	as, err := planner.ToNewServer(changes)
	if err == nil {
		err = c.protectClone(as, asked.HA)
	}
	if err != nil {
		return Restore{}, err
	}
	// The clone is built where the snapshot is.
	pool, named := c.view.Pool(asked.Pool)
	if host, ok := c.view.Node(n.Files.At.Node); ok && named && n.PlaceOn(host.ID) != 0 && !host.ReachesBackend(pool) {
		return Restore{}, cluster.Errorf(cluster.Conflict, "A clone is built on the host of its snapshot, which does not have the pool %s.", pool.Name())
	}
	rest.AuditDetail(c.r, "The clone is named "+asked.Name+".")
	id, err := c.createIfItFits(&cluster.CloneServer{As: *as, Take: take}, as.Server.ID)
	return Restore{ServerID: id, Warning: planner.Warning()}, err
}

// drainServerSnapshots counts the snapshots that have yet to follow their servers off a node.
func drainServerSnapshots(d *Drain, view *cluster.View, node cluster.NodeID) {
	for n := range view.ServerSnapshots("") {
		if !n.DependsOn(node) {
			continue
		}
		d.Volumes++
		why := n.Files.MoveFault
		if in, ok := view.Instance(n.Server); ok && in.Node == "" {
			why = "its server has no host, so unshelve the server or delete the snapshot"
		} else if d.held[string(n.Server)] {
			why = "it follows its server, which cannot move"
		}
		if why != "" {
			d.VolumesStuck++
			d.name("server_snapshot", n.ID, "this server snapshot cannot be moved: "+why)
		}
	}
}

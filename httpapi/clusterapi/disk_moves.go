package clusterapi

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// DiskMove is the move of one disk to another pool, as the API shows it.
type DiskMove struct {
	ID             string     `json:"id"`
	ServerID       string     `json:"server_id"`
	ServerName     string     `json:"server_name"`
	Disk           string     `json:"disk"` // root, swap and so on, or a volume's name or ID
	VolumeID       string     `json:"volume_id"`
	From           string     `json:"from"`
	To             string     `json:"to"`
	SizeGiB        int64      `json:"size_gib"`
	Status         string     `json:"status"`   // queued, copying, switching, done, failed or cancelled
	Progress       int        `json:"progress"` // per cent
	CopiedBytes    int64      `json:"copied_bytes"`
	TotalBytes     int64      `json:"total_bytes"`
	BytesPerSecond int64      `json:"bytes_per_second"`
	Fault          string     `json:"fault"`
	Created        time.Time  `json:"created"`
	Finished       *time.Time `json:"finished,omitempty"`
}

// DiskMoves is a list of moves, oldest first.
type DiskMoves struct {
	Moves   []DiskMove `json:"disk_moves"`
	Warning string     `json:"warning,omitempty"` // what new moves mean for the server's replica
}

// NewDiskMove is the body of a request to move a server's disks, or a volume. All are names or IDs.
type NewDiskMove struct {
	Server         string   `json:"server,omitempty"`
	Volume         string   `json:"volume,omitempty"`
	Disks          []string `json:"disks,omitempty"` // of the server; empty: all
	Pool           string   `json:"pool"`
	BytesPerSecond int64    `json:"bytes_per_second,omitempty"`
	AllowNoHA      bool     `json:"allow_no_ha,omitempty"`
}

func renderDiskMove(view *cluster.View, m *cluster.DiskMove, admin bool) DiskMove {
	out := DiskMove{
		ID: m.ID, ServerID: string(m.Instance), Disk: m.Disk, VolumeID: string(m.Volume), From: m.From, To: m.To.Pool, SizeGiB: m.SizeGiB,
		Status: string(m.State), CopiedBytes: m.CopiedBytes, TotalBytes: m.TotalBytes, BytesPerSecond: m.BytesPerSecond,
		Fault: rest.MessageFor(view, admin, m.Fault), Created: m.Created.Std(), Finished: optionalTime(m.Finished),
	}
	if admin {
		out.Fault = cmp.Or(m.Run.Error, m.Fault)
	}
	if m.Switched() {
		out.Status, out.Progress = string(cluster.DiskMoveDone), 100
	} else if m.TotalBytes > 0 {
		out.Progress = int(100 * m.CopiedBytes / m.TotalBytes)
	}
	if in, ok := view.Instance(m.Instance); ok && in.Project == m.Project {
		out.ServerName = in.Spec.Name
	}
	if v, ok := view.Volume(m.Volume); ok && v.Project == m.Project {
		out.Disk = cmp.Or(v.Replaces(), v.Name, m.Disk)
	}
	return out
}

var ListDiskMoves = route("GET /disk-moves?server&volume&project_id&all_projects", forReaders, classRead, (*call).listDiskMoves,
	spec{summary: "List pending and recent moves of disks"})

func (c *call) listDiskMoves() (DiskMoves, error) {
	project, err := c.listedProject()
	if err != nil {
		return DiskMoves{}, err
	}
	wanted := func(m *cluster.DiskMove) bool { return project == "" || m.Project == project }
	if query := c.r.URL.Query(); query.Get("server") != "" {
		in, err := c.findServer(query.Get("server"), project)
		if err != nil {
			return DiskMoves{}, err
		}
		wanted = func(m *cluster.DiskMove) bool { return m.Instance == in.ID }
	} else if query.Get("volume") != "" {
		v, err := c.findVolumeIn(query.Get("volume"), project)
		if err != nil {
			return DiskMoves{}, err
		}
		wanted = func(m *cluster.DiskMove) bool { return m.Volume == v.ID }
	}
	out := DiskMoves{Moves: []DiskMove{}}
	for _, m := range slices.SortedStableFunc(c.view.DiskMoves(), func(a, b *cluster.DiskMove) int {
		return cmp.Or(cmp.Compare(a.Created, b.Created), a.Run.Order-b.Run.Order)
	}) {
		if c.sees(m.Project) && wanted(m) {
			out.Moves = append(out.Moves, renderDiskMove(c.view, m, c.admin))
		}
	}
	return out, nil
}

func (c *call) findDiskMove() (*cluster.DiskMove, error) {
	id := rest.Param(c.r, "move")
	if m, ok := c.view.DiskMove(id); ok && c.sees(m.Project) {
		return m, nil
	}
	return nil, notFound("Disk move", id)
}

var ShowDiskMove = route("GET /disk-moves/{move}", forReaders, classRead, (*call).showDiskMove,
	spec{summary: "Show the move of a disk"})

func (c *call) showDiskMove() (DiskMove, error) {
	m, err := c.findDiskMove()
	if err != nil {
		return DiskMove{}, err
	}
	return renderDiskMove(c.view, m, c.admin), nil
}

var CancelDiskMove = route("POST /disk-moves/{move}/cancel", forMembers, classWrite, (*call).cancelDiskMove,
	spec{summary: "Cancel a move and those that wait for it"})

func (c *call) cancelDiskMove() (DiskMove, error) {
	m, err := c.findDiskMove()
	if err != nil {
		return DiskMove{}, err
	}
	if m.IgnoreQuota && !c.admin {
		return DiskMove{}, cluster.Errorf(cluster.Forbidden, "An administrator started this move, and only an administrator can cancel it.")
	}
	if _, err := c.change(&cluster.CancelDiskMove{ID: m.ID}); err != nil {
		return DiskMove{}, err
	}
	return c.showDiskMove()
}

var MoveDisks = bodyRoute("POST /disk-moves", forMembers, classWrite, (*call).moveDisks,
	spec{status: http.StatusAccepted, summary: "Move a server's disks, or a volume, to another pool"})

func (c *call) moveDisks(body NewDiskMove) (_ DiskMoves, err error) {
	op := &cluster.MoveDisks{
		ID: rest.NewUUID(), Pool: body.Pool, BytesPerSecond: body.BytesPerSecond, AllowNoHA: body.AllowNoHA, Admin: c.admin, User: c.user,
	}
	if op.Instance, op.Disks, err = c.findMovedDisks(body.Server, body.Volume, body.Disks); err != nil {
		return DiskMoves{}, err
	}
	if body.Pool == "" {
		return DiskMoves{}, cluster.Errorf(cluster.Invalid, "A move needs a pool.")
	}
	if pool, exists := c.view.Pool(body.Pool); exists && !c.admin { // Apply would first say how full the pool is.
		if t, ok := c.view.PoolVolumeType(pool); !ok || !t.OpenTo(c.project) {
			return DiskMoves{}, cluster.Errorf(cluster.Forbidden, "The pool %s has no volume type that the project may use.", pool.Name())
		}
	}
	res, err := rest.Change(c.r, c.Backend, op)
	if err != nil {
		return DiskMoves{}, err
	}
	out, view := DiskMoves{Moves: []DiskMove{}}, c.Backend.Local()
	for _, id := range res.IDs {
		if m, ok := view.DiskMove(id); ok {
			out.Moves, out.Warning = append(out.Moves, renderDiskMove(view, m, c.admin)), cmp.Or(out.Warning, replicaWarning(view, m))
		}
	}
	return out, nil
}

// replicaWarning tells the user of a move that the server will be without its replica, or returns "".
func replicaWarning(view *cluster.View, m *cluster.DiskMove) string {
	in, ok := view.Instance(m.Instance)
	switch from, _ := view.Pool(m.From); {
	case !ok || !view.AsksReplica(in) && !in.Spec.AsksReplica() || from.ClusterWide() && m.Backend().ClusterWide(),
		m.Run.Replica.Node != "":
		return ""
	case in.Replica != nil && !nodeReaches(view, in.Replica.Node, m.Backend()):
		return "The host of the replica lacks the pool " + m.To.Pool + ". Server " + in.Spec.Name +
			" cannot fail over until it runs with a new replica, and a recovery from the old one needs the pool on that host."
	case m.State == cluster.DiskMoveQueued && !from.ClusterWide() && in.CurrentReplica() != nil:
		return ""
	case m.Run.Live:
		return "Server " + in.Spec.Name + " cannot fail over until its disks have moved and any replica that it needs has been rebuilt."
	}
	return "After the move, server " + in.Spec.Name + " has no current replica until that has been rebuilt."
}

func nodeReaches(view *cluster.View, id cluster.NodeID, b cluster.VolumeBackend) bool {
	n, ok := view.Node(id)
	return ok && n.ReachesBackend(b)
}

func (c *call) findMovedDisks(server, volume string, names []string) (id cluster.InstanceID, disks []string, err error) {
	if (server == "") == (volume == "") || volume != "" && len(names) > 0 {
		return "", nil, cluster.Errorf(cluster.Invalid, "A move needs either a server, with or without disks, or a volume.")
	}
	if volume != "" {
		v, err := c.findVolume(volume)
		if err != nil {
			return "", nil, err
		}
		return "", []string{string(v.ID)}, nil
	}
	in, err := c.findServer(server, c.project)
	if err != nil {
		return "", nil, err
	}
	for _, name := range names {
		disk, err := findServerDisk(c.view, in, name)
		if err != nil {
			return "", nil, err
		}
		disks = append(disks, disk)
	}
	return in.ID, disks, nil
}

// findServerDisk returns the ID of a disk that is named by its role, its device or its volume. Apply
// refuses a name that is none of those.
func findServerDisk(view *cluster.View, in *cluster.Instance, name string) (string, error) {
	device := "/dev/" + strings.TrimPrefix(name, "/dev/")
	var found []string
	for _, d := range view.DisksOf(in) {
		if !d.Volume && (d.Device == device || d.ID == name) {
			found = append(found, d.ID)
		}
	}
	for v, a := range view.VolumesOf(in.ID) {
		if name != "" && (v.Name == name || a.Replaces == name || a.Device == device || a.Boot && name == cluster.RootDiskID) {
			found = append(found, string(v.ID))
		}
	}
	if len(found) > 1 {
		return "", cluster.Errorf(cluster.Conflict, "The server has several disks named %.64q. Name the device, such as vdb, instead.", name)
	}
	return cmp.Or(append(found, name)...), nil
}

// addDiskMoves adds each move as a task of its server, or of its volume if that is detached.
func (l *taskList) addDiskMoves() {
	for m := range l.view.DiskMoves() {
		if !l.sees(m.Project) {
			continue
		}
		shown := renderDiskMove(l.view, m, l.admin)
		t := Task{
			ID: m.ID, Action: "moveDisk", Object: l.object("server", shown.ServerID, shown.ServerName, m.Project), Started: shown.Created,
			Progress: shown.Progress, Message: fmt.Sprintf("Disk %s to pool %s: %s", shown.Disk, shown.To, cmp.Or(shown.Fault, shown.Status)),
		}
		if m.Instance == "" {
			t.Object = l.object("volume", shown.VolumeID, shown.Disk, m.Project)
		}
		l.add(t, m.User, m.Finished, !m.Switched())
	}
}

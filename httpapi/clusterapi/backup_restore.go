package clusterapi

import (
	"cmp"
	"encoding/json"
	"net/http"
	"strings"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/httpapi/restore"
)

// NewRestore is the body of a request to restore a backup, below the key "restore". References are
// IDs or names. What is left out is as it was saved.
type NewRestore struct {
	// Replace overwrites the server or the volume that was saved. It excludes all but VolumeType.
	Replace bool `json:"replace,omitempty"`

	// These are for Replace. Server is one that has taken the saved one's place, or was created from the
	// backup. RollBackVolumes also restores the volumes that have survived the loss of the server's host.
	Server          string `json:"server,omitempty"`
	RollBackVolumes bool   `json:"roll_back_volumes,omitempty"`

	// TakePlace gives the new server the addresses of LostServer, or else of the saved one.
	TakePlace  bool   `json:"take_place,omitempty"`
	LostServer string `json:"lost_server,omitempty"`

	// Instant starts the server from the backup at once, and writes its disks while it runs.
	Instant bool `json:"instant,omitempty"`

	Name       string `json:"name,omitempty"`
	Project    string `json:"project,omitempty"` // only administrators can name another
	VolumeType string `json:"volume_type,omitempty"`
	Pool       string `json:"pool,omitempty"`

	// These are for a new server. An empty list means none.
	Flavor         string           `json:"flavor,omitempty"`
	Networks       []RestoreNetwork `json:"networks,omitzero"`
	SecurityGroups []string         `json:"security_groups,omitzero"`
}

// RestoreNetwork is a network interface of a restored server: a new port on the network UUID, which
// may also be a name, or an existing port. In JSON, a string stands for a network.
type RestoreNetwork struct {
	UUID string `json:"uuid,omitempty"`
	Port string `json:"port,omitempty"`
}

// UnmarshalJSON implements json.Unmarshaler.
func (n *RestoreNetwork) UnmarshalJSON(data []byte) error {
	if json.Unmarshal(data, &n.UUID) == nil {
		return nil
	}
	var fields map[string]string
	if json.Unmarshal(data, &fields) == nil && len(fields) == 1 {
		n.UUID, n.Port = fields["uuid"], fields["port"]
	}
	return nil // plan refuses an entry that names nothing.
}

// Restore is the response to a NewRestore. One of its IDs is set.
type Restore struct {
	ServerID string `json:"server_id,omitempty"`
	VolumeID string `json:"volume_id,omitempty"`
	Warning  string `json:"warning,omitempty"`
}

// maxRestoreReferences limits the networks and the security groups of one request.
const maxRestoreReferences = 64

// socketUser owns what is restored through the local socket if the backup names no user.
const socketUser cluster.UserID = "local"

var RestoreBackup = lateBodyRoute("POST /backups/{backup}/restore", forMembers, classWrite, (*call).restoreBackup,
	spec{body: "restore", reply: "restore", status: http.StatusAccepted, summary: "Restore a backup", doc: "#restores"})

func (c *call) restoreBackup(read lateBody[*NewRestore]) (Restore, error) {
	b, err := c.findBackup(rest.Param(c.r, "backup"))
	if err != nil {
		return Restore{}, err
	}
	req, err := read()
	if err != nil {
		return Restore{}, err
	}
	if err := req.check(b.Kind); err != nil {
		return Restore{}, err
	}
	planner := &restore.Planner{View: c.view, Backup: b, By: c.by(), Admin: c.admin, Pool: req.Pool, Instant: req.Instant}
	planner.By.User = cmp.Or(planner.By.User, b.User, socketUser)
	project, err := c.restoreProject(b, req)
	if err != nil {
		return Restore{}, err
	}
	planner.RestoreInto(project)
	if err := planner.Check(b.Kind); err != nil {
		return Restore{}, err
	}
	if req.TakePlace {
		return c.takePlace(planner, req)
	}
	if req.Replace && b.Kind == cluster.BackupOfServer {
		return c.restoreInPlace(planner, req)
	}
	if b.Kind == cluster.BackupOfVolume {
		op, err := c.planVolumeRestore(planner, req)
		if err != nil {
			return Restore{}, err
		}
		id, err := c.change(op)
		return Restore{VolumeID: id}, err
	}
	op, err := planServerRestore(planner, req)
	if err != nil {
		return Restore{}, err
	}
	id, err := c.createIfItFits(op, op.Server.ID)
	return Restore{ServerID: id, Warning: planner.Warning()}, err
}

func (c *call) takePlace(p *restore.Planner, req *NewRestore) (Restore, error) {
	changes := restore.ServerChanges{Name: req.Name, Flavor: req.Flavor, VolumeType: req.VolumeType}
	var lost cluster.InstanceID
	if req.LostServer != "" {
		in, err := c.findServer(req.LostServer, p.Project)
		if err != nil {
			return Restore{}, err
		}
		lost = in.ID
	}
	op, missed, err := p.InPlaceOf(lost, changes)
	if err != nil {
		return Restore{}, err
	}
	out := Restore{Warning: p.Warning()}
	if len(missed) > 0 {
		out.Warning = strings.TrimSpace(out.Warning + " The server does not get these floating IPs, which were released or are in use: " +
			strings.Join(missed, ", ") + ".")
	}
	out.ServerID, err = c.createIfItFits(op, op.New.Server.ID)
	return out, err
}

func (req *NewRestore) check(kind cluster.BackupKind) error {
	if req == nil {
		return cluster.Errorf(cluster.Invalid, "The request needs the key restore.")
	}
	forServer := req.Flavor != "" || req.Networks != nil || req.SecurityGroups != nil
	switch {
	case kind == cluster.BackupOfCluster:
		return cluster.Errorf(cluster.Invalid, "The cluster's state cannot be restored into a running cluster. "+
			"Fetch it with `kilonova backup restore`, and use `kilonova node init --restore` on a new host.")
	case (req.Server != "" || req.RollBackVolumes) && (!req.Replace || kind != cluster.BackupOfServer):
		return cluster.Errorf(cluster.Invalid, "A server and a rollback of its volumes can be named only for a restore that replaces a server's disks.")
	case req.LostServer != "" && !req.TakePlace:
		return cluster.Errorf(cluster.Invalid, "A lost server can be named only for a restore that takes its place.")
	case req.TakePlace && (kind != cluster.BackupOfServer || req.Replace || req.Project != "" || req.Networks != nil || req.SecurityGroups != nil):
		return cluster.Errorf(cluster.Invalid, "Only a new server can take a server's place, and it keeps the project, networks and security groups.")
	case req.Replace && (forServer || req.Name != "" || req.Project != "" || req.VolumeType != "" && kind == cluster.BackupOfVolume):
		return cluster.Errorf(cluster.Invalid, "What is replaced keeps its name, project, flavor, type, networks and security groups.")
	case req.Replace && req.Pool != "":
		return cluster.Errorf(cluster.Invalid, "What is replaced stays in its pool.")
	case req.Instant && kind == cluster.BackupOfVolume:
		return cluster.Errorf(cluster.Invalid, "Only the backup of a server can be restored instantly.")
	case forServer && kind == cluster.BackupOfVolume:
		return cluster.Errorf(cluster.Invalid, "A flavor, networks and security groups are only for the backup of a server.")
	case max(len(req.Networks), len(req.SecurityGroups)) > maxRestoreReferences:
		return cluster.Errorf(cluster.Invalid, "A restore takes at most %d networks and as many security groups.", maxRestoreReferences)
	}
	return nil
}

// restoreProject returns the project that is asked for, or else the backup's, or else the caller's.
func (c *call) restoreProject(b *cluster.Backup, req *NewRestore) (cluster.ProjectID, error) {
	if req.Project != "" {
		return c.findProject(req.Project)
	}
	if _, exists := c.view.Project(b.Project); exists || req.Replace {
		return b.Project, nil
	}
	if c.project == "" {
		return "", cluster.Errorf(cluster.Invalid, "The backup's project does not exist in this cluster. Give the restore a project.")
	}
	return c.project, nil
}

func planServerRestore(p *restore.Planner, req *NewRestore) (*cluster.RestoreServerBackup, error) {
	changes := restore.ServerChanges{Name: req.Name, Flavor: req.Flavor, VolumeType: req.VolumeType, SecurityGroups: req.SecurityGroups}
	if req.Networks != nil {
		changes.Networks = []restore.NIC{}
	}
	for _, n := range req.Networks {
		if n == (RestoreNetwork{}) {
			return nil, cluster.Errorf(cluster.Invalid, `Each entry of networks is a network's ID or name, {"uuid": ...} or {"port": ...}.`)
		}
		changes.Networks = append(changes.Networks, restore.NIC{Network: n.UUID, Port: n.Port})
	}
	return p.ToNewServer(changes)
}

func (c *call) planVolumeRestore(p *restore.Planner, req *NewRestore) (op *cluster.RestoreVolumeBackup, err error) {
	if !req.Replace {
		op, err = p.ToNewVolume(req.Name, req.VolumeType)
	} else if v, ok := c.view.Volume(cluster.VolumeID(p.Backup.Source.ID)); ok && v.Project == p.Backup.Project {
		op = &cluster.RestoreVolumeBackup{Restore: p.Request(), Volume: v.ID}
	} else {
		err = cluster.Errorf(cluster.Conflict, "Volume %s is no longer in the backup's project. Restore the backup as a new volume.",
			p.Backup.Source.ID)
	}
	if err != nil {
		return nil, err
	}
	op.Silent = c.silentNodes()
	return op, nil
}

func (c *call) silentNodes() (ids []cluster.NodeID) {
	for id, m := range c.Members.Members() {
		if !m.Up {
			ids = append(ids, id)
		}
	}
	return ids
}

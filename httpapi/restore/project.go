package restore

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/kilonova/kilonova/cluster"
)

// keyRestoredFrom is the metadata by which a repeated restore of a project finds what it has created.
const keyRestoredFrom = "restored_from"

// ProjectRequest asks for the restore of a whole project.
type ProjectRequest struct {
	Backups    []*cluster.Backup            // of the project on one target, newest first; all can be restored
	Damaged    []*cluster.Backup            // the others there, which cannot
	Unreadable []string                     // the manifests there of which not even the project is known
	Saved      *cluster.SavedProject        // from the last of Backups
	As         string                       // the name of a new project; empty keeps the saved name and ID
	Drill      bool                         // connects nothing to the outside
	External   *cluster.Network             // for gateways and floating IPs; may be nil
	Networks   map[string]cluster.NetworkID // that stand for saved ones, by their names or IDs
	By         cluster.By
	Silent     []cluster.NodeID // that no volume is restored on
}

// ProjectResult is what the restore of a project has begun.
type ProjectResult struct {
	Project cluster.ProjectID
	Items   []Item
	Notes   []string // what differs from the original
}

// Item is a server or a volume of a project, or anything else of it that could not be restored.
type Item struct {
	Backup     *cluster.Backup // nil if it has none
	Kind, Name string          // of an item without a backup

	ID      string // empty if Waiting or Err is set
	Existed bool
	Waiting bool // for a shared volume, or for other restores to end; a later repetition creates it
	Err     error
}

type projectRestore struct {
	builder
	comparison
	request  *ProjectRequest
	saved    *cluster.SavedProject
	external *cluster.Network
	networks map[string]cluster.NetworkID                // that stand for saved ones, by their names or IDs
	defaults map[cluster.SecurityGroupID]bool            // IDs that a standby's groups must not take
	gateways map[cluster.RouterID][]cluster.SavedAddress // the addresses to keep; nil except in an import
	inPlace  bool                                        // into the original project, in the original cluster

	servers, volumes []*cluster.Backup
	unsaved          []unsaved
	waits            bool                              // a later repetition creates further servers
	ports            map[cluster.PortID]cluster.PortID // by the saved one
	serverIndex      sourceIndex[cluster.InstanceID]
	volumeIndex      sourceIndex[cluster.VolumeID]
}

// Project gives a project its saved networking, and begins the restores of the servers and volumes that it lacks.
// It can be repeated after a failure.
func Project(view *cluster.View, commit Commit, req *ProjectRequest) (*ProjectResult, error) {
	r := &projectRestore{request: req, saved: req.Saved, external: req.External, ports: map[cluster.PortID]cluster.PortID{}}
	r.view, r.commit, r.isolated, r.networks = view, commit, req.Drill, req.Networks
	r.limited = onReadOnlyTarget(view, req.Backups[0])
	r.chooseBackups()
	if n := len(req.Unreadable); n > 0 {
		r.note("The project may lack newer data, because the target has backups that cannot be read: %d, such as %.64s.", n, req.Unreadable[0])
	}
	if err := r.ensureOwnProject(); err != nil {
		return nil, err
	}
	if r.origin, r.attached = "in the backup", map[cluster.PortID]bool{}; !req.Drill {
		r.scope = changesSettings
	}
	for _, b := range r.servers {
		if in, ok := r.findServer(b.Source.ID); ok {
			r.mapPorts(b, in)
		}
		for _, port := range b.Saved.Server.Ports {
			r.attached[port.ID] = true
		}
	}
	result := &ProjectResult{Project: r.project}
	err := r.equalize(func() bool {
		result.Items = r.ensureServers()
		r.waits = slices.ContainsFunc(result.Items, func(item Item) bool { return item.Waiting })
		for _, b := range r.volumes {
			result.Items = append(result.Items, r.ensureVolume(b))
		}
		r.failUnsaved()
		r.listUndescribed()
		return true
	})
	if err != nil {
		return nil, err
	}
	result.Items, result.Notes = append(result.Items, r.failed...), r.notes
	return result, nil
}

// ensureNetworking creates the groups, networks, routers and unused ports.
func (r *projectRestore) ensureNetworking() error {
	if err := r.ensureGroups(); err != nil {
		return err
	}
	if err := r.ensureNetworks(); err != nil {
		return err
	}
	for _, f := range r.saved.FloatingIPs { // A gateway or another of them could take the address.
		if external, ok := r.externalNetwork(f.Network); ok && r.scope > createsMissing && r.freeAddress(external, f.Address) != "" {
			_, _ = r.allocateFloatingIP(f) // ensureFloatingIP tries again, and records a failure.
		}
	}
	for _, router := range r.saved.Routers {
		if err := r.ensureRouter(router); err != nil {
			return fmt.Errorf("create router %s: %w", router.Router.Name, err)
		}
	}
	r.ensurePorts()
	return nil
}

// chooseBackups takes the latest backup of each server and volume that the project had at the time of
// the last of all. A volume that is in the backup of a server is restored with that.
func (r *projectRestore) chooseBackups() {
	bySource := map[string][]*cluster.Backup{}
	for _, b := range r.request.Backups {
		bySource[b.Source.ID] = append(bySource[b.Source.ID], b)
	}
	own := func(source string) cluster.SavedData {
		all := bySource[source]
		if present := slices.DeleteFunc(slices.Clone(all), r.view.BackupAbandoned); len(present) > 0 {
			all = present
		}
		return cluster.LatestOf(all)
	}
	for _, s := range r.saved.Servers {
		if b := own(s.ID).Server(s.ID); b != nil {
			r.servers = append(r.servers, b)
		} else {
			r.unsaved = append(r.unsaved, unsaved{cluster.BackupOfServer, s, r.whyUnsaved(s.ID)})
		}
	}
	all, withServer := cluster.LatestOf(r.request.Backups), cluster.LatestOf(r.servers)
	for _, s := range r.saved.Replaced {
		if b := all.Server(s.ID); b != nil {
			r.note("The server %s is not restored, because another has taken its place. Its last backup is %s.", cmp.Or(s.Name, s.ID), b.ID)
		}
	}
	for _, v := range slices.Concat(r.saved.Volumes, r.saved.Outliving) {
		name, latest, used := cmp.Or(v.Name, v.ID), all.Volume(v.ID), withServer.Volume(v.ID)
		if alone := own(v.ID).Volume(v.ID); used == nil && alone != nil {
			used, r.volumes = alone, append(r.volumes, alone)
		}
		switch {
		case used == nil && slices.ContainsFunc(r.servers, func(b *cluster.Backup) bool { return slices.Contains(b.Excluded, v.ID) }):
			r.note("The volume %s is not restored, because the backups of its server exclude it.", name)
		case used == nil && r.saved.SavedAsOwnDisk(v.ID, withServer):
			r.note("The volume %s returns as a disk of its server, whose backup is from before the disk was moved.", name)
		case latest == nil:
			r.unsaved = append(r.unsaved, unsaved{cluster.BackupOfVolume, v, r.whyUnsaved(v.ID)})
		case used == nil:
			r.unsaved = append(r.unsaved, unsaved{cluster.BackupOfVolume, v, bad("It is only in an older backup of a server: %s.", latest.ID)})
		case latest.HasLaterVolume(v.ID, used):
			r.note("The volume %s has its data of %s. Backup %s has newer data of it.", name, used.DataTime().Std().UTC().Format(time.RFC3339), latest.ID)
		}
	}
}

// ensureOwnProject creates the project. It never fills one that only has the same name.
func (r *projectRestore) ensureOwnProject() error {
	p := cluster.Project{ID: r.saved.ID, Name: r.saved.Name, Description: r.saved.Description}
	if r.request.As != "" || r.isolated {
		p.Name = cmp.Or(r.request.As, r.saved.Name+"-drill")
		p.ID = cluster.ProjectID(strings.ReplaceAll(derivedID(fmt.Sprint(r.saved.ID, r.isolated), p.Name), "-", ""))
	}
	if r.isolated {
		p.Tags = []string{cluster.DrillTag}
	}
	present, exists := r.view.Project(p.ID)
	if exists && r.limited && present.Name != p.Name {
		return cluster.Errorf(cluster.Conflict, "The saved project has the ID of this cluster's project %.64q. Give the restored one a new name", present.Name).
			WithHint(" (--as).")
	}
	if !exists && projectNameTaken(r.view, p.Name) {
		return cluster.Errorf(cluster.Conflict, "This cluster has another project named %.64q. Give the restored one a new name", p.Name).
			WithHint(" (--as).")
	}
	r.project, r.seed = p.ID, string(p.ID)
	if exists && r.limited {
		r.takeQuota(r.saved.Limits)
		return nil
	}
	r.inPlace = exists && p.ID == r.saved.ID && r.request.Backups[0].Saved.Cluster == r.view.Authority().ClusterID
	if r.inPlace {
		return nil
	}
	return r.ensureProject(p, r.saved.Limits)
}

func (r *projectRestore) planner(b *cluster.Backup) *Planner {
	p := &Planner{View: r.view, Backup: b, Project: r.project, By: r.request.By, Admin: true}
	if r.limited {
		p.limits = r
	}
	return p
}

func marked(metadata map[string]string, source string) map[string]string {
	all := map[string]string{}
	maps.Copy(all, metadata)
	all[keyRestoredFrom] = source
	return all
}

// mustWait reports whether the cluster takes no further restore now, and notes that.
func (r *projectRestore) mustWait() bool {
	full := r.view.RestoresAreFull()
	if full {
		r.note("Some servers or volumes wait for other restores. Unless the command waits too, run the restore again when those have ended.")
	}
	return full
}

func (r *projectRestore) ensureServer(b *cluster.Backup, refused map[cluster.VolumeID]string) Item {
	in, existed := r.findServer(b.Source.ID)
	if existed && in.Mode.Reclaim != 0 {
		return Item{Backup: b, Err: cluster.Errorf(cluster.Conflict, "Server %s is deleted, but not yet reclaimed. Restore it, or force its deletion.", in.ID)}
	} else if !existed && r.mustWait() {
		return Item{Backup: b, Waiting: true}
	} else if !existed {
		if err := r.createServer(b, refused); errors.Is(err, errAwaitsVolume) {
			return Item{Backup: b, Waiting: true}
		} else if err != nil {
			return Item{Backup: b, Err: err}
		}
		var found bool
		if in, found = r.findServer(b.Source.ID); !found {
			return Item{Backup: b, Err: cluster.Errorf(cluster.Conflict, "The new server was deleted at once.")}
		}
	}
	if r.bringsCatalog(b) {
		r.ensureNamedBy(&r.saved.Catalog, in)
	}
	r.mapPorts(b, in)
	if existed {
		r.failLostParts(b, in)
	}
	for _, saved := range b.Saved.Server.Ports {
		if !existed {
			r.noteAddresses("server "+in.Spec.Name, r.ports[saved.ID], saved)
		}
	}
	return Item{Backup: b, ID: string(in.ID), Existed: existed}
}

// mapPorts records the ports of a server that stand for its saved ones. An original server may have lost some.
func (r *projectRestore) mapPorts(b *cluster.Backup, in *cluster.Instance) {
	for i, saved := range b.Saved.Server.Ports {
		if slices.Contains(in.Ports, saved.ID) {
			r.ports[saved.ID] = saved.ID
		} else if i < len(in.Ports) && string(in.ID) != b.Source.ID {
			r.ports[saved.ID] = in.Ports[i]
		}
	}
}

// noteAddresses notes the saved addresses that a new port did not get.
func (r *projectRestore) noteAddresses(owner string, id cluster.PortID, saved cluster.SavedPort) {
	port, exists := r.view.Port(id)
	for _, a := range saved.Addresses {
		if exists && !slices.ContainsFunc(port.FixedIPs, func(ip cluster.FixedIP) bool { return ip.Address == a.Address }) {
			r.loseAddress("The %s does not get its address %s back.", owner, a.Address)
		}
	}
}

// bringsCatalog reports whether a server comes with its group, flavor, image and key pair. What its own cluster
// lacks of those was deleted on purpose, and a drill or a copy under another name must leave their IDs to the project.
func (r *projectRestore) bringsCatalog(b *cluster.Backup) bool {
	return r.project == r.saved.ID && b.Saved.Cluster != r.view.Authority().ClusterID
}

func (r *projectRestore) createServer(b *cluster.Backup, refused map[cluster.VolumeID]string) error {
	if r.isolated { // The server's backup may be older than the project's description.
		if err := r.ensureNetworksOf(b.Saved.Server.Ports); err != nil {
			return err
		}
	}
	group := b.Saved.Server.Spec.Scheduling.Group
	if r.bringsCatalog(b) {
		_ = r.ensureGroup(&r.saved.Catalog, group) // The server matters more, and a note follows.
	}
	op, err := r.planner(withPorts(b, r.remap)).ToNewServer(ServerChanges{})
	if err != nil {
		return err
	}
	if r.bringsCatalog(b) {
		if r.leaveFullGroup(&op.Spec.Scheduling); op.Spec.Scheduling.Group != group {
			r.note("The server %s is not in its server group, which has too few hosts here or could not be created.", op.Server.Name)
		}
	}
	op.Spec.Metadata = marked(op.Spec.Metadata, b.Source.ID)
	op.TakeOver = !r.request.Drill && r.view.AllKnow(cluster.CommandSet20)
	for i, v := range op.Server.Volumes {
		v.New.Metadata = marked(v.New.Metadata, string(b.Saved.Volumes[i].ID))
	}
	if err := r.shareVolumes(op, b, refused); err != nil {
		return err
	}
	return r.do(op)
}

func (r *projectRestore) ensureVolume(b *cluster.Backup) Item {
	if v, ok := r.findVolume(b.Source.ID); ok {
		return Item{Backup: b, ID: string(v.ID), Existed: true}
	} else if r.mustWait() {
		return Item{Backup: b, Waiting: true}
	}
	op, err := r.planner(b).ToNewVolume("", "")
	if err == nil {
		op.New.Metadata, op.Silent = marked(op.New.Metadata, b.Source.ID), r.request.Silent
		err = r.do(op)
	}
	if err != nil {
		return Item{Backup: b, Err: err}
	}
	return Item{Backup: b, ID: string(op.New.ID)}
}

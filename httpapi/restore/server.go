package restore

import (
	"cmp"
	"crypto/rand"
	"maps"
	"slices"
	"strings"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/osapi"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// ServerChanges are the ways in which a new server differs from the saved one. References are IDs or
// names, and a field that is empty or nil keeps what was saved.
type ServerChanges struct {
	Name           string
	Flavor         string
	VolumeType     string
	Networks       []NIC
	SecurityGroups []string

	ports []cluster.NewPort // those of a lost server, in place of the saved ones
	lost  *cluster.Instance // whose place the new server takes; nil: there is none
}

// ToNewServer returns the command that restores the backup of a server as a new one.
func (p *Planner) ToNewServer(changes ServerChanges) (*cluster.RestoreServerBackup, error) {
	saved := p.Backup.Saved.Server
	op := &cluster.RestoreServerBackup{Restore: p.Request(), Project: p.Project, Spec: saved.Spec}
	spec, server := &op.Spec, &op.Server
	server.ID, server.Name, server.Hostname = cluster.InstanceID(rest.NewUUID()), cmp.Or(changes.Name, spec.Name), spec.Hostname
	if server.Name != spec.Name {
		server.Hostname = osapi.Hostname(server.Name, "", server.ID)
	}
	spec.Locked, spec.LockReason, spec.Access = "", "", [2]string{}
	spec.Reservation = "r-" + strings.ToLower(rand.Text()[:8])
	spec.Scheduling = cluster.Scheduling{Zone: p.zone(spec.Scheduling.Zone)}
	if g, ok := p.View.ServerGroup(saved.Spec.Scheduling.Group); ok && g.Project == p.Project {
		spec.Scheduling.Group = g.ID
	}
	if p.limits != nil && changes.Flavor == "" {
		spec.Flavor.ExtraSpecs = p.View.GrantedSpecs(p.Project, spec.Flavor.ExtraSpecs)
		p.limits.noteSpecs(server.Name, saved.Spec.Flavor.ExtraSpecs, spec.Flavor.ExtraSpecs)
		if flags := spec.Boot.GrantedCPUFlags; flags != "" {
			p.limits.withhold("The server %s does not keep its grant of these CPU features: %.200s.", server.Name, flags)
		}
	}
	if changes.lost != nil {
		keepSettings(spec, &changes.lost.Spec)
	}
	if err := p.chooseFlavor(spec, changes.Flavor); err != nil {
		return nil, err
	}
	err := p.dropPrivileges(op, &changes)
	if err != nil {
		return nil, err
	}
	if server.Ports, err = p.ports(saved.Ports, &changes); err != nil {
		return nil, err
	}
	if !onSameNetworks(server.Ports, saved.Ports) {
		spec.NoDrive = false // Another network may have no DHCP.
	}
	for i := range p.Backup.Saved.Volumes {
		nv, err := p.attachedVolume(&p.Backup.Saved.Volumes[i], changes.VolumeType)
		if err != nil {
			return nil, err
		}
		server.Volumes = append(server.Volumes, nv)
	}
	if original, ok := p.View.Instance(saved.ID); p.Clone || ok && original.Wanted != cluster.WantDeleted {
		p.distinguish(op)
	}
	return op, p.placeRoot(op, changes.VolumeType)
}

// originKeys are the metadata by which a repeated import or restore of a project finds its results.
var originKeys = []string{"imported_from", "imported_version", keyRestoredFrom}

// distinguish keeps a copy and its volumes from being taken for their originals.
func (p *Planner) distinguish(op *cluster.RestoreServerBackup) {
	const maxName = 255
	isOrigin := func(key, _ string) bool { return slices.Contains(originKeys, key) }
	op.Spec.Metadata = maps.Clone(op.Spec.Metadata)
	maps.DeleteFunc(op.Spec.Metadata, isOrigin)
	for _, v := range op.Server.Volumes {
		maps.DeleteFunc(v.New.Metadata, isOrigin)
		if p.Clone && v.New.Name != "" {
			name := op.Server.Name + "-" + v.New.Name
			v.New.Name = strings.ToValidUTF8(name[:min(len(name), maxName)], "")
		}
	}
}

func (p *Planner) attachedVolume(saved *cluster.SavedVolume, typeName string) (cluster.NewVolume, error) {
	v, err := p.Volume(saved, typeName)
	return cluster.NewVolume{New: v, Attachment: saved.NewAttachment(cluster.AttachmentID(rest.NewUUID()))}, err
}

// chooseFlavor replaces the saved flavor if another is asked for. A saved one that was deleted stays
// usable in its own project, but not one that the project may no longer use.
func (p *Planner) chooseFlavor(spec *cluster.Spec, asked string) error {
	usable := func(f *cluster.Flavor) bool { return p.privileged() || p.Admin && asked != "" || f.OpenTo(p.Project) }
	if asked != "" {
		f, ok := p.View.Flavor(cluster.FlavorID(asked))
		if !ok {
			f, ok = p.View.FlavorNamed(asked)
		}
		if !ok || !usable(f) || f.Disabled {
			return bad("Flavor %.64s could not be found.", asked)
		}
		if _, err := cluster.ReadTuning(f.ExtraSpecs); err != nil {
			return bad("Flavor %s cannot be used: %v.", f.Name, err)
		}
		spec.Flavor = *f.Clone()
	} else if f, ok := p.View.Flavor(spec.Flavor.BaseID()); ok && !usable(f) || !ok && p.newOwner && !usable(&spec.Flavor) {
		return cluster.Errorf(cluster.Forbidden, "The project may not use the flavor %s. Name another flavor.", spec.Flavor.Name)
	}
	if spec.Flavor.DiskGiB == 0 && !spec.Boot.Volume && !p.Admin {
		return cluster.Errorf(cluster.Forbidden, "Only volume-backed servers are allowed for flavors with zero disk.")
	}
	if err := p.View.CheckMachineType(spec.Boot.Properties); err != nil {
		return err
	}
	return spec.CheckHardware()
}

// addMissingVolumes gives a restore in place a new volume for each saved one that the server no longer has.
func (p *Planner) addMissingVolumes(op *cluster.ReplaceServer, server cluster.InstanceID, typeName string) error {
	for i := range p.Backup.Saved.Volumes {
		saved := &p.Backup.Saved.Volumes[i]
		if _, attached := p.View.ReplacedVolume(server, saved); attached {
			continue
		}
		nv, err := p.attachedVolume(saved, typeName)
		if err != nil {
			return err
		}
		if op.Volumes == nil {
			op.Volumes = map[cluster.VolumeID]cluster.NewVolume{}
		}
		op.Volumes[saved.ID] = nv
	}
	return nil
}

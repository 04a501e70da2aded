// Package restore builds the commands that restore a backup, for the volume service and the cluster API.
//
// A backup names flavors, volume types, networks and security groups that may have changed since, or
// that belong to another cluster. A Planner finds what stands for each of them now, and refuses what
// its caller could not use for a new server or volume either. It only reads a view. Apply checks
// quotas, sizes and the backup's project again.
//
// Project and ForTest also create the networks that servers need, with one command after another.
package restore

import (
	"cmp"
	"maps"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/osapi"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// Planner plans one restore. The caller has checked that the user may see the backup.
type Planner struct {
	View    *cluster.View
	Backup  *cluster.Backup
	Project cluster.ProjectID // that gets what is created
	By      cluster.By
	Admin   bool
	Clone   bool   // the saved server still exists, and keeps its ports, MACs and addresses
	Pool    string // of the new volumes and of a new server's root disk; empty: each stays in its pool
	Instant bool   // see cluster.RestoreRequest

	// newOwner means that the backup is another project's. Whatever the administrator does not name is
	// then checked as if a member of Project had asked.
	newOwner bool

	// standby means that nobody has seen what the backup asks for, so it gets no private volume type.
	standby bool

	// limits is set if another cluster writes to the backup's target. What the request does not name
	// then gets a standby's rights.
	limits *projectRestore

	dropped []string // see Warning
}

// RestoreInto sets the project that gets what is created. The backups of a lost cluster keep what they
// have, because none of its projects exists here.
func (p *Planner) RestoreInto(project cluster.ProjectID) {
	b := p.Backup
	_, owned := p.View.Project(b.Project)
	p.Project, p.newOwner = project, project != b.Project && (owned || b.Saved != nil && b.Saved.Cluster == p.View.Authority().ClusterID)
	p.limitIfForeign()
}

// privileged reports whether the restore may keep saved things that no member could ask for.
func (p *Planner) privileged() bool { return p.Admin && !p.newOwner }

// mayUse reports whether a new volume may have a type. asked is true if the request names it or its pool.
func (p *Planner) mayUse(t *cluster.VolumeType, asked bool) bool {
	return p.privileged() && !p.standby && p.limits == nil || p.Admin && asked || t.OpenTo(p.Project)
}

func bad(format string, args ...any) error { return cluster.Errorf(cluster.Invalid, format, args...) }

// Check refuses a backup that is not of the given kind or has no data. The other methods need that.
func (p *Planner) Check(kind cluster.BackupKind) error {
	switch b := p.Backup; {
	case b.Kind != kind:
		return bad("Invalid backup: Backup %s is the backup of a %s, not of a %s.", b.ID, b.Kind, kind)
	case b.Saved == nil || b.Stored.Manifest == "":
		return bad("Invalid backup: Backup status must be available")
	}
	return nil
}

// Request returns the part that all restore commands have.
func (p *Planner) Request() cluster.RestoreRequest {
	return cluster.RestoreRequest{ID: rest.NewUUID(), Backup: p.Backup.ID, By: p.By, AnyProject: p.Admin, Instant: p.Instant}
}

// Volume returns a new volume like a saved one. typeName is an ID or a name. If it is empty, the
// volume gets the saved type, or else the project's default.
func (p *Planner) Volume(saved *cluster.SavedVolume, typeName string) (*cluster.Volume, error) {
	t, err := p.volumeType(saved, typeName)
	if err != nil {
		return nil, err
	}
	v := &cluster.Volume{
		ID: cluster.VolumeID(rest.NewUUID()), Project: p.Project, User: p.By.User, Type: t.ID,
		Name: saved.Name, Description: saved.Description, SizeGiB: saved.SizeGiB,
		Metadata: maps.Clone(saved.Metadata), ImageMetadata: maps.Clone(saved.ImageMetadata),
		Traits: cluster.VolumeTraits{
			Bootable: saved.Traits.Bootable, Multiattach: t.Multiattach(), Zone: p.zone(saved.Traits.Zone),
		},
	}
	if v.SetBackend(t.Backend()); t.Encrypted() {
		v.Secret = osapi.NewPassphrase()
	}
	if p.View.Unreplicable(v) != "" {
		delete(v.Metadata, cluster.KeyReplicas)
	}
	return v, nil
}

func (p *Planner) volumeType(saved *cluster.SavedVolume, asked string) (*cluster.VolumeType, error) {
	if p.Pool != "" {
		return p.typeInPool(p.Pool, saved, asked)
	}
	if t, err := p.typeInPool(saved.Backend, saved, asked); err == nil {
		return t, nil
	}
	names := []string{asked}
	if asked == "" {
		names = []string{saved.Type.ID, saved.Type.Name, p.View.DefaultVolumeTypeOf(p.Project)}
	}
	for _, name := range names {
		t, ok := p.View.VolumeType(name)
		// Data that was encrypted is stored in the clear only on request.
		if ok && name != "" && p.mayUse(t, asked != "") && (asked != "" || t.Trouble() == "" && (t.Encrypted() || !saved.Traits.Encrypted)) {
			return t, nil
		}
	}
	if asked != "" {
		return nil, cluster.Errorf(cluster.NotFound, "Volume type with name %.64s could not be found.", asked)
	}
	return nil, bad("The volume type %.64q of the saved volume %s is not available. Give the restore a volume type.",
		cmp.Or(saved.Type.Name, saved.Type.ID), saved.ID)
}

// zone returns a saved availability zone if a host is in it, and else "".
func (p *Planner) zone(saved string) string {
	if saved == "" {
		return ""
	}
	for n := range p.View.Hypervisors() {
		if p.View.ZoneOf(n) == saved {
			return saved
		}
	}
	return ""
}

// ToNewVolume returns the command that restores the backup of a volume to a new one. Without a name,
// the volume is named as in Cinder.
func (p *Planner) ToNewVolume(name, typeName string) (*cluster.RestoreVolumeBackup, error) {
	v, err := p.Volume(&p.Backup.Saved.Volumes[0], typeName)
	if err != nil {
		return nil, err
	}
	if name != "" || v.Name == "" {
		v.Name, v.Description = cmp.Or(name, "restore_backup_"+string(p.Backup.ID)), "auto-created_from_restore_from_backup"
	}
	return &cluster.RestoreVolumeBackup{Restore: p.Request(), New: v}, nil
}

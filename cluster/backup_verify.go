package cluster

import (
	"cmp"
	"slices"
)

// backupTargets checks that targets are distinct, and that their nodes exist.
func (c *verifier) backupTargets() {
	t := tablesOf(c.v)
	taken := map[string]string{}
	for target := range values(&t.backupTargets) {
		claims := []string{"the name " + target.Name, "the repository " + target.Repository}
		if target.Default {
			claims = append(claims, "the role of the default")
		}
		for _, claim := range claims {
			if other, ok := taken[claim]; ok {
				c.fail("backup targets %s and %s both have %s", other, target.ID, claim)
			}
			taken[claim] = target.ID
		}
		c.optionalNode("backup target "+target.ID, target.Home)
		c.optionalNode("backup target "+target.ID, target.Collector)
	}
	for m := range values(&t.abandonedManifests) {
		if _, ok := t.backupTargets.Get(m.Target); !ok {
			c.fail("the abandoned manifest %s is on target %s, which does not exist", m.Manifest, m.Target)
		}
	}
}

// backups checks that each backup's status agrees with its data, and that the collector has no
// permission to remove a manifest that a backup needs.
func (c *verifier) backups() {
	t := tablesOf(c.v)
	deleting := map[string]bool{}
	for b := range values(&t.backups) {
		if b.Status == BackupDeleting {
			deleting[key(b.Target, b.Stored.Manifest)] = true
		}
	}
	for b := range values(&t.backups) {
		switch target, ok := t.backupTargets.Get(b.Target); {
		case !ok:
			c.fail("backup %s is on target %s, which does not exist", b.ID, b.Target)
		case target.ReadOnly && (b.Status == BackupCreating || b.Status == BackupDeleting):
			c.fail("backup %s is %s on the read-only target %s", b.ID, b.Status, b.Target)
		}
		switch stored := b.Stored.Manifest != ""; {
		case b.Status != BackupError && stored == (b.Status == BackupCreating):
			c.fail("backup %s is %s and has the manifest %q", b.ID, b.Status, b.Stored.Manifest)
		case (stored || b.Run.Manifest != "") && b.Saved == nil:
			c.fail("backup %s has a manifest but no description of its source", b.ID)
		case b.Status == BackupRestoring && !t.isRestored(b.ID):
			c.fail("backup %s is restoring, but no restore reads it", b.ID)
		}
		for _, manifest := range []string{b.Stored.Manifest, b.Run.Manifest} {
			doomed := c.v.ManifestAbandoned(b.Target, manifest) || deleting[key(b.Target, manifest)]
			if manifest != "" && b.Status != BackupDeleting && doomed {
				c.fail("backup %s needs the manifest %s, which may be removed", b.ID, manifest)
			}
		}
		if b.Status == BackupDeleting && b.Protected() {
			c.fail("backup %s is protected, but is being deleted", b.ID)
		}
		c.backupRun(b)
	}
	for b := range values(&t.deletedBackups) {
		_, live := t.backups.Get(b.ID)
		_, hasTarget := t.backupTargets.Get(b.Target)
		if live || !hasTarget || b.Protection.Ends == 0 || deleting[key(b.Target, b.Stored.Manifest)] {
			c.fail("the deleted backup %s is also in the catalog, or lacks its target, its deadline or its manifest", b.ID)
		}
	}
}

// backupRun checks that an attempt is in progress only while its source is unchanged.
func (c *verifier) backupRun(b *Backup) {
	c.optionalNode("backup "+string(b.ID), b.Run.Node)
	switch run := b.Run; {
	case b.Status != BackupCreating && (run.Node != "" || run.Manifest != ""):
		c.fail("backup %s is %s, but is still assigned to a node", b.ID, b.Status)
	case run.Manifest == "":
	case run.Node == "" || run.Attempts < 1:
		c.fail("backup %s has an attempt that no node has begun", b.ID)
	case c.v.PlanBackup(b).fingerprint != run.Fingerprint:
		c.fail("the source of backup %s has changed, but its attempt continues", b.ID)
	}
}

// restores checks that each restore has what it reads and what it writes.
func (c *verifier) restores() {
	t := tablesOf(c.v)
	for r := range values(&t.backupRestores) {
		c.optionalNode("restore "+r.ID, r.Node)
		if r.Node == "" && (r.Abandoned || r.Server.ID == "") {
			c.fail("restore %s has no node and waits for none", r.ID)
		}
		for _, d := range r.Volumes {
			c.restoredVolume(r, d)
		}
		if r.Abandoned {
			continue
		}
		if b, ok := t.restoreSource(r); !ok || !r.FromSnapshot && !b.Verifiable() {
			c.fail("restore %s reads backup %s, whose data is gone or being deleted", r.ID, r.Backup)
		}
		if r.Replica.Of != "" {
			if main, ok := t.backupRestores.Get(r.Replica.Of); !ok || main.Abandoned || main.Node == r.Node {
				c.fail("restore %s writes a replica for restore %s, which does not wait for it", r.ID, r.Replica.Of)
			}
		} else if in, ok := t.instances.Get(r.Server.ID); r.Server.ID != "" && (!ok || cmp.Or(in.Mode.Restore, in.Mode.Overlay) != r.ID || in.Node != r.Node) {
			c.fail("restore %s writes the disks of instance %s, which does not wait for it on that node", r.ID, r.Server.ID)
		}
	}
}

// restoredVolume checks that a restore writes to a place of its own, which is removed only if the
// restore is abandoned.
func (c *verifier) restoredVolume(r *BackupRestore, d RestoredVolume) {
	t := tablesOf(c.v)
	v, exists := lookup(&t.volumes, d.Volume)
	_, orphaned := t.orphanedFiles.Get(orphanedFileKey(&OrphanedFile{Volume: d.Volume, Node: r.Node, Place: d.Place}))
	switch {
	case r.Abandoned:
	case !exists || v.Restore != r.ID && (r.Replica.Of == "" || v.Restore != r.Replica.Of) || v.Status != VolumeRestoring:
		c.fail("restore %s writes to volume %s, which does not wait for it", r.ID, d.Volume)
	case d.Place == v.File.Place || d.Place > v.File.Given || orphaned:
		c.fail("restore %s writes to place %d of volume %s, which is not reserved for it", r.ID, d.Place, d.Volume)
	case d.SizeGiB != v.SizeGiB || d.Backend() != v.Backend():
		c.fail("restore %s writes to another size or backend than volume %s has", r.ID, d.Volume)
	}
}

// restoredRecords checks that no volume or instance waits for a restore that has ended, and that a
// volume whose restore failed does not pass for an empty one.
func (c *verifier) restoredRecords() {
	t := tablesOf(c.v)
	for v := range values(&t.volumes) {
		if v.Unrestored() && (v.Status == VolumeAvailable || v.Status == VolumeInUse) {
			c.fail("volume %s is %s, but its data was never restored", v.ID, v.Status)
		}
		if m, held := t.standbyMember(BackupOfVolume, string(v.ID)); v.Restore == "" || held && v.Restore == m.Standby {
			continue
		}
		r, ok := t.backupRestores.Get(v.Restore)
		if !ok || r.Abandoned || !slices.ContainsFunc(r.Volumes, func(d RestoredVolume) bool { return d.Volume == v.ID }) {
			c.fail("volume %s waits for restore %s, which does not write to it", v.ID, v.Restore)
		}
	}
	for in := range values(&t.instances) {
		id := cmp.Or(in.Mode.Restore, in.Mode.Overlay)
		if m, held := t.standbyMember(BackupOfServer, string(in.ID)); id == "" || held && id == m.Standby {
			continue
		}
		if r, ok := t.backupRestores.Get(id); !ok || r.Abandoned || r.Server.ID != in.ID || in.RunsFromBackup() != (r.Overlay != nil) {
			c.fail("instance %s waits for restore %s, which does not write its disks", in.ID, id)
		}
	}
}

// backupSchedules checks that each schedule has its project and a target that it may write to.
func (c *verifier) backupSchedules() {
	t := tablesOf(c.v)
	if t.backupSchedules.Len() != t.scheduleNames.Len() {
		c.fail("names of backup schedules are not unique: %d records have %d", t.backupSchedules.Len(), t.scheduleNames.Len())
	}
	for b := range values(&t.backupSchedules) {
		global := b.Of.Cluster || b.Of.AllProjects || b.Of.Target != ""
		if _, ok := t.projects.Get(b.Project); global && b.Project != "" || !global && !ok {
			c.fail("backup schedule %s has the project %q, which does not fit its source", b.ID, b.Project)
		}
		switch target, ok := t.backupTargets.Get(b.Target); {
		case b.Snapshots:
		case !ok || target.ReadOnly:
			c.fail("backup schedule %s writes to target %s, which does not exist or is read-only", b.ID, b.Target)
		case b.Of.Cluster && target.AddedThroughAPI:
			c.fail("backup schedule %s writes the cluster's keys to target %s, which administrators can read", b.ID, b.Target)
		}
		if _, ok := t.backupTargets.Get(b.Of.Target); !ok && b.Of.Target != "" {
			c.fail("backup schedule %s copies target %s, which does not exist", b.ID, b.Of.Target)
		}
		if b.Disabled && b.NextRun != 0 {
			c.fail("backup schedule %s is disabled, but has a next run", b.ID)
		}
	}
}

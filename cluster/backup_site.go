package cluster

import (
	"iter"
	"slices"
)

// This file says at which of two sites a project runs. It stores nothing.

// SiteState says where a project runs, as far as this cluster knows.
type SiteState string

// The states of a project with a second site.
const (
	RunsHere      SiteState = "here"
	HandingOver   SiteState = "handing_over" // its servers are being stopped and saved, at either site
	HandedOver    SiteState = "handed_over"  // it runs at neither site, until an activation or a reclaim
	Activating    SiteState = "activating"
	RunsElsewhere SiteState = "elsewhere"
	RunsSplit     SiteState = "split" // each site runs some of its servers
)

// ProjectSite is where a project runs.
type ProjectSite struct {
	State   SiteState
	Here    []*Instance // the servers that may run here
	KeptOff []*Instance // this cluster's own that it keeps off for the other site
}

// RunsHere reports whether a server is neither a standby's copy nor kept off for another site.
func (i *Instance) RunsHere() bool { return !i.IsStandby() && i.Mode.TakenOver == "" }

// liveServers yields the servers of a project that are not deleted or in the recycle bin. One whose place another
// has taken goes to no other site, so it counts only if it is kept off.
func (t *tables) liveServers(p ProjectID) iter.Seq[*Instance] {
	return func(yield func(*Instance) bool) {
		for in := range instancesOf(t, t.newestInProject.from(&instanceEntry{project: p, created: latestTime})) {
			if in.Wanted != WantDeleted && in.Mode.Reclaim == 0 && !(in.RunsHere() && t.hasSuccessor(in)) && !yield(in) {
				return
			}
		}
	}
}

// SiteOf returns where a project runs. The API, the status and the guards all ask this.
func (v *View) SiteOf(p ProjectID) ProjectSite { return tablesOf(v).siteOf(p) }

func (t *tables) siteOf(p ProjectID) (site ProjectSite) {
	for in := range t.liveServers(p) {
		if in.RunsHere() {
			site.Here = append(site.Here, in)
		} else if !in.IsStandby() {
			site.KeptOff = append(site.KeptOff, in)
		}
	}
	h, _ := lookup(&t.handovers, p)
	sb, hasStandby := t.standby(string(p))
	if !hasStandby {
		sb = &Standby{}
	}
	follows := hasStandby && sb.Follows()
	copies := slices.ContainsFunc(t.standbyMembersOf(sb.ID), func(m *StandbyMember) bool { return m.Kind == BackupOfServer && m.Missing == 0 })
	offered := follows && sb.Handover.State == HandoverComplete && slices.ContainsFunc(sb.Handover.Backups, func(id BackupID) bool {
		b, _ := lookup(&t.backups, id)
		_, waits := t.standbyMembers.Get(b.Source.ID)
		return waits
	})
	volumesOnly := len(h.Servers) == 0 && len(site.Here) == 0
	switch {
	case sb.Activating():
		site.State = Activating
	case h.State.InProgress(), follows && sb.Handover.State.InProgress():
		site.State = HandingOver
	case offered, slices.ContainsFunc(site.KeptOff, t.awaitsActivation), volumesOnly && h.State == HandoverComplete:
		site.State = HandedOver
	case len(site.Here) > 0 && (len(site.KeptOff) > 0 || copies):
		site.State = RunsSplit
	case len(site.Here) == 0 && (len(site.KeptOff) > 0 || copies || follows), volumesOnly && h.State == HandoverTaken:
		site.State = RunsElsewhere
	default:
		site.State = RunsHere
	}
	return site
}

// CheckSite refuses a command that would give a project new data here while all of it belongs to the
// other site, or would make both sites its standby. The API calls it for every command.
func (v *View) CheckSite(op Op) error {
	t := tablesOf(v)
	if o, ok := op.(*PutStandby); ok && o.Overwrite {
		site := t.siteOf(o.Project)
		h, _ := lookup(&t.handovers, o.Project)
		if h.State.InProgress() || len(site.KeptOff) > 0 && !slices.ContainsFunc(site.KeptOff, func(in *Instance) bool { return !t.awaitsActivation(in) }) {
			return Errorf(Conflict, "The other site has not activated the project, so it would run at neither. Activate it there first. "+
				"This cluster notices that within seconds if it reads that site's target.")
		}
	}
	p := t.writtenProject(op)
	if p == "" || t.backupTargets.Len() == 0 {
		return nil
	}
	h, _ := lookup(&t.handovers, p)
	if leaving := h.State.InProgress() && len(h.Asked.Servers) == 0; !leaving {
		for in := range t.liveServers(p) {
			if in.RunsHere() {
				return nil
			}
		}
	}
	if t.siteOf(p).State == RunsHere {
		return nil
	}
	project, _ := lookup(&t.projects, p)
	return Errorf(Conflict, "The project %s belongs to another site, so no server or volume of it can be created or written here. "+
		"An administrator can bring it here", project.Name).
		WithHint(" with `kilonova standby switch`, `activate` or `reclaim`.")
}

// writtenProject returns the project to which a command adds a server or a volume, or whose volume it writes.
func (t *tables) writtenProject(op Op) ProjectID {
	ofVolume := func(id VolumeID) ProjectID { v, _ := lookup(&t.volumes, id); return v.Project }
	switch o := op.(type) {
	case *CreateInstances:
		return o.Project
	case *RestoreServerBackup:
		return o.Project
	case *CloneServer:
		return o.As.Project
	case *TakeServerPlace:
		return o.New.Project
	case *TransferInstance:
		return o.Project
	case *RestoreInstance:
		in, _ := lookup(&t.instances, o.ID)
		return in.Project
	case *CreateVolume:
		return o.Volume.Project
	case *AttachVolume:
		if o.New != nil {
			return o.New.Project
		}
	case *AcceptVolume:
		return o.Project
	case *RestoreVolumeBackup:
		if o.New != nil {
			return o.New.Project
		}
		return ofVolume(o.Volume)
	case *RevertVolume:
		return ofVolume(o.ID)
	case *ReimageVolume:
		return ofVolume(o.ID)
	case *ExtendVolume:
		return ofVolume(o.ID)
	}
	return ""
}

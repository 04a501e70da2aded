package cluster

// This file restores a server in place although its host is lost. The server first leaves that host, where
// its disks stay as a pinned copy. It is then placed and built like one whose node was removed.

// LostHost makes a ReplaceServer one for a server whose host is confirmed dead or was removed. Only the
// disks that are lost with the host are restored, and a stopped server stays stopped.
type LostHost struct {
	// RollBack restores all volumes of the backup, as on a host that is up.
	RollBack bool `json:"roll_back,omitempty"`
}

// HostIsLost reports whether a restore of the instance in place needs ReplaceServer.Lost.
func (v *View) HostIsLost(in *Instance) bool { return tablesOf(v).hostIsLost(in) }

func (t *tables) hostIsLost(in *Instance) bool {
	n, placed := t.nodes.Get(in.Node)
	return t.allKnow(commandSet17) && (placed && n.Dead() || !placed && !in.Mode.away())
}

// hasSurvived reports whether a volume's present data is within reach.
func (t *tables) hasSurvived(v *Volume) bool {
	wrong := t.judgeFile(v).Wrong()
	if !t.allKnow(commandSet18) {
		wrong = v.File.Old != 0
	}
	return v.File.SizeGiB > 0 && !wrong && (v.Backend().ClusterWide() || !t.isDead(v.File.Node))
}

// restoresOnlyLost reports whether the restore leaves alone what has survived, and what was detached.
func (o *ReplaceServer) restoresOnlyLost() bool { return o.Lost != nil && !o.Lost.RollBack }

// LostVolumes sorts a server's volumes by what a restore after the loss of its host does with them.
type LostVolumes struct {
	Survived []*Volume // they keep their present data
	Restored []*Volume
	Unsaved  []*Volume // they are neither within reach nor in the backup, and are detached
}

// VolumesAfterLoss says what a restore of a backup does with the volumes of a server whose host is lost.
// That host need not be declared dead yet.
func (v *View) VolumesAfterLoss(in *Instance, b *Backup) LostVolumes {
	return tablesOf(v).volumesAfterLoss(in, b)
}

func (t *tables) volumesAfterLoss(in *Instance, b *Backup) (all LostVolumes) {
	saved := map[VolumeID]bool{}
	for i := range b.Saved.Volumes {
		if v, ok := t.replacedVolume(in.ID, &b.Saved.Volumes[i]); ok {
			saved[v.ID] = true
		}
	}
	for v := range resolved(&t.volumesOf, &t.volumes, string(in.ID)+sep) {
		_, wasOwnDisk := b.Disk(v.Replaces())
		switch {
		case t.hasSurvived(v) && (v.Backend().ClusterWide() || v.File.Node != in.Node):
			all.Survived = append(all.Survived, v)
		case saved[v.ID] || wasOwnDisk:
			all.Restored = append(all.Restored, v)
		default:
			all.Unsaved = append(all.Unsaved, v)
		}
	}
	return all
}

// checkLostServer refuses to take a server from its lost host for a restore.
func (t *tables) checkLostServer(in *Instance, b *Backup, lost *LostHost) *Error {
	name := in.Spec.Name
	switch {
	case !t.hostIsLost(in):
		return Errorf(Conflict, "The host of server %s is no longer confirmed dead.", name)
	case in.Wanted == WantDeleted || in.Mode.Reclaim != 0:
		return Errorf(Conflict, "Server %s is deleted. Take it out of the recycle bin, or restore the backup as a new server.", name)
	case in.betweenNodes():
		return Errorf(Conflict, "Server %s was being moved, so another host may have its disks. Evacuate it first.", name)
	case in.Mode.Await != "" || in.Mode.Restore != "" || in.Mode.away() || in.Node == "" && in.Status.VM != VMError:
		return Errorf(Conflict, "Instance %s is in another operation", in.ID)
	case in.Node != "" && t.liveReplica(in) != nil:
		return Errorf(Conflict, "Server %s has a current replica, so it needs no backup. Evacuate it, which loses nothing.", name)
	case !lost.RollBack && in.Spec.Boot.Volume && !in.Spec.HasOwnEphemeral() && len(t.volumesAfterLoss(in, b).Restored) == 0:
		return Errorf(Conflict, "The disks of server %s that the backup has have all survived. Evacuate the server to keep "+
			"their data, or ask for a rollback of its volumes.", name)
	}
	return firstOf(in.checkHasDisks(&replaceTransition), t.checkNoDiskMove(in.ID, &replaceTransition))
}

// replaceLostServer is replaceServer with ReplaceServer.Lost. The caller undoes it if it is refused.
func (s backupState) replaceLostServer(o *ReplaceServer) ([]string, *Error) {
	b, old, err := s.t.replacement(o)
	if err != nil {
		return nil, err
	}
	if err := firstOf(s.t.checkLostServer(old, b, o.Lost), s.t.checkSameRoot(old, b)); err != nil {
		return nil, err
	}
	for _, v := range s.t.volumesAfterLoss(old, b).Unsaved {
		s.volume().unbindVolume(v, old.ID)
	}
	if old.Node != "" {
		s.instance().leaveDeadNode(old.Clone(), "the server was restored from a backup")
		s.settleBackups() // Those that wait for the lost disks fail.
	}
	in, _ := s.t.instances.Get(old.ID)
	return s.replaceWith(b, in, o, &replaceTransition)
}

// keepSurvivors adapts a restore to what a server has had since its backup. A root volume that has
// survived goes on with its own boot settings and firmware state.
func (t *tables) keepSurvivors(in *Instance, o *ReplaceServer, plan *RestoredServer) {
	if o.Lost == nil {
		return
	}
	plan.Boot.keepHostSettings(&in.Spec.Boot)
	for v := range resolved(&t.volumesOf, &t.volumes, string(in.ID)+sep) {
		if a, _ := v.AttachmentTo(in.ID); a.Boot && o.restoresOnlyLost() && t.hasSurvived(v) {
			*plan = RestoredServer{ID: in.ID, Image: in.Spec.Image, Boot: new(in.Spec.Boot), Images: in.Images, KeepsRoot: true}
		}
	}
}

// hostSettings are the hardware settings that do not depend on what is on a server's disks.
var hostSettings = []string{KeyCPUFlags, KeyNested, KeyTimeZone, "hw_cpu_sockets", "hw_cpu_cores", "hw_cpu_threads"}

// keepHostSettings replaces the hostSettings of a backup with those that its server has now.
func (b *BootSource) keepHostSettings(present *BootSource) {
	spec := Spec{Boot: *b}
	for _, name := range hostSettings {
		if value := present.Properties[name]; value != b.Properties[name] {
			spec.setProperty(name, value)
		}
	}
	b.Properties, b.GrantedCPUFlags = spec.Boot.Properties, present.GrantedCPUFlags
}

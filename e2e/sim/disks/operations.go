package disks

import (
	"fmt"
	"slices"
	"strings"

	"github.com/kilonova/kilonova/cluster"
)

// exit is the weight of an action that leads out of a state.
const exit = 8

func after(names ...string) []string { return names }

func in(states ...cluster.VMState) []cluster.VMState { return states }

var (
	atRest  = in(cluster.VMActive, cluster.VMStopped)
	running = in(cluster.VMActive)
	stopped = in(cluster.VMStopped)
)

// operations lists what users and administrators do. A new command needs a line here, or a reason in
// testdata/commands.txt.
func operations() []*action {
	return slices.Concat(serverOperations(), moveOperations(), volumeOperations(), copyOperations(), hostOperations(),
		lostHostOperations(), backupOperations())
}

func serverOperations() []*action {
	return []*action{
		{line: "kilonova server create {new} --image os --flavor small --network none {options}", causes: "CreateInstances", when: fewServers},
		{line: "kilonova server stop {server} --wait", causes: "SetPower", states: running, weight: 2},
		{line: "kilonova server power-off {server} --wait", causes: "SetPower", states: running},
		{line: "kilonova server start {server} --wait", causes: "SetPower", states: stopped, weight: 4},
		{line: "kilonova server reboot {server} --wait", causes: "SetPower", states: running},
		{line: "kilonova server reboot {server} --hard --wait", causes: "SetPower", states: in(cluster.VMActive, cluster.VMStopped, cluster.VMError)},
		{line: "kilonova server pause {server} --wait", causes: "SetPower", states: running},
		{line: "kilonova server unpause {server} --wait", causes: "SetPower", states: in(cluster.VMPaused), weight: exit,
			after: after("server pause")},
		{line: "kilonova server suspend {server} --wait", causes: "SetPower", states: running},
		{line: "kilonova server resume {server} --wait", causes: "SetPower", states: in(cluster.VMSuspended), weight: exit,
			after: after("server suspend")},
		{line: "kilonova server rescue {server} --wait", causes: "RescueInstance", states: atRest},
		{line: "kilonova server unrescue {server} --wait", causes: "RescueInstance", states: in(cluster.VMRescued), weight: exit,
			after: after("server rescue")},
		{line: "kilonova server rebuild {server} --image os --reimage-boot-volume --yes --wait", causes: "RebuildInstance", states: atRest, replaces: rootDisk},
		{line: "kilonova server set {server} --property kilonova:replicas={copies}", causes: "UpdateInstance", states: atRest},
		{line: "kilonova server set {server} --property kilonova:ha={boolean}", causes: "UpdateInstance", states: atRest},
		{line: "kilonova server set {server} --ha", causes: "UpdateInstance", states: atRest},
		{line: "kilonova server set {server} --ha=false", causes: "UpdateInstance", states: atRest},
		{line: "kilonova server set {server} --state active", causes: "ResetInstance", states: in(cluster.VMActive, cluster.VMError)},
		{line: "kilonova server devices {server} --disk-bus {bus}", causes: "ChangeDeviceModels", states: stopped},
		{line: "kilonova server delete {server} --yes", causes: "DeleteInstance", deletes: disksDeletedWithServer},
		{line: "kilonova server delete {server} --force --yes", causes: "DeleteInstance", states: in(cluster.VMOffloaded),
			deletes: disksDeletedWithServer},
		{line: "kilonova recycle-bin restore {server} --wait", causes: "RestoreInstance", states: in(cluster.VMSoftDeleted), weight: 3,
			after: after("cluster settings --recycle-bin", "server delete")},
		{line: "kilonova recycle-bin erase {server} --yes", causes: "DeleteInstance", states: in(cluster.VMSoftDeleted), deletes: disksDeletedWithServer,
			after: after("cluster settings --recycle-bin", "server delete")},
		{line: "kilonova cluster settings --recycle-bin 24h", causes: "PutSettings", when: sometimes},
	}
}

func moveOperations() []*action {
	return []*action{
		{line: "kilonova server migrate {server} --live --wait", causes: "BeginMove", states: in(cluster.VMActive, cluster.VMPaused)},
		{line: "kilonova server migrate {server} --live --host {other} --wait", causes: "BeginMove", states: in(cluster.VMActive, cluster.VMPaused)},
		{line: "openstack server migration abort {server}", causes: "SignalMove", states: running, do: abortMigration},
		{line: "kilonova server migrate {server} --yes --wait", causes: "BeginMove", states: atRest, saves: serverDisks},
		{line: "kilonova server resize {server} --flavor large --yes --wait", causes: "BeginMove", states: atRest, saves: serverDisks},
		{line: "kilonova server resize {server} --flavor swapping --yes --wait", causes: "BeginMove", states: atRest, saves: serverDisks},
		{line: "kilonova server resize {server} --flavor unswapped --yes --wait", causes: "BeginMove", states: atRest, saves: serverDisks},
		{line: "kilonova server resize {server} --flavor roomy --yes --wait", causes: "BeginMove", states: atRest, saves: serverDisks},
		{line: "kilonova server confirm {server} --wait", causes: "EndMove", states: in(cluster.VMResized), weight: exit},
		{line: "kilonova server revert {server} --wait", causes: "EndMove", states: in(cluster.VMResized), weight: exit, replaces: revertedDisks,
			after: after("server resize")},
		{line: "kilonova server shelve {server} --wait", causes: "BeginCapture", states: atRest},
		{line: "kilonova server unshelve {server} --wait", causes: "UnshelveInstance", states: in(cluster.VMShelved, cluster.VMOffloaded), weight: exit,
			after: after("server shelve")},
		{line: "kilonova server evacuate {server} --erase-disks --wait", causes: "BeginMove", when: hostIsDown, weight: exit, replaces: rootOnOneHost,
			after: after("server set {server} --ha=false", "fault power-cut", "node confirm-dead")},
		{line: "kilonova server move-disks {server} --pool {pool} --allow-no-ha --limit 200", causes: "MoveDisks", states: atRest},
		{line: "kilonova server move-disks {server} --cancel", causes: "CancelDiskMove", when: movesDisks,
			after: after("server move-disks {server} --pool &")},
	}
}

func volumeOperations() []*action {
	return []*action{
		{line: "kilonova volume create {new} --size 1 --pool {pool} --property kilonova:replicas={volume_copies} --wait", causes: "CreateVolume", when: fewVolumes},
		{line: "kilonova volume create {new} --size 1 --type {special} --wait", causes: "CreateVolume PutVolumeType", when: fewVolumes, weight: 2,
			do: withType((*step).command)},
		{line: "kilonova volume attach {detached} {server} --wait", causes: "AttachVolume", states: atRest, weight: 4,
			after: after("volume detach")},
		{line: "api add disk {new} to {server} --pool {pool}", causes: "AttachVolume", states: atRest, when: fewVolumes, do: addDisk},
		{line: "kilonova volume detach {attached} {server} --wait", causes: "DetachVolume", states: atRest, weight: 2},
		{line: "kilonova volume extend {volume} --size {larger} --wait", causes: "ExtendVolume"},
		{line: "kilonova volume move {volume} --pool {pool} --allow-no-ha --limit 200", causes: "MoveDisks"},
		{line: "kilonova volume delete {detached}", causes: "DeleteVolume", deletes: volumeDisk,
			after: after("volume detach")},
		{line: "openstack volume set {volume} --property kilonova:replicas={volume_copies}", causes: "UpdateVolume",
			do: volumeRequest("/{id}/metadata", `{"metadata":{"kilonova:replicas":"{volume_copies}"}}`)},
		{line: "openstack volume set {detached} --type {type} --retype-policy on-demand", causes: "RetypeVolume MoveDisks",
			do:    withType(volumeRequest("/{id}/action", `{"os-retype":{"new_type":"{type}","migration_policy":"on-demand"}}`)),
			after: after("volume detach")},
		{line: "openstack volume create {new} --source {volume}", causes: "CreateVolume", when: fewVolumes, copies: volumeDisk,
			do: volumeRequest("", `{"volume":{"name":"{new}","source_volid":"{id}"}}`)},
		{line: "cinder reimage {detached} os", causes: "ReimageVolume", replaces: volumeDisk,
			do:    volumeRequest("/{id}/action", `{"os-reimage":{"image_id":"{image}"}}`),
			after: after("volume detach")},
		{line: "openstack image create {new} --volume {detached}", causes: "UploadVolume",
			do:    volumeRequest("/{id}/action", `{"os-volume_upload_image":{"image_name":"{new}","disk_format":"qcow2"}}`),
			after: after("volume detach")},
	}
}

func copyOperations() []*action {
	return []*action{
		{line: "kilonova snapshot create {server} {new}", causes: "CreateServerSnapshot", states: atRest, saves: serverDisks},
		{line: "kilonova snapshot rollback {server} {snapshot} --yes", causes: "RollBackServer", replaces: savedDisksOfServer,
			after: after("snapshot create")},
		{line: "kilonova snapshot delete {server} {snapshot}", causes: "DeleteServerSnapshot",
			after: after("snapshot create")},
		{line: "kilonova snapshot schedule create {new} --server {server} --keep-last 1", causes: "PutBackupSchedule BeginScheduledRun",
			states: atRest, do: runSchedule},
		{line: "kilonova server clone {server} {new}", causes: "CloneServer", states: atRest, when: fewServers, copies: serverDisks},
		{line: "kilonova server snapshot {server} --name {new} --wait", causes: "BeginCapture CaptureVolumes", states: atRest},
		{line: "kilonova template create {server} {new} --wait", causes: "CreateTemplate", states: atRest, saves: serverDisks},
		{line: "kilonova server create {new} --template {template} --wait", causes: "CloneServer", when: fewServers, copies: savedDisks,
			after: after("template create")},
		{line: "kilonova volume snapshot create {new} --volume {volume} --wait", causes: "CreateVolumeSnapshot", saves: volumeDisk},
		{line: "kilonova volume snapshot revert {volume_snapshot} --wait", causes: "RevertVolume", when: mayRevertVolume, replaces: savedDisks,
			after: after("volume detach", "volume snapshot create")},
		{line: "kilonova volume snapshot delete {volume_snapshot}", causes: "DeleteVolumeSnapshot",
			after: after("volume snapshot create")},
		{line: "kilonova volume create {new} --size 3 --snapshot {volume_snapshot} --wait", causes: "CreateVolume", when: fewVolumes, copies: savedDisks,
			after: after("volume snapshot create")},
		{line: "kilonova backup create --server {server} --name {new}", causes: "CreateBackup", saves: serverDisks},
		{line: "kilonova backup create --volume {volume} --name {new}", causes: "CreateBackup", saves: volumeDisk},
		{line: "kilonova backup restore {backup} --name {new}", causes: "RestoreServerBackup", when: fewServers, copies: savedDisks,
			after: after("backup create --server")},
		{line: "kilonova backup restore {backup} --replace --yes", causes: "ReplaceServer", replaces: savedDisksOfServer,
			after: after("backup create --server", "server stop")},
		{line: "kilonova backup restore {backup} --take-place --name {new}", causes: "TakeServerPlace", when: fewServers, copies: savedDisks,
			after: after("backup create --server", "server stop")},
		{line: "kilonova backup restore {backup} --instant --name {new}", causes: "RestoreServerBackup", when: fewServers, copies: savedDisks,
			after: after("backup create --server")},
		{line: "kilonova backup restore {backup} --instant --replace --yes", causes: "ReplaceServer", replaces: savedDisksOfServer,
			after: after("backup create --server")},
		{line: "kilonova backup cancel-restore {server} --discard-writes --yes", causes: "CancelRestore", when: isRestoredInPlace, replaces: serverDisks,
			after: after("backup create --server", "backup restore {backup} --instant --replace &")},
		{line: "kilonova backup restore {volume_backup} --yes --replace", causes: "RestoreVolumeBackup", replaces: savedDisks,
			after: after("volume detach", "backup create --volume")},
		{line: "standby create with backup {new} of {server}", causes: "PutStandby", when: lacksStandby, weight: 2, do: createStandby},
		{line: "standby hand over and reclaim {server}", causes: "BeginHandover AdvanceHandover HandOverServers", states: running, do: handOverAndReclaim},
		{line: "kilonova backup test {backup}", causes: "TestBackup",
			after: after("backup create --server")},
		{line: "kilonova server scrub {server} --wait", causes: "RequestScrub", states: atRest, when: hasReplica},
		{line: "kilonova server recover {server} --from {copy} --yes --wait", causes: "RecoverInstance", when: mayRecover, weight: 2 * exit,
			replaces: disksOfOlderCopy, do: chooseCopy},
		{line: "kilonova server recover {server} --discard {kept} --yes", causes: "DiscardCopy DropSetAsideCopy", do: chooseCopy},
		{line: "kilonova volume recover {volume} --from {volume_copy} --yes --wait", causes: "RecoverVolume", replaces: volumeDisk},
	}
}

func hostOperations() []*action {
	return []*action{
		{line: "kilonova node drain {host} --no-wait", causes: "SetNodeService", do: drainAsPlanned},
		{line: "kilonova node drain {host} --cold", causes: "SetNodeService", do: drainAsPlanned},
		{line: "kilonova node drain {host} --force --no-wait", causes: "SetNodeService", do: drainAsPlanned},
		{line: "kilonova node undrain {host}", causes: "SetNodeService", when: isDrained, weight: exit,
			after: after("node drain")},
		{line: "kilonova node confirm-dead {host} --yes", causes: "LoseNode", when: isOff, weight: 4, do: confirmDead},
		{line: "kilonova node remove {host} --force", causes: "RemoveNode", when: mayRemove, weight: 2 * exit,
			replaces: disksMovingToHost, do: removeByForce},
		{line: "kilonova node leave --data-dir /tmp/{host}/data", causes: "RemoveNode SetNodeService", when: mayLoseHost},
		{line: "kilonova pool set {pool} --replica-sync flush", causes: "SetPool"},
		{line: "kilonova pool drain fast --node {host} --to local --no-wait", causes: "DrainPool"},
		{line: "kilonova pool drain fast --node {host} --cancel", causes: "EndPoolDrain", when: poolIsDrained, weight: 2,
			after: after("pool drain fast --node {host} --to")},
		{line: "kilonova cluster protect --dir " + backupDir + " --data-dir /tmp/{host}/data", causes: "ProtectCluster"},
		{line: "kilonova cluster shutdown --yes --no-wait", causes: "ShutDownCluster"},
		{line: "kilonova cluster start", causes: "StartCluster", when: isShutDown, weight: 4 * exit},
		{line: "kilonova cluster failover pause --timeout 2m", causes: "PauseFailover"},
		{line: "kilonova cluster failover resume", causes: "ResumeFailover", when: func(c *choice) bool { return c.view.FailoverPaused() }, weight: 2,
			after: after("cluster failover pause")},
	}
}

// savedKind returns the placeholder for the copy that an action saves.
func savedKind(line string) string {
	for prefix, kind := range map[string]string{
		"snapshot": "snapshot", "template": "template", "volume snapshot": "volume_snapshot",
		"backup create --server": "backup", "backup create --volume": "volume_backup",
	} {
		if strings.HasPrefix(line, "kilonova "+prefix) {
			return kind
		}
	}
	return ""
}

// volumeRequest posts to Cinder's API. The path and the body may have the step's placeholders, {id} for its
// volume, and {image}.
func volumeRequest(path, body string) func(*step) bool {
	return func(s *step) bool {
		v := s.volume()
		if v == nil {
			return false
		}
		fill := func(text string) string {
			text = strings.NewReplacer("{id}", string(v.ID), "{image}", s.w.image).Replace(text)
			return placeholder.ReplaceAllStringFunc(text, func(p string) string { return s.args[strings.Trim(p, "{}")] })
		}
		err := s.w.client.request("POST", "/volume/v3/volumes"+fill(path), fill(body), nil)
		s.w.trace("%s: %v", s.text, err)
		return err == nil
	}
}

// addDisk creates a volume and attaches it in one request, as the web UI does.
func addDisk(s *step) bool {
	in := s.server()
	if in == nil {
		return false
	}
	body := fmt.Sprintf(`{"volumeAttachment":{"kilonova:volume":{"name":%q,"size":1,"volume_type":%q}}}`, s.args["new"], s.args["pool"])
	err := s.w.client.request("POST", "/compute/v2.1/servers/"+string(in.ID)+"/os-volume_attachments", body, nil)
	s.w.trace("%s: %v", s.text, err)
	return err == nil
}

// abortMigration starts a live migration and aborts it, as one lasts only milliseconds.
func abortMigration(s *step) bool {
	in := s.server()
	if in == nil {
		return false
	}
	path := "/compute/v2.1/servers/" + string(in.ID)
	err := s.w.client.request("POST", path+"/action", `{"os-migrateLive":{"host":null,"block_migration":"auto"}}`, nil)
	var got struct{ Migrations []struct{ ID int } }
	if err == nil {
		err = s.w.client.request("GET", path+"/migrations", "", &got)
	}
	if len(got.Migrations) > 0 {
		err = s.w.client.request("DELETE", fmt.Sprint(path, "/migrations/", got.Migrations[0].ID), "", nil)
	}
	s.w.trace("%s: %v", s.text, err)
	return len(got.Migrations) > 0 && err == nil
}

// runSchedule creates a schedule and runs it twice, so that it deletes a snapshot or a backup too.
func runSchedule(s *step) bool {
	ok := s.command()
	for range 2 {
		out, _ := s.w.client.run(strings.Fields(s.line)[1] + " schedule run " + s.args["new"])
		s.w.trace("%s: %s", s.text, out)
		s.w.checkBackups(false)
	}
	return ok
}

// confirmDead is only ever said of a host that is off.
func confirmDead(s *step) (ok bool) {
	if h := s.host(); h.off {
		h.confirming.Add(1)
		defer h.confirming.Add(-1)
		ok = s.command()
	}
	return ok
}

func removeByForce(s *step) bool {
	s.host().forced = true
	return s.command()
}

// chooseCopy uses or discards a copy by name, and so gives up an intact record that only another one has.
// A discarded copy may be the last of a disk whose server's host has no whole one.
func chooseCopy(s *step) bool {
	dirs := []string{sharedFiles}
	if in := s.server(); in != nil && s.w.hostOf(in.Node) != nil && !s.w.hostOf(in.Node).gone {
		dirs = append(dirs, s.w.hostOf(in.Node).dir)
	}
	inUse := slices.DeleteFunc(s.w.model.scan(dirs), s.w.isRewound)
	for _, d := range serverDisks(s) {
		s.w.model.update(func() {
			last := s.args["kept"] != "" && !slices.ContainsFunc(inUse, func(f file) bool { return f.isCopyOf(d) })
			d.disputed, d.discarded, d.destroyed = false, true, d.destroyed || last
		})
	}
	return s.command()
}

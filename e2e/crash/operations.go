package crash

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"path/filepath"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/e2e/internal/audit"
	"github.com/kilonova/kilonova/node/operate"
)

// operation is one operation of an instance's life.
type operation struct {
	name   string
	action string // Nova's name of it in the instance's actions
	before []step // what makes an ACTIVE server one that it can be done to; nothing fails meanwhile
	do     step   // what is done while something fails

	also func(ctx context.Context, p *trial) error // what else has to come about before it is over; nil: nothing

	done, undone []string // the statuses in which it may leave the server; "": the server is gone

	flavor string // a key of hardwareFlavors; "": the server has no dedicated hardware

	points  string // the prefix of the crash points that get faults, if other operations cover the rest
	scope   string // of its crash points, if they belong to neither the server nor its volume
	anyNode bool   // the node that does the work does not depend on the server's host

	volume bool // the server boots from a volume
	shared bool // that is in the directory that all nodes share
	makes  bool // it makes the server itself
	few    int  // no more can be done at the same time; 0: any number can
	away   bool // the server's host has lost its power before
	memory bool // the guest does not notice
	anew   bool // the guest gets a new disk, or an older one
	hotAdd bool // the server can get vCPUs and memory while it runs
	copied bool // the volume that it is about has a second copy when no server has it
}

// step is something that is asked of a server. wait is the status that it leads to, if it is waited for.
type step struct {
	ask  func(ctx context.Context, p *trial) error
	wait string
}

// act is an action of a server.
func act(name string, value any) func(context.Context, *trial) error {
	return func(ctx context.Context, p *trial) error {
		return p.api().post(ctx, "/compute/v2.1/servers/"+p.id+"/action", map[string]any{name: value}, nil)
	}
}

var (
	active  = []string{"ACTIVE"}
	stopped = []string{"SHUTOFF"}
	gone    = []string{""}
)

// operations are all operations that take more than one step.
func operations() []operation {
	var all []operation
	for _, some := range [][]operation{powerOperations(), moveOperations(), awayOperations(), imageOperations(), volumeOperations(), lifeOperations(), swapOperations(),
		hardwareOperations(), storageOperations(), diskMoveOperations(), lostHostOperations(), restoreOperations(),
		{importOperation(), rollOperation()}} {
		all = append(all, some...)
	}
	return all
}

func powerOperations() []operation {
	paused, suspended := []string{"PAUSED"}, []string{"SUSPENDED"}
	pause, suspend := step{act("pause", nil), "PAUSED"}, step{act("suspend", nil), "SUSPENDED"}
	stop := step{act("os-stop", nil), "SHUTOFF"}
	return []operation{
		{name: "stop", action: "stop", do: stop, done: stopped, undone: active},
		{name: "start", action: "start", before: []step{stop}, do: step{act("os-start", nil), "ACTIVE"}, done: active, undone: stopped},
		{name: "reboot-hard", action: "reboot", do: step{act("reboot", map[string]any{"type": "HARD"}), "ACTIVE"}, done: active, undone: active},
		{name: "reboot-soft", action: "reboot", do: step{act("reboot", map[string]any{"type": "SOFT"}), "ACTIVE"}, done: active, undone: active},
		{name: "pause", action: "pause", do: pause, done: paused, undone: active, memory: true},
		{name: "unpause", action: "unpause", before: []step{pause}, do: step{act("unpause", nil), "ACTIVE"}, done: active, undone: paused, memory: true},
		{name: "suspend", action: "suspend", do: suspend, done: suspended, undone: active, memory: true},
		{name: "suspend-volume", action: "suspend", do: suspend, done: suspended, undone: active, memory: true, volume: true},
		{name: "resume", action: "resume", before: []step{suspend}, do: step{act("resume", nil), "ACTIVE"}, done: active, undone: suspended, memory: true},
		{name: "resume-volume", action: "resume", before: []step{suspend}, do: step{act("resume", nil), "ACTIVE"}, done: active, undone: suspended,
			memory: true, volume: true},
	}
}

func moveOperations() []operation {
	resized := []string{"VERIFY_RESIZE"}
	resize := step{resizeTo, "VERIFY_RESIZE"}
	migrate := step{act("migrate", nil), "VERIFY_RESIZE"}
	confirm, revert := step{act("confirmResize", nil), "ACTIVE"}, step{act("revertResize", nil), "ACTIVE"}
	live := step{act("os-migrateLive", map[string]any{"host": nil, "block_migration": "auto"}), "ACTIVE"}
	return []operation{
		{name: "resize", action: "resize", do: resize, done: resized, undone: active},
		{name: "resize-live", action: "live-resize", do: step{resizeLive, "ACTIVE"}, done: active, undone: active, memory: true, hotAdd: true},
		{name: "resize-confirm", action: "confirmResize", before: []step{resize}, do: confirm, done: active, undone: resized, memory: true},
		{name: "resize-revert", action: "revertResize", before: []step{resize}, do: revert, done: active, undone: resized, anew: true},
		{name: "migrate", action: "migrate", do: migrate, done: resized, undone: active},
		{name: "migrate-volume", action: "migrate", do: migrate, done: resized, undone: active, volume: true},
		{name: "migrate-shared", action: "migrate", do: migrate, done: resized, undone: active, volume: true, shared: true},
		{name: "migrate-volume-revert", action: "revertResize", before: []step{migrate}, do: revert, done: active, undone: resized, volume: true},
		{name: "migrate-confirm", action: "confirmResize", before: []step{migrate}, do: confirm, done: active, undone: resized, memory: true},
		{name: "migrate-revert", action: "revertResize", before: []step{migrate}, do: revert, done: active, undone: resized, anew: true},
		{name: "migrate-stopped", action: "migrate", before: []step{{act("os-stop", nil), "SHUTOFF"}}, do: migrate, done: resized, undone: stopped},
		{name: "live-migrate", action: "live-migration", do: live, done: active, undone: active, memory: true},
		{name: "live-migrate-paused", action: "live-migration", before: []step{{act("pause", nil), "PAUSED"}}, do: live,
			done: []string{"PAUSED"}, undone: []string{"PAUSED"}, memory: true},
		{name: "live-migrate-volume", action: "live-migration", do: live, done: active, undone: active, memory: true, volume: true},
		{name: "live-migrate-shared", action: "live-migration", do: live, done: active, undone: active, memory: true, volume: true, shared: true},
	}
}

// awayOperations are requested by an operator after the server's host has lost power.
func awayOperations() []operation {
	evacuate := step{evacuateLost, "ACTIVE"}
	failed := []string{"ERROR"}
	return []operation{
		{name: "evacuate", action: "evacuate", do: evacuate, done: active, undone: failed, away: true, anew: true},
		{name: "evacuate-shared", action: "evacuate", do: evacuate, done: active, undone: failed, away: true, volume: true, shared: true},
		{name: "evacuate-migrating", action: "evacuate", before: []step{{stickInFlight, ""}}, do: evacuate,
			done: active, undone: failed, away: true, anew: true, few: 2}, // migrations that a host makes at the same time
	}
}

// stickInFlight migrates a running server until its host begins to send the guest, and holds it there until the host loses its power.
func stickInFlight(ctx context.Context, p *trial) error {
	host, here := p.runner.cluster.named(p.host), filepath.Join(p.runner.cluster.dir, p.name+".stuck")
	place := operate.PointMigrateSending + "@" + p.id
	if err := host.arm("wait:"+here, place); err != nil {
		return err
	}
	if err := act("os-migrateLive", map[string]any{"host": nil, "block_migration": "auto"})(ctx, p); err != nil {
		return err
	}
	err := p.runner.cluster.poll(ctx, func() error {
		if absent(here) {
			return fmt.Errorf("%s does not come by %s", host.Name, place)
		}
		return nil
	})
	return errors.Join(err, host.disarm(place)) // whoever stands there stays
}

// resizeTo asks for the larger flavor.
func resizeTo(ctx context.Context, p *trial) error {
	return act("resize", map[string]any{"flavorRef": p.runner.resources.large})(ctx, p)
}

// resizeLive asks for the larger flavor without a restart.
func resizeLive(ctx context.Context, p *trial) error {
	return act("liveResize", map[string]any{"flavorRef": p.runner.resources.large})(ctx, p)
}

func imageOperations() []operation {
	away := []string{audit.Offloaded}
	shelve, unshelve := step{act("shelve", nil), audit.Offloaded}, step{act("unshelve", nil), "ACTIVE"}
	rescue, fromImage := step{act("rescue", nil), "RESCUE"}, step{rescueWithImage, "RESCUE"}
	snapshot := step{takeSnapshot, "ACTIVE"}
	return []operation{
		{name: "snapshot", action: "createImage", do: snapshot, done: active, undone: active, memory: true},
		{name: "snapshot-volumes", action: "createImage", before: []step{{makeVolume, ""}, {attachVolume, "ACTIVE"}, {volumeAttached, ""}}, do: snapshot,
			also: imageWhole, done: active, undone: active, memory: true, volume: true},
		{name: "rollback", action: "rollbackSnapshot", do: step{rollBack, "ACTIVE"}, done: active, undone: active, anew: true},
		{name: "rollback-volume", action: "rollbackSnapshot", do: step{rollBack, "ACTIVE"}, done: active, undone: active, volume: true},
		{name: "backup", action: "createBackup", do: step{takeBackup, "ACTIVE"}, done: active, undone: active, memory: true},
		{name: "backup-volume", action: "createBackup", do: step{takeBackup, "ACTIVE"}, also: imageWhole, done: active, undone: active, memory: true, volume: true},
		{name: "shelve", action: "shelve", do: shelve, done: away, undone: active},
		{name: "shelve-volume", action: "shelve", do: shelve, done: away, undone: active, volume: true},
		{name: "unshelve", action: "unshelve", before: []step{shelve}, do: unshelve, done: active, undone: away},
		{name: "unshelve-volume", action: "unshelve", before: []step{shelve}, do: unshelve, done: active, undone: away, volume: true},
		{name: "rebuild", action: "rebuild", do: step{rebuild, "ACTIVE"}, done: active, undone: active, anew: true},
		{name: "rebuild-volume", action: "rebuild", do: step{rebuild, "ACTIVE"}, done: active, undone: active, anew: true, volume: true},
		{name: "rescue", action: "rescue", do: rescue, done: []string{"RESCUE"}, undone: active},
		{name: "unrescue", action: "unrescue", before: []step{rescue}, do: step{act("unrescue", nil), "ACTIVE"}, done: active, undone: []string{"RESCUE"}},
		{name: "rescue-volume", action: "rescue", do: fromImage, done: []string{"RESCUE"}, undone: active, volume: true},
		{name: "unrescue-volume", action: "unrescue", before: []step{fromImage}, do: step{act("unrescue", nil), "ACTIVE"}, done: active,
			undone: []string{"RESCUE"}, volume: true},
	}
}

// rescueWithImage rescues a server that boots from a volume, and so has no image of its own.
func rescueWithImage(ctx context.Context, p *trial) error {
	return act("rescue", map[string]any{"rescue_image_ref": p.runner.resources.image})(ctx, p)
}

func takeSnapshot(ctx context.Context, p *trial) error {
	return act("createImage", map[string]any{"name": p.name})(ctx, p)
}

// imageWhole waits until the image is there, or is given up.
func imageWhole(ctx context.Context, p *trial) error {
	var list struct{ Images []struct{ Status string } }
	err := p.api().get(ctx, "/image/v2/images?name="+p.name, &list)
	for _, i := range list.Images {
		if i.Status != "active" {
			return fmt.Errorf("its image is %s", i.Status)
		}
	}
	return err
}

func takeBackup(ctx context.Context, p *trial) error {
	return act("createBackup", map[string]any{"name": p.name, "backup_type": "daily", "rotation": 1})(ctx, p)
}

func rebuild(ctx context.Context, p *trial) error {
	return act("rebuild", map[string]any{"imageRef": p.runner.resources.image})(ctx, p)
}

func volumeOperations() []operation {
	attach := step{attachVolume, "ACTIVE"}
	detach, away := step{detachVolume, "ACTIVE"}, step{act("migrate", nil), "VERIFY_RESIZE"}
	return []operation{
		{name: "attach-volume-elsewhere", action: "attach_volume", done: active, undone: active, memory: true, do: attach, before: []step{
			{makeVolume, ""}, attach, {volumeAttached, ""}, detach, {volumeFree, ""}, away, {act("confirmResize", nil), "ACTIVE"}}},
		{name: "attach-volume", action: "attach_volume", before: []step{{makeVolume, ""}}, do: attach, done: active, undone: active, memory: true},
		{name: "detach-volume", action: "detach_volume", before: []step{{makeVolume, ""}, attach, {volumeAttached, ""}}, do: step{detachVolume, "ACTIVE"},
			done: active, undone: active, memory: true},
		{name: "copy-volume", action: "detach_volume", before: []step{{makeVolume, ""}, attach, {volumeAttached, ""}}, do: step{detachVolume, "ACTIVE"},
			also: volumeCopied, done: active, undone: active, memory: true, copied: true},
		{name: "revert-volume", action: "detach_volume", before: []step{{makeVolume, ""}, attach, {volumeAttached, ""}, detach, {volumeFree, ""}},
			do: step{revertVolume, "ACTIVE"}, done: active, undone: active, memory: true},
		{name: "extend-volume", action: "extend_volume", before: []step{{makeVolume, ""}, attach, {volumeAttached, ""}}, do: step{extendVolume, "ACTIVE"},
			done: active, undone: active, memory: true},
		{name: "attach-port", action: "attach_interface", do: step{attachPort, "ACTIVE"}, done: active, undone: active, memory: true},
		{name: "detach-port", action: "detach_interface", do: step{detachPort, "ACTIVE"}, done: active, undone: active, memory: true},
	}
}

func makeVolume(ctx context.Context, p *trial) error {
	var made struct{ Volume struct{ ID string } }
	volume := map[string]any{"size": 1, "name": p.name}
	if p.operation.copied {
		volume["metadata"] = map[string]string{cluster.KeyReplicas: "2"}
	}
	err := p.api().post(ctx, "/volume/v3/"+p.api().project+"/volumes", map[string]any{"volume": volume}, &made)
	p.extra = made.Volume.ID
	return err
}

func (p *trial) attachments() string {
	return "/compute/v2.1/servers/" + p.id + "/os-volume_attachments"
}

func attachVolume(ctx context.Context, p *trial) error {
	return p.api().post(ctx, p.attachments(), map[string]any{"volumeAttachment": map[string]any{"volumeId": p.extra}}, nil)
}

func detachVolume(ctx context.Context, p *trial) error {
	return p.api().ask(ctx, http.MethodDelete, p.attachments()+"/"+p.extra, nil, nil)
}

func extendVolume(ctx context.Context, p *trial) error {
	path := "/volume/v3/" + p.api().project + "/volumes/" + p.extra + "/action"
	return p.api().post(ctx, path, map[string]any{"os-extend": map[string]any{"new_size": 2}}, nil)
}

// bootVolume finds the volume that the server boots from, and waits until it is said to be in use.
func bootVolume(ctx context.Context, p *trial) error {
	s, err := p.api().server(ctx, p.id)
	if err != nil {
		return err
	}
	if len(s.Volumes) != 1 {
		return fmt.Errorf("it has the volumes %v", s.Volumes)
	}
	p.extra = s.Volumes[0].ID
	return volumeAttached(ctx, p)
}

// volumeAttached waits until the guest has its volume.
func volumeAttached(ctx context.Context, p *trial) error { return volumeIs(ctx, p, "in-use") }

// volumeFree waits until the guest has let go of it.
func volumeFree(ctx context.Context, p *trial) error { return volumeIs(ctx, p, "available") }

// volumeCopied waits until the volume is on a second host, unless the server has it still.
func volumeCopied(ctx context.Context, p *trial) error {
	v, err := p.volume(ctx)
	if n := len(p.runner.cluster.volumeFiles(p.extra)); err == nil && v.Status == "available" && n < 2 {
		err = fmt.Errorf("volume %s has %d files, and is to have a copy", p.extra, n)
	}
	return err
}

func volumeIs(ctx context.Context, p *trial, status string) error {
	return p.runner.cluster.poll(ctx, func() error {
		v, err := p.volume(ctx)
		if err == nil && v.Status != status {
			err = fmt.Errorf("volume %s is %s", p.extra, v.Status)
		}
		return err
	})
}

func (p *trial) volume(ctx context.Context) (audit.Volume, error) {
	var got struct{ Volume audit.Volume }
	err := p.api().get(ctx, "/volume/v3/"+p.api().project+"/volumes/"+p.extra, &got)
	return got.Volume, err
}

func attachPort(ctx context.Context, p *trial) error {
	return p.api().post(ctx, "/compute/v2.1/servers/"+p.id+"/os-interface",
		map[string]any{"interfaceAttachment": map[string]any{"net_id": p.runner.resources.network}}, nil)
}

// detachPort takes away the port that the server was made with.
func detachPort(ctx context.Context, p *trial) error {
	path := "/compute/v2.1/servers/" + p.id + "/os-interface"
	var list struct {
		Ports []struct {
			ID string `json:"port_id"`
		} `json:"interfaceAttachments"`
	}
	if err := p.api().get(ctx, path, &list); err != nil {
		return err
	}
	if len(list.Ports) == 0 {
		return nil // it was asked before, and its answer was lost
	}
	return p.api().ask(ctx, http.MethodDelete, path+"/"+list.Ports[0].ID, nil, nil)
}

func lifeOperations() []operation {
	softly := step{deleteServer, "SOFT_DELETED"}
	made := []string{"ACTIVE"}
	return []operation{
		{name: "create", action: "create", do: step{createServer, "ACTIVE"}, done: made, undone: []string{"ERROR"}, makes: true},
		{name: "create-volume", action: "create", do: step{createServer, "ACTIVE"}, done: made, undone: []string{"ERROR"}, makes: true, volume: true},
		{name: "soft-delete", action: "delete", do: softly, done: []string{"SOFT_DELETED"}, undone: active},
		{name: "restore", action: "restore", before: []step{softly}, do: step{act("restore", nil), "ACTIVE"}, done: active, undone: []string{"SOFT_DELETED"}},
		{name: "delete", action: "delete", do: step{destroyServer, ""}, done: gone, undone: gone},
		{name: "delete-volume", action: "delete", do: step{destroyServer, ""}, done: gone, undone: gone, volume: true},
	}
}

func deleteServer(ctx context.Context, p *trial) error {
	return p.api().ask(ctx, http.MethodDelete, "/compute/v2.1/servers/"+p.id, nil, nil)
}

func destroyServer(ctx context.Context, p *trial) error { return act("forceDelete", nil)(ctx, p) }

// createServer makes the trial's server.
func createServer(ctx context.Context, p *trial) error {
	s := p.runner.resources
	spec := map[string]any{"name": p.name, "flavorRef": cmp.Or(p.operation.flavor, s.small), "networks": []map[string]any{{"uuid": s.network}}}
	if p.operation.volume {
		device := map[string]any{"boot_index": 0, "uuid": s.image, "source_type": "image", "destination_type": "volume", "volume_size": 1,
			"delete_on_termination": true}
		if p.operation.shared {
			device["volume_type"] = audit.SharedType
		}
		spec["block_device_mapping_v2"] = []map[string]any{device}
	} else {
		spec["imageRef"] = s.image
	}
	if p.operation.hotAdd {
		spec["metadata"] = map[string]string{cluster.KeyHotAdd: "true"}
	}
	if p.host != "" {
		spec["host"] = p.host
	}
	var made struct{ Server struct{ ID string } }
	err := p.api().post(ctx, "/compute/v2.1/servers", map[string]any{"server": spec}, &made)
	p.id = made.Server.ID
	return err
}

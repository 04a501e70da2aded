package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/kilonova/kilonova/client"
	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

// confirmationWait is how long a resize or a cold migration waits for its confirmation or revert.
const confirmationWait = 20 * time.Second

type haStep func(*haServer, context.Context) error

// gapOperation is one row of replica/gaps. Each row can run without the others.
type gapOperation struct {
	name    string
	prepare haStep // is not measured; if it is nil, the server starts without a volume
	do      haStep
}

// gapOperations ends with those that turn the root disk into a volume, and that erase its data.
func gapOperations() []gapOperation {
	migrate := actionStep("migrate", nil, "VERIFY_RESIZE")
	stop, start := actionStep("os-stop", nil, "SHUTOFF"), actionStep("os-start", nil, "ACTIVE")
	pause, unpause := actionStep("pause", nil, "PAUSED"), actionStep("unpause", nil, "ACTIVE")
	return []gapOperation{
		{"resize-confirm", nil, inOrder(resizeStep(32, 0), decisionStep("confirmResize"))},
		{"resize-revert", resizeStep(32, 0), decisionStep("revertResize")},
		{"resize-disk", nil, inOrder(resizeStep(0, 1), decisionStep("confirmResize"))},
		{"migrate-confirm", nil, inOrder(migrate, decisionStep("confirmResize"))},
		{"migrate-third", nil, inOrder((*haServer).migrateColdToThird, decisionStep("confirmResize"))},
		{"migrate-revert", migrate, decisionStep("revertResize")},
		{"attach-empty", (*haServer).newVolume, (*haServer).attach},
		{"detach-empty", inOrder((*haServer).newVolume, (*haServer).attach), (*haServer).detach},
		{"attach-full", inOrder((*haServer).attachFull, (*haServer).detach), (*haServer).attach},
		{"detach-full", (*haServer).attachFull, (*haServer).detach},
		{"attach-paused", (*haServer).newVolume, inOrder(pause, (*haServer).attach, unpause)},
		{"extend-volume", inOrder((*haServer).newVolume, (*haServer).attach), (*haServer).extendVolume},
		{"volume-snapshot", inOrder((*haServer).newVolume, (*haServer).attach), (*haServer).snapshotVolume},
		{"live-migrate", nil, (*haServer).migrateToReplica},
		{"live-migrate-paused", nil, inOrder(pause, (*haServer).migrateToReplica, unpause)},
		{"live-migrate-third", nil, (*haServer).migrateToThird},
		{"live-migrate-paused-third", nil, inOrder(pause, (*haServer).migrateToThird, unpause)},
		{"restart-primary", nil, func(s *haServer, ctx context.Context) error { return restartDaemon(ctx, s.home) }},
		{"restart-replica", nil, func(s *haServer, ctx context.Context) error { return restartDaemon(ctx, s.replica) }},
		{"reboot", nil, actionStep("reboot", map[string]any{"type": "HARD"}, "ACTIVE")},
		{"stop-start", nil, inOrder(stop, start)},
		{"restart-stopped", nil, inOrder(stop, (*haServer).restartDaemons, start)},
		{"grow-disk", nil, (*haServer).growDisk},
		{"snapshot", nil, (*haServer).snapshotAndDelete},
		{"rollback", nil, (*haServer).rollBack},
		{"suspend-resume", nil, inOrder(actionStep("suspend", nil, "SUSPENDED"), actionStep("resume", nil, "ACTIVE"))},
		{"backup", inOrder((*haServer).detach, (*haServer).addTarget), (*haServer).backUpOnce},
		{"image", nil, (*haServer).saveImage},
		{"drain-replica", nil, (*haServer).drainReplica},
		{"crash", nil, (*haServer).crash},
		{"failover", nil, (*haServer).failOver},
		{"attach-stopped", (*haServer).newVolume, inOrder(stop, (*haServer).attach, start)},
		{"attach-full-stopped", inOrder((*haServer).attachFull, (*haServer).detach), inOrder(stop, (*haServer).attach, start)},
		{"detach-stopped", inOrder((*haServer).newVolume, (*haServer).attach), inOrder(stop, (*haServer).detach, start)},
		{"rescue", nil, inOrder(actionStep("rescue", nil, "RESCUE"), actionStep("unrescue", nil, "ACTIVE"))},
		{"shelve", nil, inOrder(actionStep("shelve", nil, "SHELVED_OFFLOADED"), actionStep("unshelve", nil, "ACTIVE"))},
		{"resize-swap", nil, inOrder((*haServer).addSwap, decisionStep("confirmResize"))},
		{"live-migrate-encrypted", (*haServer).attachEncrypted, (*haServer).migrateToReplica},
		{"move-encrypted", inOrder((*haServer).addPool, (*haServer).attachEncrypted), (*haServer).moveVolume},
		{"move-disks", inOrder((*haServer).detach, (*haServer).addPool), (*haServer).moveDisks},
		{"rebuild", nil, (*haServer).rebuild},
	}
}

func gapOperationNames() (names []string) {
	for _, op := range gapOperations() {
		names = append(names, op.name)
	}
	return names
}

func inOrder(steps ...haStep) haStep {
	return func(s *haServer, ctx context.Context) error {
		for _, step := range steps {
			if err := step(s, ctx); err != nil {
				return err
			}
		}
		return nil
	}
}

func actionStep(name string, body any, status string) haStep {
	return func(s *haServer, ctx context.Context) error {
		if err := s.act(ctx, s.id, map[string]any{name: body}); err != nil {
			return err
		}
		return s.awaitStatus(ctx, status)
	}
}

// decisionStep lets the guest write while the server waits, and then confirms or reverts.
func decisionStep(decision string) haStep {
	wait := func(s *haServer, ctx context.Context) error {
		return errors.Join(sleep(ctx, confirmationWait), s.awaitWrites(ctx))
	}
	return inOrder(wait, actionStep(decision, nil, "ACTIVE"))
}

func resizeStep(moreMemoryMiB, moreDiskGiB int) haStep {
	return func(s *haServer, ctx context.Context) error {
		flavor, err := s.largerFlavor(ctx, moreMemoryMiB, moreDiskGiB)
		if err != nil {
			return err
		}
		return actionStep("resize", flavor, "VERIFY_RESIZE")(s, ctx)
	}
}

// largerFlavor creates a flavor, and returns the body of a resize to it.
func (s *haServer) largerFlavor(ctx context.Context, moreMemoryMiB, moreDiskGiB int) (map[string]any, error) {
	size := s.shown.Flavor
	id, err := s.flavor(ctx, rand.Text(), map[string]any{"ram": size.RAM + moreMemoryMiB, "vcpus": 1, "disk": size.Disk + moreDiskGiB})
	return map[string]any{"flavorRef": id}, err
}

func (s *haServer) growDisk(ctx context.Context) error {
	before := s.shown.Flavor.Disk
	flavor, err := s.largerFlavor(ctx, 0, 1)
	if err == nil {
		err = actionStep("liveResize", flavor, "ACTIVE")(s, ctx)
	}
	if err == nil && s.shown.Flavor.Disk == before {
		err = errors.New("the disk has not grown")
	}
	return err
}

func (s *haServer) migrateToReplica(ctx context.Context) error { return s.migrateTo(ctx, s.replica) }

func (s *haServer) migrateToThird(ctx context.Context) error { return s.migrateTo(ctx, s.third()) }

func (s *haServer) migrateColdToThird(ctx context.Context) error {
	return actionStep("migrate", map[string]any{"host": s.third().Name()}, "VERIFY_RESIZE")(s, ctx)
}

func (s *haServer) restartDaemons(ctx context.Context) error {
	return errors.Join(restartDaemon(ctx, s.home), restartDaemon(ctx, s.replica))
}

func (s *haServer) extendVolume(ctx context.Context) error {
	_, err := s.cloud.Nodes[0].Kilonova(ctx, "volume", "extend", s.volume, "--size", fmt.Sprint(s.dataGiB+1), "--wait")
	return err
}

func (s *haServer) snapshotVolume(ctx context.Context) error {
	_, err := s.cloud.Nodes[0].Kilonova(ctx, "volume", "snapshot", "create", "bench", "--volume", s.volume, "--wait")
	_, deleteErr := s.cloud.Nodes[0].Kilonova(ctx, "volume", "snapshot", "delete", "bench", "--wait")
	return errors.Join(err, deleteErr)
}

func (s *haServer) moveVolume(ctx context.Context) error {
	_, err := s.cloud.Nodes[0].Kilonova(ctx, "volume", "move", s.volume, "--pool", "second")
	return err
}

// addSwap adds a swap disk and an ephemeral disk.
func (s *haServer) addSwap(ctx context.Context) error {
	size := s.shown.Flavor
	id, err := s.flavor(ctx, rand.Text(), map[string]any{"ram": size.RAM, "vcpus": 1, "disk": size.Disk, "swap": 64, "OS-FLV-EXT-DATA:ephemeral": 1})
	if err != nil {
		return err
	}
	return actionStep("resize", map[string]any{"flavorRef": id}, "VERIFY_RESIZE")(s, ctx)
}

func (s *haServer) rebuild(ctx context.Context) error {
	return actionStep("rebuild", map[string]any{"imageRef": s.resources.image}, "ACTIVE")(s, ctx)
}

// failOver cuts the power of the server's host, and turns it on again once the server has failed over.
func (s *haServer) failOver(ctx context.Context) error {
	dead := s.home
	return errors.Join(dead.Host.PowerCut(), s.awaitFailover(ctx), dead.PowerOn(ctx), dead.WaitReady(ctx), s.awaitStatus(ctx, "ACTIVE"))
}

func (s *haServer) migrateTo(ctx context.Context, to *cloud.Node) error {
	err := actionStep("os-migrateLive", map[string]any{"host": to.Name(), "block_migration": "auto"}, s.shown.Status)(s, ctx)
	if err == nil && s.home != to {
		err = fmt.Errorf("the server is on %s instead of %s", s.home.Name(), to.Name())
	}
	return err
}

func restartDaemon(ctx context.Context, n *cloud.Node) error {
	return errors.Join(n.Daemon.Stop(time.Minute), n.StartDaemon(), n.WaitReady(ctx))
}

const snapshotsPath = "/cluster/v1/server-snapshots"

type shownSnapshot struct {
	Snapshot clusterapi.ServerSnapshot `json:"server_snapshot"`
}

// snapshot takes a snapshot of the server, and returns its ID.
func (s *haServer) snapshot(ctx context.Context) (string, error) {
	var shown shownSnapshot
	body := map[string]any{"server_snapshot": map[string]any{"server": s.id, "name": "bench"}}
	if err := s.admin.post(ctx, snapshotsPath, body, &shown); err != nil {
		return "", err
	}
	id := string(shown.Snapshot.ID)
	return id, s.awaitSnapshot(ctx, id)
}

func (s *haServer) awaitSnapshot(ctx context.Context, id string) error {
	return pollUntil(ctx, "the snapshot is available on both hosts", func() (bool, error) {
		var shown shownSnapshot
		err := s.admin.get(ctx, snapshotsPath+"/"+id, &shown)
		if shown.Snapshot.Fault != "" {
			return false, errors.New(shown.Snapshot.Fault)
		}
		return shown.Snapshot.Status == "available" && shown.Snapshot.SurvivesHost, err
	})
}

func (s *haServer) snapshotAndDelete(ctx context.Context) error {
	id, err := s.snapshot(ctx)
	if err != nil {
		return err
	}
	return s.deleteSnapshot(ctx, id)
}

func (s *haServer) rollBack(ctx context.Context) error {
	id, err := s.snapshot(ctx)
	if err != nil {
		return err
	}
	err = s.admin.post(ctx, snapshotsPath+"/"+id+"/rollback", nil, nil)
	if err == nil {
		err = s.awaitSnapshot(ctx, id)
	}
	if err == nil {
		_, err = s.settled(ctx, s.id, "ACTIVE")
	}
	return errors.Join(err, s.deleteSnapshot(ctx, id))
}

func (s *haServer) deleteSnapshot(ctx context.Context, id string) error {
	path := snapshotsPath + "/" + id
	if err := s.admin.delete(ctx, path); err != nil {
		return err
	}
	return pollUntil(ctx, "the snapshot is deleted", func() (bool, error) {
		err := s.admin.get(ctx, path, nil)
		if client.IsMissing(err) {
			return true, nil
		}
		return false, err
	})
}

func (s *haServer) addTarget(ctx context.Context) error {
	dir, err := os.MkdirTemp(s.pools, "target")
	if err != nil {
		return err
	}
	return s.admin.post(ctx, "/cluster/v1/backup-targets", map[string]any{"backup_target": map[string]any{"name": "bench", "dir": dir}}, nil)
}

// backUpOnce takes a backup of the server, and waits until it is available.
func (s *haServer) backUpOnce(ctx context.Context) error {
	const path = "/cluster/v1/backups"
	var shown struct{ Backup clusterapi.Backup }
	if err := s.admin.post(ctx, path, map[string]any{"backup": map[string]any{"server": s.id}}, &shown); err != nil {
		return err
	}
	return pollUntil(ctx, "the backup is available", func() (bool, error) {
		if shown.Backup.Status == "error" {
			return false, errors.New(shown.Backup.Fault)
		}
		err := s.admin.get(ctx, path+"/"+string(shown.Backup.ID), &shown)
		return shown.Backup.Status == "available", err
	})
}

func (s *haServer) saveImage(ctx context.Context) error {
	if err := actionStep("createImage", map[string]any{"name": "bench"}, "ACTIVE")(s, ctx); err != nil {
		return err
	}
	return s.dropImages(ctx, s.id)
}

func (s *haServer) drainReplica(ctx context.Context) error {
	drained := s.replica.Name()
	if _, err := s.home.Kilonova(ctx, "node", "drain", drained); err != nil {
		return err
	}
	_, err := s.home.Kilonova(ctx, "node", "undrain", drained)
	return err
}

// addPool gives each node a directory of its own for the pool "second", unless that exists.
func (s *haServer) addPool(ctx context.Context) error {
	if s.hasPool {
		return nil
	}
	s.hasPool = true
	for _, n := range s.cloud.Nodes {
		dir, err := os.MkdirTemp(s.pools, n.Name())
		if err != nil {
			return err
		}
		if err := errors.Join(os.Chmod(dir, 0o755), os.WriteFile(filepath.Join(dir, "kilonova-local"), nil, 0o644)); err != nil {
			return err
		}
		if _, err := n.Kilonova(ctx, "pool", "add", "second", "--dir", dir, "--node", n.Name()); err != nil {
			return err
		}
	}
	return nil
}

func (s *haServer) moveDisks(ctx context.Context) error {
	_, err := s.moveDisk(ctx, s.id, "second")
	return err
}

package verify

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"
)

// checkMigrations moves each guest live to the next host, so that every host sends and receives one.
func (r *Run) checkMigrations(ctx context.Context, guests []*guest) {
	if len(guests) < 2 {
		r.add(Finding{"migration", "cluster", skipped, "That needs guests on two hosts.", ""})
		return
	}
	r.step("Migrating each guest to the next host")
	findings, targets := make([]Finding, len(guests)), make([]string, len(guests))
	for i := range guests {
		targets[i] = guests[(i+1)%len(guests)].host
	}
	each(len(guests), func(i int) {
		f := Finding{Check: "migration", Subject: guests[i].host + " to " + targets[i], Result: OK}
		if took, err := r.migrate(ctx, guests[i], targets[i]); err != nil {
			f.Result, f.Detail = failed, "The live migration failed: "+err.Error()
			f.Cure = "Compare the hosts with kilonova cluster cpu-model, check the link between them, and read both logs."
		} else {
			f.Detail = fmt.Sprintf("It took %.1f s, and the guest kept its memory and its writes.", took.Seconds())
		}
		findings[i] = f
	})
	r.add(findings...)
}

func (r *Run) migrate(ctx context.Context, g *guest, to string) (time.Duration, error) {
	began, path := time.Now(), compute+"/servers/"+g.id
	err := r.scratch.post(ctx, path+"/action", object{"os-migrateLive": object{"host": to, "block_migration": "auto"}}, nil)
	if err == nil {
		err = r.awaitActive(ctx, g)
	}
	if err != nil {
		return 0, err
	}
	took := time.Since(began)
	if g.host != to {
		return 0, errors.New(r.lastFault(ctx, path))
	}
	before := g.count
	if err := r.read(ctx, g); err != nil {
		return 0, err
	}
	if err := r.awaitCount(ctx, g, max(before, g.count)+2); err != nil {
		return 0, err
	}
	if g.starts > 1 || g.found > 0 {
		return 0, errors.New("the guest has rebooted")
	}
	return took, nil
}

// lastFault returns the message of a server's latest action.
func (r *Run) lastFault(ctx context.Context, server string) string {
	var got struct{ InstanceActions []struct{ Message string } }
	const unknown = "the guest stayed on its host"
	if r.scratch.get(ctx, server+"/os-instance-actions", &got) != nil || len(got.InstanceActions) == 0 {
		return unknown
	}
	return cmp.Or(got.InstanceActions[0].Message, unknown)
}

type backupTarget struct {
	ID, Name string
	Default  bool
}

// checkBackup backs a guest up while it writes, and starts a new one from the backup.
func (r *Run) checkBackup(ctx context.Context, guests []*guest) {
	var got struct {
		Targets []backupTarget `json:"backup_targets"`
	}
	err := r.scratch.get(ctx, own+"/backup-targets", &got)
	i := slices.IndexFunc(got.Targets, func(t backupTarget) bool {
		return r.BackupTarget == "" && t.Default || t.ID == r.BackupTarget || t.Name == r.BackupTarget
	})
	f := Finding{Check: "backup", Subject: cmp.Or(r.BackupTarget, "cluster"), Result: failed, Cure: "See kilonova backup target list."}
	switch {
	case err != nil:
		f.Detail = "The targets cannot be listed: " + err.Error()
	case i < 0 && r.BackupTarget != "":
		f.Detail = "There is no such backup target."
	case i < 0:
		f.Result, f.Detail, f.Cure = warning, "The cluster has no backup target.", "Add one with kilonova backup target add."
	case len(guests) == 0:
		f.Result, f.Detail, f.Cure = skipped, "No guest runs.", ""
	default:
		f.Subject = got.Targets[i].Name
		r.step("Backing a guest up to %s, and restoring it", f.Subject)
		if f.Detail, err = r.backUpAndRestore(ctx, guests[0], got.Targets[i].ID); err == nil {
			f.Result, f.Cure = OK, ""
		} else {
			f.Detail, f.Cure = err.Error(), "See kilonova backup target show "+f.Subject+". Every host must reach the target."
		}
	}
	r.add(f)
}

func (r *Run) backUpAndRestore(ctx context.Context, g *guest, target string) (figures string, err error) {
	began, written := time.Now(), g.count
	id, err := r.scratch.create(ctx, own+"/backups", "backup", object{"server": g.id, "name": scratchName, "target": target})
	if err != nil {
		return "", err
	}
	err = await(ctx, bootLimit, func() error {
		var got struct {
			Backup struct{ Status, Fault, Waiting string }
		}
		switch err, b := r.scratch.get(ctx, own+"/backups/"+id, &got), &got.Backup; {
		case err != nil || b.Status == "available":
			return err
		case b.Status == "creating":
			return pending(cmp.Or(b.Waiting, b.Fault, "it is not complete"))
		}
		return errors.New(got.Backup.Fault)
	})
	if err != nil {
		return "", fmt.Errorf("the backup failed: %w", err)
	}
	saved, began := time.Since(began), time.Now()
	var got struct {
		Restore struct {
			ServerID string `json:"server_id"`
		}
	}
	err = r.scratch.post(ctx, own+"/backups/"+id+"/restore", object{"restore": object{"name": scratchName + "-restored", "networks": []any{}}}, &got)
	restored := &guest{id: got.Restore.ServerID}
	if err == nil {
		err = r.awaitActive(ctx, restored)
	}
	took := time.Since(began)
	if err == nil {
		err = r.awaitCount(ctx, restored, 1)
	}
	if err == nil && restored.found < written {
		err = fmt.Errorf("its disk has write %d, and the guest had made %d before the backup", restored.found, written)
	}
	if err != nil {
		return "", fmt.Errorf("the restore failed: %w", err)
	}
	return fmt.Sprintf("The backup took %.1f s, and its restore on %s %.1f s, with every write.", saved.Seconds(), restored.host, took.Seconds()), nil
}

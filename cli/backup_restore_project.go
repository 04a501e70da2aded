package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/client"
	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

var restoredItemColumns = []column[clusterapi.RestoredItem]{
	{"Kind", "kind", func(i clusterapi.RestoredItem) any { return i.Kind }},
	{"Name", "name", func(i clusterapi.RestoredItem) any { return i.Name }},
	{"ID", "id", func(i clusterapi.RestoredItem) any { return i.ID }},
	{"Saved", "saved", func(i clusterapi.RestoredItem) any { return timeOrZero(i.Saved) }},
	{"Status", "status", restoredStatus},
}

func restoredStatus(i clusterapi.RestoredItem) any {
	if i.Existed && i.Status == "restored" {
		return "unchanged since an earlier restore"
	}
	return i.Status
}

// projectRestoreFlags are the flags of "kilonova backup restore-project".
type projectRestoreFlags struct {
	req            clusterapi.NewProjectRestore
	target, before string
	mapping        networkMapping
	wait           backupWait
}

func newProjectRestoreCommand() *cobra.Command {
	r := &projectRestoreFlags{}
	cmd := clusterCommand("restore-project NAME", "Restore a whole project with its networks", cobra.ExactArgs(1), r.run)
	cmd.Long = `Restore a project from the newest backups on a target: its quota, security groups, networks, routers and
floating IPs, and its servers and volumes with their addresses. The project may come from another
cluster. The command is for administrators. Run it again to create what is still missing.

With --drill, the project is named NAME-drill and is connected to nothing outside itself, so the
original can keep running. Its servers run from their backups, and no disk of theirs is copied. End it
with "kilonova backup end-drill".`
	cmd.Example = "  kilonova backup restore-project shop --target offsite --drill\n  kilonova backup restore-project shop --target offsite"
	f := cmd.Flags()
	f.StringVar(&r.target, "target", "", "target that has the backups")
	f.BoolVar(&r.req.Drill, "drill", false, "restore on isolated networks, without gateways and floating IPs")
	f.BoolVarP(&r.req.Confirm, "yes", "y", false, "confirm that the servers are off in the other cluster that has saved them")
	f.StringVar(&r.req.As, "as", "", "name of a new project to restore into (default: the saved name)")
	r.mapping.addFlags(cmd)
	f.StringVar(&r.before, "before", "", "use only backups from before this local time, such as 2026-12-24 or '2026-12-24 18:00'")
	_ = cmd.MarkFlagRequired("target") // It fails only for a flag that does not exist.
	cmd.MarkFlagsMutuallyExclusive("drill", "external-network")
	cmd.MarkFlagsMutuallyExclusive("drill", "network")
	return r.wait.addFlags(cmd)
}

// awaitsDisks reports whether the disks of an item are still being written before it can be used.
func awaitsDisks(b clusterapi.Backup, item clusterapi.RestoredItem) bool {
	if item.Kind != "server" || b.Restores == nil {
		return b.Status == "restoring"
	}
	return slices.ContainsFunc(b.Restores, func(r clusterapi.RunningRestore) bool {
		return r.ServerID == item.ID && r.State == clusterapi.RestoreWriting
	})
}

func printChosenBackups(cmd *cobra.Command, l *clusterClient, items []clusterapi.RestoredItem) {
	for _, item := range items {
		if b, err := backupResource.find(cmd.Context(), l, item.BackupID); err == nil { // The wait reports an error.
			printLine(cmd.ErrOrStderr(), "The %s %s gets its backup from %s.", item.Kind, item.Name, cell(b.Created))
		}
	}
}

// post sends the request. It asks whether the originals are off if the cluster needs to know that.
func (r *projectRestoreFlags) post(ctx context.Context, cmd *cobra.Command, l *clusterClient) (clusterapi.ProjectRestore, error) {
	res, err := callWith(ctx, l, clusterapi.RestoreProject.At(r.target), r.req)
	if client.HasCause(err, cluster.CauseMayRunTwice) && !r.req.Confirm {
		if err = confirmOff(cmd, l, false, "the other site"); err == nil {
			r.req.Confirm = true
			return r.post(ctx, cmd, l)
		}
	}
	return res, err
}

func (r *projectRestoreFlags) run(cmd *cobra.Command, l *clusterClient, args []string) error {
	r.req.Project, r.req.ExternalNetwork = args[0], r.mapping.external
	before, err := readBefore(cmd.ErrOrStderr(), r.before, time.Now())
	if r.req.Before = before; err != nil {
		return err
	}
	if r.req.Networks, err = r.mapping.networks(); err != nil {
		return err
	}
	var result clusterapi.ProjectRestore
	started := map[string]bool{} // The servers of an earlier run may be doing anything by now.
	request := func(ctx context.Context) (restoring []clusterapi.RestoredItem, err error) {
		notes := result.Notes
		next, err := r.post(ctx, cmd, l)
		if err != nil {
			return nil, err
		}
		result = next
		for _, note := range result.Notes { // Only the request that creates a server says what it lacks.
			if !slices.Contains(notes, note) {
				notes = append(notes, note)
				printLine(cmd.ErrOrStderr(), "Note: %s", note)
			}
		}
		result.Notes = append([]string{}, notes...)
		for _, item := range result.Items {
			if item.Status == "restoring" || item.Status == "waiting" {
				restoring, started[item.ID] = append(restoring, item), true
			}
			started[item.ID] = started[item.ID] || !item.Existed
		}
		return restoring, nil
	}
	pending, err := request(cmd.Context())
	if err != nil {
		return err
	}
	if before != nil {
		printChosenBackups(cmd, l, pending)
	}
	err = r.wait.until(cmd, "project "+result.ProjectName, func(ctx context.Context) (_ workState, err error) {
		for ; len(pending) > 0; pending = pending[1:] {
			if pending[0].BackupID == "" {
				continue
			}
			if b, err := call(ctx, l, clusterapi.ShowBackup.At(pending[0].BackupID)); err != nil || awaitsDisks(b, pending[0]) {
				return workState{text: fmt.Sprint("servers and volumes to restore: ", len(pending)), percent: -1}, err
			}
		}
		pending, err = request(ctx) // It creates nothing twice, and has the results.
		return workState{text: "starting the servers", percent: -1, done: len(pending) == 0}, err
	})
	if slices.ContainsFunc(result.Items, func(i clusterapi.RestoredItem) bool { return i.Status == "waiting" }) {
		if err == nil {
			err = r.report(cmd, l, result, started)
		}
		return errors.Join(err, errors.New("what is waiting does not begin by itself: run the restore again"))
	} else if err != nil {
		return err
	}
	return r.report(cmd, l, result, started)
}

// report waits for the servers that this command has started, and prints what it has done to each item.
func (r *projectRestoreFlags) report(cmd *cobra.Command, l *clusterClient, result clusterapi.ProjectRestore, started map[string]bool) error {
	var failures []error
	failed := 0
	for i, item := range result.Items {
		result.Items[i].Existed = item.Existed && !started[item.ID] // The repeated requests have found what the first created.
		if item.Status == "error" {
			failed++
			failures = append(failures, fmt.Errorf("restore %s %s: %s", item.Kind, item.Name, item.Fault))
		} else if item.Kind == "server" && started[item.ID] {
			failures = append(failures, r.wait.untilIdle(cmd, l, item.ID))
		}
	}
	if failed > 0 {
		failures = append(failures, fmt.Errorf("the project is incomplete: %d of %d items failed", failed, len(result.Items)))
	}
	if slices.ContainsFunc(result.Items, func(i clusterapi.RestoredItem) bool { return i.Existed && i.Status != "error" }) {
		printLine(cmd.ErrOrStderr(), "Note: what existed already was left as it is. To replace its disks, use \"kilonova backup restore\", "+
			"or restore the project under another name with --as. A drill must be ended first.")
	}
	if l.out.json {
		return errors.Join(append(failures, l.out.result(result))...)
	}
	err := clusterResource[clusterapi.RestoredItem]{noun: "server", columns: restoredItemColumns}.printList(l, result.Items)
	return errors.Join(append(failures, err)...)
}

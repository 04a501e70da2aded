package cli

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

// withSafetyColumns returns the resource of backups with those further columns that one of them fills.
func withSafetyColumns(all []clusterapi.Backup) clusterResource[clusterapi.Backup] {
	r := backupResource
	add := func(has func(clusterapi.Backup) bool, c column[clusterapi.Backup]) {
		if slices.ContainsFunc(all, has) {
			r.columns = append(slices.Clip(r.columns), c)
		}
	}
	add(func(b clusterapi.Backup) bool { return b.CopyOf != "" },
		column[clusterapi.Backup]{"Target", "target_id", func(b clusterapi.Backup) any { return b.TargetID }})
	add(func(b clusterapi.Backup) bool { return b.ProtectedUntil != nil },
		column[clusterapi.Backup]{"Protected until", "protected_until", func(b clusterapi.Backup) any { return timeOrZero(b.ProtectedUntil) }})
	add(func(b clusterapi.Backup) bool { return b.RecoverableUntil != nil },
		column[clusterapi.Backup]{"Recoverable until", "recoverable_until", func(b clusterapi.Backup) any { return timeOrZero(b.RecoverableUntil) }})
	add(func(b clusterapi.Backup) bool { return b.Abandoned || b.Pinned }, abandonedColumn)
	return r
}

func restoreTestText(b clusterapi.Backup) any {
	t := b.RestoreTest
	if t == nil {
		return ""
	} else if t.Finished == nil {
		return t.Status
	}
	return fmt.Sprintf("%s at %s. %s", t.Status, cell(*t.Finished), t.Message)
}

func newBackupProtectCommand() *cobra.Command {
	cmd := clusterCommand("protect BACKUP PERIOD", "Let nobody delete a backup for some time", cobra.ExactArgs(2), func(cmd *cobra.Command, l *clusterClient, args []string) error {
		var p period
		if err := p.Set(args[1]); err != nil || p == 0 {
			return usagef("give a period such as 12h, 30d or 1y; a protection cannot be removed")
		}
		b, err := l.findBackup(cmd.Context(), args[0])
		if err != nil {
			return err
		}
		backup, err := callWith(cmd.Context(), l, clusterapi.ProtectBackup.At(b.ID), clusterapi.BackupProtection{Seconds: int64(p)})
		if err != nil {
			return err
		}
		printLine(l.text, "Backup %s is protected until %s.", backupLabel(b), cell(timeOrZero(backup.ProtectedUntil)))
		return l.out.result(backup)
	})
	cmd.Long = `Protect a backup for a period from now. Until that ends, nobody can delete the backup, not even an
administrator. A protection can be extended, but never shortened or removed.`
	cmd.Example = "  kilonova backup protect before-upgrade 90d"
	return cmd
}

func newBackupRecoverCommand() *cobra.Command {
	cmd := clusterCommand("recover BACKUP...", "Undo the deletion of backups", cobra.MinimumNArgs(1), func(cmd *cobra.Command, l *clusterClient, args []string) error {
		recovered := []clusterapi.Backup{}
		var failures []error
		for _, arg := range args {
			b, err := l.searchBackup(cmd.Context(), arg, "deleted")
			if err == nil {
				b, err = call(cmd.Context(), l, clusterapi.RecoverBackup.At(b.ID))
			}
			if err != nil {
				failures = append(failures, fmt.Errorf("recover deleted backup %s: %w", arg, err))
				continue
			}
			l.out.say("Recovered backup %s.", backupLabel(b))
			recovered = append(recovered, b)
		}
		return errors.Join(append(failures, l.out.result(recovered))...)
	})
	cmd.Long = `Undo the deletion of backups on a target that keeps deleted ones. "kilonova backup list --status deleted"
shows them. No retention deletes a recovered backup again, except one of a managed schedule that a
member has recovered.`
	return cmd
}

func newBackupTestCommand() *cobra.Command {
	var w backupWait
	cmd := clusterCommand("test BACKUP", "Boot a backup on isolated networks to test it", cobra.ExactArgs(1), func(cmd *cobra.Command, l *clusterClient, args []string) error {
		b, err := l.findBackup(cmd.Context(), args[0])
		if err != nil {
			return err
		}
		id := b.ID
		if b, err = call(cmd.Context(), l, clusterapi.TestBackup.At(id)); err != nil {
			return err
		}
		err = w.until(cmd, "restore test of "+backupLabel(b), func(ctx context.Context) (_ workState, err error) {
			if b, err = call(ctx, l, clusterapi.ShowBackup.At(id)); err != nil || b.RestoreTest == nil {
				return workState{done: true}, err
			}
			return workState{text: b.RestoreTest.Status, percent: -1, done: b.RestoreTest.Finished != nil && !l.isReadByTest(ctx, b)}, nil
		})
		switch test := b.RestoreTest; {
		case err != nil:
			return err
		case test == nil:
			return errors.New("the restore test was cancelled, because the backup is being deleted or has a successor")
		case test.Status == "failed":
			return errors.Join(l.out.result(b), fmt.Errorf("the restore test failed: %s", test.Message))
		default:
			printLine(l.text, "%s", strings.TrimSpace("Restore test "+test.Status+". "+test.Message))
		}
		return l.out.result(b)
	})
	cmd.Long = `Restore the backup of a server on isolated networks, check that the guest comes up, record the result,
and remove the server again. A guest is up when its agent starts or it answers at one of its addresses.
The command is for administrators.`
	return w.addFlags(cmd)
}

var missingBackupColumns = []column[clusterapi.ServerWithoutBackup]{
	{"ID", "id", func(s clusterapi.ServerWithoutBackup) any { return s.ID }},
	{"Name", "name", func(s clusterapi.ServerWithoutBackup) any { return s.Name }},
	{"Project", "project_id", func(s clusterapi.ServerWithoutBackup) any { return s.ProjectID }},
	{"Last backup", "last_backup", func(s clusterapi.ServerWithoutBackup) any { return timeOrZero(s.LastBackup) }},
}

func newBackupMissingCommand() *cobra.Command {
	var days int
	var project string
	cmd := clusterCommand("missing", "List the servers that have no recent backup", cobra.NoArgs, func(cmd *cobra.Command, l *clusterClient, _ []string) error {
		query := url.Values{"all_projects": {"true"}, "project_id": {project}, "days": {fmt.Sprint(days)}}
		c, err := call(cmd.Context(), l, clusterapi.ShowCoverage.WithQuery(query))
		if err != nil {
			return err
		}
		printLine(cmd.ErrOrStderr(), "Servers without a backup from the last %d days: %d of %d.", c.Days, c.Missing, c.Servers)
		return clusterResource[clusterapi.ServerWithoutBackup]{noun: "server", columns: missingBackupColumns, whole: true}.printList(l, c.WithoutBackup)
	})
	cmd.Flags().IntVar(&days, "days", 8, "age up to which a backup counts as recent")
	cmd.Flags().StringVar(&project, "project", "", "only the servers of this project, by name or ID")
	return cmd
}

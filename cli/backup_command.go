package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"

	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/client"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

var backupResource = clusterResource[clusterapi.Backup]{
	noun: "backup", columns: backupColumns, details: backupDetails, whole: true,
	lists: listBackups, shows: clusterapi.ShowBackup, allProjects: true,
	name: func(b clusterapi.Backup) string { return cmp.Or(b.Name, b.ID) },
}

// listBackups reads all pages of the backups that the query selects.
func listBackups(ctx context.Context, l requester, query url.Values) (all []clusterapi.Backup, err error) {
	return client.Pages(func(marker string) ([]clusterapi.Backup, string, error) {
		route := clusterapi.ListBackups.WithQuery(query)
		if marker != "" {
			route = route.With("marker", marker)
		}
		page, err := call(ctx, l, route)
		return page.Backups, page.NextMarker, err
	})
}

var backupColumns = []column[clusterapi.Backup]{
	{"ID", "id", func(b clusterapi.Backup) any { return b.ID }},
	{"Name", "name", func(b clusterapi.Backup) any { return b.Name }},
	{"Kind", "kind", func(b clusterapi.Backup) any { return b.Kind }},
	{"Source", "source", func(b clusterapi.Backup) any { return cmp.Or(b.Source.Name, b.Source.ID) }},
	{"Status", "status", func(b clusterapi.Backup) any { return b.Status }},
	{"Size", "size_bytes", func(b clusterapi.Backup) any { return bytesSize(b.SizeBytes) }},
	{"Uploaded", "uploaded_bytes", func(b clusterapi.Backup) any { return bytesSize(b.UploadedBytes) }},
	{"Created", "created", func(b clusterapi.Backup) any { return b.Created }},
}

// abandonedColumn is in a list only if a backup in it has the mark.
var abandonedColumn = column[clusterapi.Backup]{"Data", "data", func(b clusterapi.Backup) any {
	switch {
	case b.Abandoned && b.Pinned:
		return "abandoned, pinned"
	case b.Abandoned:
		return "abandoned"
	case b.Pinned:
		return "pinned"
	}
	return ""
}}

var backupDetails = []column[clusterapi.Backup]{
	abandonedColumn,
	{"Finished", "finished", func(b clusterapi.Backup) any { return timeOrZero(b.Finished) }},
	{"Verified", "verified", func(b clusterapi.Backup) any { return timeOrZero(b.Verified) }},
	{"Read", "read_bytes", func(b clusterapi.Backup) any { return bytesSize(b.ReadBytes) }},
	{"Quiesced", "quiesced", func(b clusterapi.Backup) any { return b.Quiesced }},
	{"Disks", "disks", func(b clusterapi.Backup) any {
		return namesOf(b.Disks, func(d clusterapi.BackupDisk) string { return fmt.Sprintf("%s (%v)", d.Name, bytesSize(d.SizeBytes)) })
	}},
	{"Project", "project_id", func(b clusterapi.Backup) any { return b.ProjectID }},
	{"Target", "target_id", func(b clusterapi.Backup) any { return b.TargetID }},
	{"Protected until", "protected_until", func(b clusterapi.Backup) any { return timeOrZero(b.ProtectedUntil) }},
	{"Locked until", "locked_until", func(b clusterapi.Backup) any { return timeOrZero(b.LockedUntil) }},
	{"Copy of", "copy_of", func(b clusterapi.Backup) any { return b.CopyOf }},
	{"Excluded", "excluded", func(b clusterapi.Backup) any { return b.Excluded }},
	{"Restore test", "restore_test", restoreTestText},
	{"Restores", "restores", restoresText},
	{"Schedule", "schedule_id", func(b clusterapi.Backup) any { return b.ScheduleID }},
	{"Waiting", "waiting", func(b clusterapi.Backup) any { return b.Waiting }},
	{"Fault", "fault", func(b clusterapi.Backup) any { return b.Fault }},
}

func newBackupsCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "backup", Short: "Back up servers, volumes and the cluster state to a directory or S3"}
	cmd.Long = `Back up servers, volumes and the cluster state to a target outside the cluster, and restore them.

An administrator first adds a target with "kilonova backup target add". Members work with the backups
of their project, and administrators with those of all projects. On a node, root needs no credentials.`
	cmd.AddCommand(
		newBackupTargetCommand(), newBackupScheduleCommand(), newBackupCreateCommand(), newBackupDeleteCommand(),
		newBackupProtectCommand(), newBackupRecoverCommand(), newBackupTestCommand(), newBackupMissingCommand(), newProjectRestoreCommand(),
		newBackupFilesCommand(), newCancelRestoreCommand(), newEndDrillCommand(),
		offlineBackupList().attach(newBackupListCommand()),
		offlineBackupRestore().attach(newBackupRestoreCommand()),
		offlineBackupVerify().attach(newBackupVerifyCommand()),
		clusterCommand("show BACKUP", "Show a backup", cobra.ExactArgs(1), func(cmd *cobra.Command, l *clusterClient, args []string) error {
			b, err := l.findBackup(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			return backupResource.print(l, b)
		}),
	)
	return cmd
}

// findBackup finds a backup by its ID, or else by its name.
func (l *clusterClient) findBackup(ctx context.Context, arg string) (clusterapi.Backup, error) {
	if isUUID(arg) {
		if b, err := call(ctx, l, clusterapi.ShowBackup.At(arg)); !client.HasStatus(err, http.StatusNotFound) {
			return b, err
		}
	}
	return l.searchBackup(ctx, arg, "")
}

// searchBackup finds a backup in the list of those with a status, or of all. A name means the original
// where it also fits its copies.
func (l *clusterClient) searchBackup(ctx context.Context, arg, status string) (clusterapi.Backup, error) {
	query := url.Values{"name": {arg}}
	if status != "" {
		query.Set("status", status)
	}
	all, err := backupResource.list(ctx, l, query)
	if err != nil {
		return clusterapi.Backup{}, err
	}
	ids := namesOf(all, func(b clusterapi.Backup) string { return b.ID })
	all = slices.DeleteFunc(all, func(b clusterapi.Backup) bool { return slices.Contains(ids, b.CopyOf) })
	if query.Del("name"); len(all) == 0 && (isUUID(arg) && status != "" || clusterapi.IsShortID(arg) && !isUUID(arg)) {
		if all, err = backupResource.list(ctx, l, query); err != nil {
			return clusterapi.Backup{}, err
		}
	}
	of := func(b clusterapi.Backup) named { return named{b.ID, b.Name} }
	if l.cloud != nil {
		all = ownFirst(all, l.cloud.ProjectID(), arg, of, func(b clusterapi.Backup) string { return b.ProjectID })
		all = slices.DeleteFunc(all, func(b clusterapi.Backup) bool {
			return l.cloud.entered != "" && b.Name == arg && b.ProjectID != l.cloud.ProjectID()
		})
	}
	b, err := resolve("backup", arg, all, of)
	var ambiguous ambiguousError
	if errors.As(err, &ambiguous) {
		all = slices.DeleteFunc(all, func(b clusterapi.Backup) bool { return !slices.Contains(ambiguous.ids, b.ID) })
		err = fmt.Errorf("%s: use one of these IDs:%s", ambiguous.problem, l.describeBackups(all))
	}
	return b, err
}

// describeBackups returns a line for each backup that tells it from others with the same name.
func (l *clusterClient) describeBackups(all []clusterapi.Backup) string {
	const most = 50
	names := &nameCache{lookUp: l.out.names}
	names.load(namesOf(all, func(b clusterapi.Backup) string { return b.ProjectID }))
	slices.SortStableFunc(all, func(a, b clusterapi.Backup) int { return compareNaturally(a.Source.Name, b.Source.Name) })
	lines := namesOf(all[:min(len(all), most)], func(b clusterapi.Backup) string {
		source := b.Kind + " " + cmp.Or(b.Source.Name, shortID(b.Source.ID))
		if b.ProjectID != "" {
			source += " of project " + names.inCell("project", b.ProjectID)
		}
		return fmt.Sprintf("%s  %s  %s", b.ID, cell(b.Created), source)
	})
	if len(all) > most {
		lines = append(lines, fmt.Sprintf("and %d more: see `kilonova backup list --server SERVER`", len(all)-most))
	}
	return indented(lines)
}

// backupLabel names a backup and what it holds.
func backupLabel(b clusterapi.Backup) string {
	return fmt.Sprintf("%s of %s %s", cmp.Or(b.Name, shortID(b.ID)), b.Kind, cmp.Or(b.Source.Name, shortID(b.Source.ID)))
}

func newBackupListCommand() *cobra.Command {
	filters := map[string]*string{}
	cmd := clusterCommand("list", "List backups, newest first", cobra.NoArgs, func(cmd *cobra.Command, l *clusterClient, _ []string) error {
		q := url.Values{}
		for name, value := range filters {
			if *value != "" {
				q.Set(name, *value)
			}
		}
		all, err := backupResource.list(cmd.Context(), l, q)
		if err != nil {
			return err
		}
		return withSafetyColumns(all).printList(l, all)
	})
	for _, name := range []string{"server", "volume", "target", "schedule"} {
		filters[name] = cmd.Flags().String(name, "", "only the backups of this "+name+", by name or ID")
	}
	filters["project_id"] = cmd.Flags().String("project", "", "only the backups of this project, by name or ID")
	filters["kind"] = cmd.Flags().String("kind", "", "only backups of this kind: server, volume or cluster")
	filters["status"] = cmd.Flags().String("status", "", "only backups with this status: creating, available, restoring, deleting, deleted or error")
	acceptAll(cmd)
	choices(cmd, "kind", "server", "volume", "cluster")
	choices(cmd, "status", "creating", "available", "restoring", "deleting", "deleted", "error")
	return cmd
}

func newBackupCreateCommand() *cobra.Command {
	var req clusterapi.NewBackup
	var w backupWait
	var exclude []string
	cmd := clusterCommand("create", "Back up a server, a volume or the cluster state", cobra.NoArgs, func(cmd *cobra.Command, l *clusterClient, _ []string) error {
		if len(exclude) > 0 {
			req.Exclude = &exclude
		}
		b, err := callWith(cmd.Context(), l, clusterapi.CreateBackup, req)
		if err != nil {
			return err
		}
		l.out.say("Creating backup %s.", backupLabel(b))
		if b, err = w.whileStatus(cmd, l, b, "creating"); err != nil {
			return err
		}
		if err := backupResource.print(l, b); err != nil || b.Status != "error" {
			return err
		}
		return fmt.Errorf("backup %s failed: %s", b.ID, b.Fault)
	})
	cmd.Long = `Back up a server, a volume or the cluster state, and wait until the backup is complete.

A server's backup holds all of its disks and volumes as they were at one moment, and the server keeps
running. Every backup is complete by itself, but only data that the target lacks is uploaded.`
	cmd.Example = "  kilonova backup create --server web-1 --name before-upgrade"
	f := cmd.Flags()
	f.StringVar(&req.Server, "server", "", "back up this server, by name or ID")
	f.StringVar(&req.Volume, "volume", "", "back up this volume, by name or ID")
	f.BoolVar(&req.Cluster, "cluster", false, "back up the cluster state")
	f.StringVar(&req.Name, "name", "", "name of the backup")
	f.StringVar(&req.Target, "target", "", "target to write to (default: the default target)")
	f.Var((*period)(&req.ProtectSeconds), "protect", "let nobody delete the backup for this long, such as 30d")
	f.StringArrayVar(&exclude, "exclude", nil, "leave out this volume of the server, or swap; may be given more than once")
	backupSelected(&req, &exclude, &w).addTo(cmd)
	cmd.MarkFlagsOneRequired("server", "volume", "cluster", "filter")
	cmd.MarkFlagsMutuallyExclusive("server", "volume", "cluster", "filter")
	return w.addFlags(cmd)
}

func newBackupDeleteCommand() *cobra.Command {
	var force, purge bool
	var w waitFlags
	cmd := clusterCommand("delete BACKUP...", "Delete backups", cobra.MinimumNArgs(1), func(cmd *cobra.Command, l *clusterClient, args []string) error {
		deleted := []any{}
		var failures []error
		for _, arg := range args {
			b, err := l.findBackup(cmd.Context(), arg)
			route := clusterapi.DeleteBackup.With("force", force)
			if purge {
				route = route.With("purge", true)
			}
			if err != nil && purge && !errors.As(err, new(ambiguousError)) {
				b, err = l.searchBackup(cmd.Context(), arg, "deleted")
			}
			if err == nil {
				_, err = call(cmd.Context(), l, route.At(b.ID))
			}
			if err == nil {
				err = w.untilDeleted(cmd, "backup "+backupLabel(b), func(ctx context.Context) (string, error) {
					now, err := backupResource.find(ctx, l, b.ID)
					return now.Status, err
				})
			}
			if err != nil {
				failures = append(failures, fmt.Errorf("delete backup %s: %w", arg, err))
				continue
			}
			l.out.say("Deleted backup %s.", backupLabel(b))
			deleted = append(deleted, map[string]any{"id": b.ID, "deleted": true})
		}
		return errors.Join(append(failures, l.out.result(deleted))...)
	})
	cmd.Long = `Delete backups. Nobody can delete one that is protected. If the target keeps deleted backups,
"kilonova backup recover" undoes the deletion for that time. Afterwards a garbage collection frees the
data that no other backup uses.`
	cmd.Flags().BoolVar(&purge, "purge", false, "leave no time to recover the backup, which may be deleted already (administrators only)")
	cmd.Flags().BoolVar(&force, "force", false, "also cancel a backup that is being created, or delete one that has incremental backups (administrators only)")
	w.add(cmd)
	return cmd
}

func newBackupVerifyCommand() *cobra.Command {
	var w backupWait
	cmd := clusterCommand("verify BACKUP...", "Check that backups can be read", cobra.MinimumNArgs(1), func(cmd *cobra.Command, l *clusterClient, args []string) (err error) {
		all := make([]clusterapi.Backup, len(args))
		for i, arg := range args {
			if all[i], err = l.findBackup(cmd.Context(), arg); err != nil {
				return err
			}
			if all[i], err = call(cmd.Context(), l, clusterapi.VerifyBackup.At(all[i].ID)); err != nil {
				return err
			}
		}
		for i := range all {
			if all[i], err = w.untilVerified(cmd, l, all[i]); err != nil {
				return err
			}
		}
		if err := backupResource.printList(l, all); err != nil || w.skip {
			return err
		}
		return damageOf(all)
	})
	cmd.Long = `Read the data of the backups from their target and check it. The command fails if one is damaged or
cannot be read. The first verification of a backup skips unchanged data that was verified recently with
another backup. A repeated one reads everything.`
	return w.addFlags(cmd)
}

// damageOf returns an error that names the damaged and unreadable backups, or nil if there are none.
func damageOf(backups []clusterapi.Backup) error {
	var errs []error
	for _, b := range backups {
		if b.Damaged {
			errs = append(errs, fmt.Errorf("backup %s: %s", b.ID, b.Fault))
		} else if b.Unreadable {
			errs = append(errs, fmt.Errorf("backup %s could not be read; an administrator sees why with 'kilonova backup target show'", b.ID))
		}
	}
	return errors.Join(errs...)
}

package cli

import (
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backup/repository"
)

func offlineBackupList() offlineCommand {
	return offlineCommand{args: cobra.NoArgs, run: listOfflineBackups, shared: []string{"kind"},
		help: `With --dir or --s3, the command needs no cluster. It reads the target with its recovery key, and
lists the backups of all projects. If a backup cannot be read, it lists the others and then fails.`}
}

// offlineBackup is a row of the list. The description is empty if this version cannot read it.
type offlineBackup struct {
	*repository.Manifest
	contents cluster.BackupContents
}

func (b offlineBackup) source() string {
	switch {
	case b.contents.Server != nil:
		return b.contents.Server.Spec.Name
	case len(b.contents.Volumes) > 0:
		return b.contents.Volumes[0].Name
	}
	return ""
}

func (b offlineBackup) size() (total bytesSize) {
	for _, d := range b.Disks {
		total += bytesSize(d.Size)
	}
	return total
}

func (b offlineBackup) disks() any {
	disks := []map[string]any{}
	for _, d := range b.Disks {
		disks = append(disks, map[string]any{"name": d.Name, "size_bytes": d.Size, "data_bytes": d.DataBytes})
	}
	return disks
}

var offlineBackupColumns = []column[offlineBackup]{
	{"ID", "id", func(b offlineBackup) any { return b.ID }},
	{"Name", "name", func(b offlineBackup) any { return b.Name }},
	{"Kind", "kind", func(b offlineBackup) any { return b.Kind }},
	{"Source", "source", func(b offlineBackup) any { return b.source() }},
	{"Project", "project", func(b offlineBackup) any { return b.contents.ProjectName }},
	{"", "project_id", func(b offlineBackup) any { return b.Project }},
	{"Size", "size_bytes", func(b offlineBackup) any { return b.size() }},
	{"Created", "created", func(b offlineBackup) any { return b.Time }},
	{"", "disks", offlineBackup.disks},
}

func listOfflineBackups(cmd *cobra.Command, repo *repository.Repository, out printer, _ []string) error {
	var kind cluster.BackupKind
	if f := cmd.Flag("kind"); f != nil {
		kind = cluster.BackupKind(f.Value.String())
	}
	if !slices.Contains([]cluster.BackupKind{"", cluster.BackupOfServer, cluster.BackupOfVolume, cluster.BackupOfCluster}, kind) {
		return usagef("--kind must be server, volume or cluster")
	}
	manifests, unreadable, err := repo.List(cmd.Context())
	if err != nil {
		return err
	}
	var rows []offlineBackup
	for _, m := range manifests {
		if kind != "" && m.Kind != string(kind) {
			continue
		}
		row := offlineBackup{Manifest: m}
		if d, err := cluster.DecodeBackupDescription(m.Description); err == nil {
			row.contents = *d.Saved
		}
		rows = append(rows, row)
	}
	if err := printList(out, offlineBackupColumns, rows); err != nil || len(unreadable) == 0 {
		return err
	}
	var faults []string
	for _, p := range unreadable {
		faults = append(faults, p.ID+": "+p.Err.Error())
	}
	return fmt.Errorf("these backups cannot be read:%s", indented(faults))
}

func offlineBackupVerify() offlineCommand {
	return offlineCommand{args: cobra.ArbitraryArgs, run: verifyOfflineBackups,
		help: `With --dir or --s3, the command needs no cluster. It verifies the named backups, or all if none is
named, and fails if one is damaged. It does not write to the target.`}
}

// verdict is the result of verifying one backup.
type verdict struct{ id, status, fault string }

var verdictColumns = []column[verdict]{
	{"ID", "id", func(v verdict) any { return v.id }},
	{"Status", "status", func(v verdict) any { return v.status }},
	{"Fault", "fault", func(v verdict) any { return v.fault }},
}

func verifyOfflineBackups(cmd *cobra.Command, repo *repository.Repository, out printer, args []string) error {
	var options repository.VerifyOptions
	for _, nameOrID := range args {
		m, err := findOfflineBackup(cmd, repo, nameOrID)
		if err != nil {
			return err
		}
		options.IDs = append(options.IDs, m.ID)
	}
	var end func()
	options.Progress, end = offlineProgress(cmd.ErrOrStderr(), "Verifying")
	report, err := repo.Verify(cmd.Context(), options)
	end()
	if err != nil {
		return err
	}
	var rows []verdict
	for _, id := range report.Intact {
		rows = append(rows, verdict{id, "intact", ""})
	}
	for _, p := range report.Damaged {
		rows = append(rows, verdict{p.ID, "damaged", p.Err.Error()})
	}
	for _, p := range report.Archived {
		rows = append(rows, verdict{p.ID, "archived", p.Err.Error()})
	}
	if err := printList(out, verdictColumns, rows); err != nil || len(report.Intact) == len(rows) {
		return err
	}
	return fmt.Errorf("%d of %d backups cannot be restored", len(rows)-len(report.Intact), len(rows))
}

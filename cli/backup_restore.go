package cli

import (
	"cmp"
	"errors"

	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

// restoreFlags are the flags of "kilonova backup restore".
type restoreFlags struct {
	name, project, flavor, volumeType string
	networks, groups                  []string
	lostServer, pool                  string
	replace, takePlace                bool
	rollBack, instant                 bool
	choice                            backupChoice
	wait                              backupWait
	confirm                           confirmation
}

func newBackupRestoreCommand() *cobra.Command {
	r := &restoreFlags{}
	cmd := clusterCommand("restore [BACKUP]", "Restore a backup", r.choice.checkArgs, r.run)
	cmd.Long = `Restore a backup as a new server or volume in the backup's project, and wait until the data is written.

With --instant, the server starts at once and reads from the backup until its disks are written. If the
target fails meanwhile, the server is paused and keeps what it has written.

With --replace, the saved server or volume gets the backup's data instead, and loses what was written
to it since. If the restore fails, it keeps its data. A server whose host is confirmed dead returns on
another host, with its ID and settings. Its volumes on shared storage then keep their data.

With --take-place, the new server gets the name, addresses, MACs, floating IPs, settings and backups of a
lost server. That one must be deleted, stopped, or on a host that is confirmed dead. It keeps its disks,
and stays off as NAME-replaced until you delete it.`
	cmd.Example = "  kilonova backup restore before-upgrade --name web-1-copy\n  kilonova backup restore before-upgrade --replace\n" +
		"  kilonova backup restore --server web-1 --before '2026-12-24 18:00' --replace"
	r.choice.addFlags(cmd)
	f := cmd.Flags()
	f.BoolVar(&r.replace, "replace", false, "overwrite the server or volume that was saved")
	f.BoolVar(&r.rollBack, "roll-back-volumes", false, "with --replace: also overwrite the volumes that have survived the server's host")
	f.StringVar(&r.name, "name", "", "name of the new server or volume")
	f.StringVar(&r.flavor, "flavor", "", "flavor of the new server (default: the saved one)")
	f.StringArrayVar(&r.networks, "network", nil, "network of the new server; may be given more than once (default: the saved ones)")
	f.StringArrayVar(&r.groups, "security-group", nil, "security group of the new server; may be given more than once (default: the saved ones)")
	f.StringVar(&r.project, "project", "", "for administrators: project of the new server or volume (default: the backup's)")
	f.StringVar(&r.volumeType, "volume-type", "", "type of the new volumes (default: the saved ones)")
	f.StringVar(&r.pool, "pool", "", "pool of the root disk and the volumes (default: the saved ones)")
	for _, flag := range []string{"name", "pool", "project", "flavor", "network", "security-group"} {
		cmd.MarkFlagsMutuallyExclusive("replace", flag)
	}
	f.BoolVar(&r.takePlace, "take-place", false, "give the new server the addresses of the lost one")
	f.StringVar(&r.lostServer, "lost-server", "", "with --take-place: the lost server, by name or ID (default: the saved one)")
	for _, flag := range []string{"replace", "project", "network", "security-group"} {
		cmd.MarkFlagsMutuallyExclusive("take-place", flag)
	}
	f.BoolVar(&r.instant, "instant", false, "start the server from the backup at once, and write its disks while it runs")
	r.confirm.add(cmd)
	return r.wait.addFlags(cmd)
}

func (r *restoreFlags) run(cmd *cobra.Command, l *clusterClient, args []string) error {
	b, err := r.choice.find(cmd.Context(), l, args)
	if err != nil {
		return err
	}
	if r.replace {
		if err := r.confirm.ask(l.out, "Restore backup %s in place? What was written since %s will be lost.", backupLabel(b), cell(b.Created)); err != nil {
			return err
		}
	}
	req := clusterapi.NewRestore{Name: r.name, Project: r.project, SecurityGroups: r.groups, Pool: r.pool,
		Flavor: r.flavor, VolumeType: r.volumeType, Replace: r.replace, TakePlace: r.takePlace, LostServer: r.lostServer}
	req.RollBackVolumes, req.Instant = r.rollBack, r.instant
	r.choice.aim(&req)
	for _, network := range r.networks {
		req.Networks = append(req.Networks, clusterapi.RestoreNetwork{UUID: network})
	}
	res, err := callWith(cmd.Context(), l, clusterapi.RestoreBackup.At(b.ID), &req)
	if err != nil {
		return err
	}
	destination := b.Kind + " " + cmp.Or(res.ServerID, res.VolumeID)
	if l.out.forPeople() {
		destination = l.out.withNames(destination)
	}
	printLine(cmd.ErrOrStderr(), "Restoring to %s.", destination)
	if res.Warning != "" {
		printLine(cmd.ErrOrStderr(), "%s", res.Warning)
	}
	if r.wait.skip {
		return l.out.result(res)
	}
	if b, err = r.wait.untilRestored(cmd, l, b, res.ServerID); err != nil {
		return err
	}
	if b.Fault != "" { // a restore clears the fault when it begins
		return errors.New(b.Fault)
	}
	if id := res.ServerID; id != "" {
		if err := r.wait.untilIdle(cmd, l, id); err != nil {
			return err
		}
	}
	printLine(l.text, "Restored backup %s to %s.", b.ID, destination)
	return l.out.result(res)
}

package cli

import (
	"cmp"
	"context"
	"net/http"
	"slices"

	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/client"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

// untilRestored waits until the restore of a backup to a server has ended, or stays as it is, and returns
// the backup. The backup may have other restores, of which that of a drill never ends. Without a server it
// waits for all.
func (w *backupWait) untilRestored(cmd *cobra.Command, l *clusterClient, b clusterapi.Backup, server string) (clusterapi.Backup, error) {
	id, told := b.ID, false
	err := w.until(cmd, "backup "+cmp.Or(b.Name, id), func(ctx context.Context) (_ workState, err error) {
		if b, err = call(ctx, l, clusterapi.ShowBackup.At(id)); err != nil || server == "" || b.Restores == nil {
			return workState{text: "restoring", percent: b.Progress, done: b.Status != "restoring"}, err
		}
		i := slices.IndexFunc(b.Restores, func(r clusterapi.RunningRestore) bool { return r.ServerID == server })
		if i < 0 || b.Restores[i].State == clusterapi.RestoreTrial {
			return workState{done: true}, nil
		}
		r := b.Restores[i]
		switch {
		case r.InFull != "" && !told:
			printLine(cmd.ErrOrStderr(), "The server cannot start from the backup, because %s. It starts when its disks are written.", r.InFull)
			told = true
		case r.State == clusterapi.RestoreCopying && !told:
			printLine(cmd.ErrOrStderr(), "The server starts from the backup now. Its disks are written meanwhile, also if you stop waiting.")
			told = true
		case r.Waiting != "":
			return workState{text: "waiting: " + r.Waiting, percent: -1}, nil
		}
		return workState{text: r.State, percent: r.Progress}, nil
	})
	return b, err
}

// restoresText describes the restores that read a backup.
func restoresText(b clusterapi.Backup) any {
	return namesOf(b.Restores, func(r clusterapi.RunningRestore) string {
		text := "server " + r.ServerID + ": " + r.State
		if r.Waiting != "" {
			text += ", waiting: " + r.Waiting
		}
		return text
	})
}

func newCancelRestoreCommand() *cobra.Command {
	var confirm confirmation
	var wait backupWait
	var discard bool
	cmd := clusterCommand("cancel-restore SERVER", "Cancel the restore of a server", cobra.ExactArgs(1), func(cmd *cobra.Command, l *clusterClient, args []string) error {
		res, err := call(cmd.Context(), l, clusterapi.ShowRestore.At(args[0]))
		if err != nil {
			return err
		}
		server, route, question := args[0], clusterapi.CancelRestore, "Cancel the restore of server %s?"
		if discard {
			route = route.With("discard_writes", true)
			question = "Cancel the restore of server %s, and discard what it has written since it started from the backup?"
		}
		r := res.Restore
		if r != nil {
			server = r.ServerID
			if err := confirm.ask(l.out, question, args[0]); err != nil {
				return err
			}
		}
		if _, err := call(cmd.Context(), l, route.At(server)); err != nil {
			return err
		}
		if l.out.say("Cancelled the restore of server %s.", args[0]); r == nil {
			return nil
		}
		_, err = wait.whileServer(cmd, l, r.ServerID, func(in clusterapi.ListedInstance) bool { return hasTask(in) && !in.HostDown })
		return err
	})
	cmd.Long = `Cancel the restore of a server. One that was restored in place returns to the disks that it had before.
A new one is left in error, without disks.

Once the server has started from the backup, the command is refused without --discard-writes.`
	cmd.Flags().BoolVar(&discard, "discard-writes", false, "discard what the server has written since it started from the backup")
	cmd.Example = "  kilonova backup cancel-restore web-1"
	confirm.add(cmd)
	return wait.addFlags(cmd)
}

func newEndDrillCommand() *cobra.Command {
	var confirm confirmation
	var wait backupWait
	cmd := clusterCommand("end-drill PROJECT", "Delete the project of a drill with all that is in it", cobra.ExactArgs(1), func(cmd *cobra.Command, l *clusterClient, args []string) error {
		if err := confirm.ask(l.out, "End the drill %s? The project will be deleted with its servers, volumes and networks.", args[0]); err != nil {
			return err
		}
		var drill clusterapi.DrillEnd
		err := wait.until(cmd, "drill "+args[0], func(ctx context.Context) (workState, error) {
			begun := drill.ProjectID != ""
			err := refresh(ctx, l, clusterapi.EndDrill.At(cmp.Or(drill.ProjectID, args[0])), &drill)
			if begun && client.HasStatus(err, http.StatusNotFound) { // The answer to the last request was lost.
				drill.Left, err = 0, nil
			}
			return workState{text: "deleting its servers and volumes", percent: -1, done: drill.Left == 0}, err
		})
		if err != nil {
			return err
		}
		printLine(l.text, "Ended the drill %s.", args[0])
		return l.out.result(drill)
	})
	cmd.Long = `End a drill that "kilonova backup restore-project --drill" has begun: delete its servers, volumes, routers
and networks, and then its project. Nothing goes to the recycle bin. The command is for administrators,
and refuses any other project. Run it again if it was interrupted.`
	cmd.Example = "  kilonova backup end-drill shop-drill"
	confirm.add(cmd)
	return cmd
}

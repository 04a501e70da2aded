package cli

import (
	"context"
	"errors"
	"fmt"
	"net/url"

	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

var serverSnapshotResource = clusterResource[clusterapi.ServerSnapshot]{
	lists: listOf(clusterapi.ListServerSnapshots), shows: clusterapi.ShowServerSnapshot, whole: true,
	details: []column[clusterapi.ServerSnapshot]{{"ID", "id", func(n clusterapi.ServerSnapshot) any { return n.ID }}},
	columns: []column[clusterapi.ServerSnapshot]{
		{"Server", "server_name", func(n clusterapi.ServerSnapshot) any { return n.ServerName }},
		{"Name", "name", func(n clusterapi.ServerSnapshot) any { return n.Name }},
		{"Status", "status", func(n clusterapi.ServerSnapshot) any { return n.Status }},
		{"GiB", "size_gib", func(n clusterapi.ServerSnapshot) any { return n.SizeGiB }},
		{"Survives host", "survives_host", func(n clusterapi.ServerSnapshot) any { return n.SurvivesHost }},
		{"Created", "created", func(n clusterapi.ServerSnapshot) any { return n.Created }},
		{"Description", "description", func(n clusterapi.ServerSnapshot) any { return n.Description }},
		{"Fault", "fault", func(n clusterapi.ServerSnapshot) any { return n.Fault }},
	},
}

func newSnapshotsCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "snapshot", Short: "Take snapshots of whole servers, and roll back to them"}
	cmd.Long = `Take snapshots of all disks and volumes of a server, and roll back to them.

A snapshot stays with its server, and is no backup. To save a root disk as an image, use
"kilonova server snapshot".`
	list := clusterCommand("list [SERVER]", "List snapshots, newest first", cobra.MaximumNArgs(1), func(cmd *cobra.Command, l *clusterClient, args []string) error {
		query := projectQuery(cmd)
		query["server"] = args
		if all, _ := cmd.Flags().GetBool("all"); all {
			query.Set("all_projects", "true")
		}
		all, err := serverSnapshotResource.list(cmd.Context(), l, query)
		if err != nil {
			return err
		}
		return serverSnapshotResource.printList(l, all)
	})
	list.Flags().String("project", "", "list only the snapshots of this project, by name or ID")
	list.Flags().Bool("all", false, "list the snapshots of all projects that you can see")
	cmd.AddCommand(newSnapshotCreateCommand(), newSnapshotRollbackCommand(), newSnapshotDeleteCommand(), newSnapshotScheduleCommand(), list,
		clusterCommand("show SERVER NAME", "Show a snapshot", cobra.ExactArgs(2), func(cmd *cobra.Command, l *clusterClient, args []string) error {
			n, err := l.findServerSnapshot(cmd.Context(), args[0], args[1])
			if err != nil {
				return err
			}
			return serverSnapshotResource.print(l, n)
		}),
	)
	return cmd
}

func (l *clusterClient) findServerSnapshot(ctx context.Context, server, name string) (clusterapi.ServerSnapshot, error) {
	all, err := serverSnapshotResource.list(ctx, l, url.Values{"server": {server}})
	if err != nil {
		return clusterapi.ServerSnapshot{}, err
	}
	return resolve("snapshot", name, all, func(n clusterapi.ServerSnapshot) named { return named{n.ID, n.Name} })
}

// whileSnapshot waits until a snapshot has left a status, and returns its fault as an error.
func (w *backupWait) whileSnapshot(cmd *cobra.Command, l *clusterClient, n *clusterapi.ServerSnapshot, status string) error {
	return w.until(cmd, "snapshot "+n.Name, func(ctx context.Context) (workState, error) {
		now, err := call(ctx, l, clusterapi.ShowServerSnapshot.At(n.ID))
		if err != nil {
			return workState{}, err
		}
		if *n = now; n.Status != status && n.Fault != "" {
			return workState{}, errors.New(n.Fault)
		}
		return workState{text: status, percent: -1, done: n.Status != status}, nil
	})
}

func newSnapshotCreateCommand() *cobra.Command {
	var req clusterapi.NewServerSnapshot
	var w backupWait
	cmd := clusterCommand("create SERVER NAME", "Take a snapshot of a server", cobra.ExactArgs(2), func(cmd *cobra.Command, l *clusterClient, args []string) error {
		req.Server, req.Name = args[0], args[1]
		n, err := callWith(cmd.Context(), l, clusterapi.CreateServerSnapshot, req)
		if err != nil {
			return err
		}
		l.out.say("Taking snapshot %s of server %s.", n.Name, n.ServerName)
		if err := w.whileSnapshot(cmd, l, &n, "creating"); err != nil {
			return err
		}
		return serverSnapshotResource.print(l, n)
	})
	cmd.Flags().StringVar(&req.Description, "description", "", "description of the snapshot")
	return snapshotSelected(&req, &w).addTo(w.addFlags(cmd))
}

func newSnapshotDeleteCommand() *cobra.Command {
	var w waitFlags
	cmd := clusterCommand("delete SERVER NAME", "Delete a snapshot", cobra.ExactArgs(2), func(cmd *cobra.Command, l *clusterClient, args []string) error {
		n, err := l.findServerSnapshot(cmd.Context(), args[0], args[1])
		if err != nil {
			return err
		}
		if _, err := call(cmd.Context(), l, clusterapi.DeleteServerSnapshot.At(n.ID)); err != nil {
			return err
		}
		if err := w.untilDeleted(cmd, "snapshot "+n.Name, func(ctx context.Context) (string, error) {
			now, err := serverSnapshotResource.find(ctx, l, n.ID)
			return now.Status, err
		}); err != nil {
			return err
		}
		l.out.say("Deleted snapshot %s of server %s.", n.Name, n.ServerName)
		return l.out.result(attributes{"id": n.ID, "deleted": true})
	})
	w.add(cmd)
	return cmd
}

func newSnapshotRollbackCommand() *cobra.Command {
	var w backupWait
	var q confirmation
	cmd := clusterCommand("rollback SERVER NAME", "Roll a server back to a snapshot", cobra.ExactArgs(2), func(cmd *cobra.Command, l *clusterClient, args []string) error {
		n, err := l.findServerSnapshot(cmd.Context(), args[0], args[1])
		if err != nil {
			return err
		}
		if err := q.ask(l.out, "Server %s will lose what was written since %s. Roll it back?", n.ServerName, cell(n.Created)); err != nil {
			return err
		}
		return w.restoreSnapshot(cmd, l, n, nil)
	})
	cmd.Long = `Roll a server back to a snapshot. What was written to its disks and volumes since then is lost, and a
running server is restarted. If the rollback fails, the server keeps its data.`
	q.add(cmd)
	return w.addFlags(cmd)
}

// restoreSnapshot requests a clone, or a rollback if clone is nil. It waits until the disks are
// written.
func (w *backupWait) restoreSnapshot(cmd *cobra.Command, l *clusterClient, n clusterapi.ServerSnapshot, clone *clusterapi.NewClone) (err error) {
	var restore clusterapi.Restore
	if clone == nil {
		restore, err = call(cmd.Context(), l, clusterapi.RollBackServer.At(n.ID))
	} else {
		restore, err = callWith(cmd.Context(), l, clusterapi.CloneSnapshot.At(n.ID), *clone)
	}
	if err != nil {
		return err
	}
	if restore.Warning != "" {
		printLine(cmd.ErrOrStderr(), "%s", restore.Warning)
	}
	if err := w.whileSnapshot(cmd, l, &n, "restoring"); err != nil {
		return err
	}
	if err := w.untilIdle(cmd, l, restore.ServerID); err != nil {
		return err
	}
	if server := l.out.withNames(restore.ServerID); w.skip {
		l.out.say("Server %s is getting the disks of snapshot %s.", server, n.Name)
	} else {
		printLine(l.text, "Server %s now has the disks of snapshot %s.", server, n.Name)
	}
	return l.out.result(restore)
}

// cloneServer requests a clone of a server as it is now, and waits until it is built.
func (w *backupWait) cloneServer(cmd *cobra.Command, l *clusterClient, original, name string, clone clusterapi.NewClone) error {
	res, err := callWith(cmd.Context(), l, clusterapi.CloneServer.At(original), clone)
	if err != nil {
		return err
	}
	if res.Warning != "" {
		printLine(cmd.ErrOrStderr(), "%s", res.Warning)
	}
	switch in, err := w.whileServer(cmd, l, res.ServerID, hasTask); {
	case err != nil:
		return err
	case w.skip:
		l.out.say("Cloning server %s as %s.", original, name)
	case in.ID == "":
		return fmt.Errorf("the clone %s was deleted before it was complete", name)
	case in.Status == "ERROR":
		return fmt.Errorf(`the clone %s is in ERROR: "kilonova server show %s" says why`, name, in.ID)
	default:
		printLine(l.text, "Server %s is a clone of %s.", name, original)
	}
	return l.out.result(res)
}

func newServerCloneCommand() *cobra.Command {
	var name string
	var networks []string
	var clone clusterapi.NewClone
	var w backupWait
	cmd := clusterCommand("clone SERVER NEW", "Create a server from a copy of another", cobra.ExactArgs(2), func(cmd *cobra.Command, l *clusterClient, args []string) error {
		clone.Name = args[1]
		if len(networks) > 0 {
			clone.Networks = &networks
		}
		if name == "" {
			return w.cloneServer(cmd, l, args[0], args[1], clone)
		}
		n, err := l.findServerSnapshot(cmd.Context(), args[0], name)
		if err != nil {
			return err
		}
		return w.restoreSnapshot(cmd, l, n, &clone)
	})
	cmd.Flags().StringVar(&clone.Pool, "pool", "", "pool of the clone's root disk and volumes (default: those of the original)")
	cmd.Flags().StringVar(&clone.Flavor, "flavor", "", "flavor of the clone (default: that of the original)")
	cmd.Flags().StringArrayVar(&networks, "network", nil, "network of the clone; repeat it for each NIC (default: those of the original)")
	addHAFlag(cmd, &clone.HA, "as the original or the project has it")
	cmd.Flags().StringVar(&name, "from-snapshot", "", "clone this snapshot of the server (default: a temporary one that is taken now)")
	return w.addFlags(cmd)
}

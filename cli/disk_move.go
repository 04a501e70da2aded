package cli

import (
	"context"
	"fmt"
	"net/url"
	"slices"

	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

var diskMoveColumns = []column[clusterapi.DiskMove]{
	{"Disk", "disk", func(m clusterapi.DiskMove) any { return m.Disk }},
	{"From", "from", func(m clusterapi.DiskMove) any { return m.From }},
	{"To", "to", func(m clusterapi.DiskMove) any { return m.To }},
	{"GiB", "size_gib", func(m clusterapi.DiskMove) any { return m.SizeGiB }},
	{"Status", "status", func(m clusterapi.DiskMove) any { return m.Status }},
	{"Progress", "progress", func(m clusterapi.DiskMove) any { return m.Progress }},
	{"Fault", "fault", func(m clusterapi.DiskMove) any { return m.Fault }},
}

// poolMoveFlags are the options that moves and drains share.
type poolMoveFlags struct {
	wait           backupWait
	limitMiB       uint32
	cancel, status bool
}

// add adds the options. starting names those of the command that only apply to a new request.
func (f *poolMoveFlags) add(cmd *cobra.Command, starting ...string) *cobra.Command {
	cmd.Flags().Uint32Var(&f.limitMiB, "limit", 0, "copy each disk at no more than this many MiB/s (default: no limit)")
	cmd.Flags().BoolVar(&f.cancel, "cancel", false, "cancel what is in progress; disks that have not moved yet stay where they are")
	cmd.Flags().BoolVar(&f.status, "status", false, "only show the progress")
	for _, name := range append(starting, "limit") {
		cmd.MarkFlagsMutuallyExclusive(name, "cancel", "status")
	}
	return f.wait.addFlags(cmd)
}

func (f *poolMoveFlags) bytesPerSecond() int64 { return int64(f.limitMiB) << 20 }

type diskMoveCommand struct {
	poolMoveFlags
	request clusterapi.NewDiskMove
}

func newServerMoveDisksCommand() *cobra.Command {
	var m diskMoveCommand
	cmd := m.command("move-disks SERVER", "Move a server's disks to another storage pool", &m.request.Server)
	cmd.Long = `Move a server's disks to another storage pool, one after the other. A running server keeps running.
Root, ephemeral and swap disks become volumes that are deleted with the server. If a move fails or is
cancelled, the disk stays where it was.`
	cmd.Flags().StringArrayVar(&m.request.Disks, "disk", nil,
		"move only this disk: root, ephemeral, swap, a device such as vdb, or a volume; may be given more than once")
	cmd.MarkFlagsMutuallyExclusive("disk", "cancel", "status")
	return cmd
}

func newVolumeMoveCommand() *cobra.Command {
	var m diskMoveCommand
	return m.command("move VOLUME", "Move a volume to another storage pool", &m.request.Volume)
}

func (m *diskMoveCommand) command(use, short string, subject *string) *cobra.Command {
	cmd := clusterCommand(use, short, cobra.ExactArgs(1), func(cmd *cobra.Command, l *clusterClient, args []string) error {
		if *subject = args[0]; *subject == "" {
			return fmt.Errorf("%s needs a name or an ID", cmd.Name())
		}
		if !m.cancel && !m.status {
			return m.start(cmd, l)
		}
		query := url.Values{"server": {m.request.Server}, "volume": {m.request.Volume}}
		all, err := call(cmd.Context(), l, clusterapi.ListDiskMoves.WithQuery(query))
		if err == nil && m.cancel {
			all.Moves, err = cancelDiskMoves(cmd.Context(), l, all.Moves, *subject)
		}
		if err != nil {
			return err
		}
		return printList(l.out, diskMoveColumns, all.Moves)
	})
	cmd.Flags().StringVar(&m.request.Pool, "pool", "", "storage pool to move to")
	cmd.Flags().BoolVar(&m.request.AllowNoHA, "allow-no-ha", false, "move even if no failover or replica is possible in that pool")
	m.add(cmd, "pool", "allow-no-ha").MarkFlagsOneRequired("pool", "cancel", "status")
	return cmd
}

// cancelDiskMoves cancels the pending moves from the last to the first, so that none starts meanwhile.
func cancelDiskMoves(ctx context.Context, l *clusterClient, all []clusterapi.DiskMove, subject string) ([]clusterapi.DiskMove, error) {
	if all = slices.DeleteFunc(all, func(m clusterapi.DiskMove) bool { return m.Finished != nil }); len(all) == 0 {
		return nil, fmt.Errorf("%s has no move in progress", subject)
	}
	for i, m := range slices.Backward(all) {
		if err := refresh(ctx, l, clusterapi.CancelDiskMove.At(m.ID), &all[i]); err != nil {
			return nil, err
		}
	}
	return all, nil
}

func (m *diskMoveCommand) start(cmd *cobra.Command, l *clusterClient) error {
	m.request.BytesPerSecond = m.bytesPerSecond()
	started, err := callWith(cmd.Context(), l, clusterapi.MoveDisks, m.request)
	if err != nil {
		return err
	}
	if started.Warning != "" {
		printLine(cmd.ErrOrStderr(), "Warning: %s", started.Warning)
	}
	for i := range started.Moves {
		move := &started.Moves[i]
		if err := m.wait.until(cmd, "disk "+move.Disk, func(ctx context.Context) (workState, error) {
			err := refresh(ctx, l, clusterapi.ShowDiskMove.At(move.ID), move)
			return workState{text: "moving " + oneLine(move.Disk) + " to " + move.To, percent: move.Progress, done: move.Finished != nil}, err
		}); err != nil {
			return err
		}
		if move.Fault != "" {
			return fmt.Errorf("disk %s stays in pool %s: %s", move.Disk, move.From, move.Fault)
		}
	}
	if started.Warning != "" {
		if err := m.wait.until(cmd, "the replica", func(ctx context.Context) (workState, error) {
			state, done, err := l.replicaIsBack(ctx, started.Moves[0].ServerID)
			return workState{text: state, percent: -1, done: done}, err
		}); err != nil {
			return err
		}
	}
	return printList(l.out, diskMoveColumns, started.Moves)
}

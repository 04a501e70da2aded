package cli

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

func newPoolDrainCommand() *cobra.Command {
	var f poolMoveFlags
	var req clusterapi.NewPoolDrain
	var deleteSnapshots bool
	cmd := clusterCommand("drain POOL", "Move all disks out of a storage pool", cobra.ExactArgs(1), func(cmd *cobra.Command, l *clusterClient, args []string) error {
		if f.cancel {
			if _, err := call(cmd.Context(), l, clusterapi.UndrainPool.At(args[0]).With("node", req.Node)); err != nil {
				return err
			}
			l.out.say("Pool %s is no longer drained.", args[0])
			return l.out.result(attributes{"pool": args[0], "status": "cancelled"})
		}
		if deleteSnapshots && f.wait.skip {
			return usagef("--delete-snapshots needs to wait until the disks have left")
		}
		var d clusterapi.PoolDrain
		poll := func(ctx context.Context) (workState, error) {
			err := refresh(ctx, l, clusterapi.ShowPoolDrain.At(args[0]).With("node", req.Node), &d)
			return poolDrainProgress(d), err
		}
		var err error
		if req.BytesPerSecond = f.bytesPerSecond(); f.status {
			_, err = poll(cmd.Context())
		} else if d, err = callWith(cmd.Context(), l, clusterapi.DrainPool.At(args[0]), req); err == nil {
			if d.Warning != "" {
				printLine(cmd.ErrOrStderr(), "Warning: %s", d.Warning)
			}
			err = f.wait.until(cmd, "the drain of pool "+d.Pool, poll)
		}
		if err == nil && deleteSnapshots && d.Status != "blocked" {
			for _, name := range d.Snapshots {
				l.out.say("Deleting snapshot %s.", name)
			}
			if d, err = call(cmd.Context(), l, clusterapi.DeleteLeftSnapshots.At(args[0]).With("node", req.Node)); err == nil {
				err = f.wait.until(cmd, "the deletion of its snapshots", func(ctx context.Context) (workState, error) {
					_, err := poll(ctx)
					return workState{text: fmt.Sprintf("%d left", len(d.Snapshots)), percent: -1, done: len(d.Snapshots) == 0}, err
				})
			}
		}
		if err != nil {
			return err
		}
		if err := printPoolDrain(l, d); err != nil || d.Status != "blocked" || f.status {
			return err
		}
		return fmt.Errorf("pool %s has disks that cannot move now; the drain continues when they can", d.Pool)
	})
	cmd.Long = `Move all disks out of a storage pool, while their servers keep running. The cluster continues if this
command is interrupted. A server's replica normally stays current. Where it must be rebuilt, the server
cannot fail over meanwhile, and the drain waits for that.

Snapshots do not move. They stay usable, and keep the pool from being removed. --delete-snapshots
deletes them once all disks have left; a server's snapshot goes with its disks in other pools.`
	cmd.Flags().BoolVar(&deleteSnapshots, "delete-snapshots", false, "afterwards, delete the snapshots of servers and volumes that are left in the pool")
	cmd.Flags().StringVar(&req.To, "to", "", "pool to move to (default: the emptiest one that is local or shared like this one)")
	cmd.Flags().StringVar(&req.Node, "node", "", "drain the pool only on this node")
	return f.add(cmd, "to", "delete-snapshots")
}

func poolDrainProgress(d clusterapi.PoolDrain) workState {
	state := workState{text: fmt.Sprintf("%d left", len(d.Left)), percent: -1, done: d.Status != "draining"}
	if len(d.Left) == 0 {
		state.text = "waiting for replicas and old files"
	}
	for _, item := range d.Left {
		if item.Moving {
			state.text += fmt.Sprintf(", %s at %d %%", oneLine(item.Name), item.Progress/10*10)
		}
	}
	return state
}

func printPoolDrain(l *clusterClient, d clusterapi.PoolDrain) error {
	printLine(l.text, "Pool %s on %s: %s", d.Pool, cmp.Or(d.Node, "all nodes"), d.Status)
	for _, item := range d.Left {
		state := cmp.Or(item.Obstacle, "waiting")
		if item.Moving {
			state = fmt.Sprintf("moving, %d %%", item.Progress)
		}
		printLine(l.text, "  %s (%d GiB): %s", item.Name, item.SizeGiB, state)
	}
	if len(d.Remaining) > 0 {
		printLine(l.text, "It cannot be removed while it holds:")
	}
	for _, what := range d.Remaining {
		printLine(l.text, "  %s", what)
	}
	if len(d.Snapshots) > 0 {
		printLine(l.text, "These snapshots do not move, and --delete-snapshots deletes them: %s.", strings.Join(d.Snapshots, ", "))
	}
	return l.out.result(d)
}

package cli

import (
	"context"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/client"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

const rebalanceUsage = "even out the load of the hosts by itself (auto), only suggest moves (suggest), or neither (off)"

var moveColumns = []column[clusterapi.SuggestedMove]{
	{"Name", "name", func(m clusterapi.SuggestedMove) any { return m.Name }},
	{"Kind", "kind", func(m clusterapi.SuggestedMove) any { return strings.ReplaceAll(m.Kind, "_", " ") }},
	{"From", "from", func(m clusterapi.SuggestedMove) any { return m.From }},
	{"To", "to", func(m clusterapi.SuggestedMove) any { return m.To }},
	{"Copies disks", "copies_disk", func(m clusterapi.SuggestedMove) any { return m.CopiesDisk }},
	{"Reason", "reason", func(m clusterapi.SuggestedMove) any { return m.Reason }},
}

func newRebalanceCommand() *cobra.Command {
	var dryRun, stop, wait bool
	cmd := clusterCommand("rebalance", "Even out the load of the hosts", cobra.NoArgs, func(cmd *cobra.Command, l *clusterClient, _ []string) error {
		route := clusterapi.StartRebalancing
		if dryRun {
			route = clusterapi.ShowRebalancing
		} else if stop {
			route = clusterapi.StopRebalancing.With("moves", false)
		}
		rebalance, err := call(cmd.Context(), l, route)
		if err != nil {
			return err
		}
		moves := rebalance.Moves
		err = l.out.result(rebalance)
		if len(moves) > 0 && !l.out.json {
			err = printList(l.out, moveColumns, moves)
		}
		switch {
		case err != nil:
		case stop:
			printLine(l.text, "Stopped rebalancing. A migration that has begun continues.")
		case len(moves) == 0:
			printLine(l.text, "No move would even out the load.")
		case dryRun:
		case wait:
			err = l.awaitRebalancing(cmd.Context())
		default:
			printLine(l.text, "Started rebalancing. `kilonova events` shows each move.")
		}
		return err
	})
	cmd.Long = `Migrates servers live, one at a time, from hosts that use more of their CPUs or memory to hosts of
the same zone that use less. It then spreads replicas, routers and load balancers. The cluster does
the work, and plans again after each move.

A router or load balancer that moves loses its open connections. A server with the property
kilonova:rebalance=false is left alone. "kilonova cluster settings --rebalance auto" rebalances
whenever the load has been uneven for 5 minutes.`
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "only show the moves")
	cmd.Flags().BoolVar(&wait, "wait", false, "return when the last move has ended")
	cmd.Flags().BoolVar(&stop, "stop", false, "end a run that this command has started")
	cmd.MarkFlagsMutuallyExclusive("dry-run", "stop", "wait")
	return cmd
}

func (l *clusterClient) awaitRebalancing(ctx context.Context) error {
	w := client.Wait{For: "the rebalancing", Every: time.Second, Outage: time.Minute}
	err := w.Until(ctx, func(ctx context.Context) (string, bool, error) {
		got, err := call(ctx, l, clusterapi.ShowRebalancing.With("moves", false))
		return "", !got.Running, err
	})
	if err == nil {
		printLine(l.text, "Rebalancing has ended. `kilonova events` shows how each move went.")
	}
	return err
}

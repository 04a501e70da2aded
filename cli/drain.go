package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/client"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

// drainPoll is how often it is asked how far a drain is.
const drainPoll = time.Second

func newDrainCommand(on bool) *cobra.Command {
	if !on {
		return clusterCommand("undrain NODE", "Allow new servers on a drained node again", cobra.ExactArgs(1), func(cmd *cobra.Command, l *clusterClient, args []string) error {
			if _, err := call(cmd.Context(), l, clusterapi.UndrainNode.At(args[0])); err != nil {
				return err
			}
			printLine(l.text, "%s accepts new servers again. Migrations in progress continue.", args[0])
			return l.nodeResult(cmd.Context(), args[0])
		})
	}
	var noWait, dryRun bool
	var req clusterapi.DrainRequest
	cmd := clusterCommand("drain NODE", "Move all servers off a node and stop scheduling new ones on it", cobra.ExactArgs(1), func(cmd *cobra.Command, l *clusterClient, args []string) error {
		plan, err := call(cmd.Context(), l, clusterapi.ShowDrainPlan.At(args[0]).With("cold", req.Cold))
		if plan.Estimate.Text != "" && (plan.Refusal == "" || req.Force) {
			printLine(cmd.ErrOrStderr(), "%s", plan.Estimate.Text)
		}
		if dryRun {
			return showDrainPlan(l, plan, err)
		}
		for _, step := range plan.Steps { // The drain makes its own check, so it needs no plan.
			if step.Note != "" && (step.Problem == "" && step.To != "" && plan.Refusal == "" || req.Force) {
				printLine(cmd.ErrOrStderr(), "Warning: %s: %s.", step.Name, step.Note)
			}
		}
		if _, err := callWith(cmd.Context(), l, clusterapi.DrainNode.At(args[0]), req); err != nil {
			return err
		}
		printLine(l.text, "%s accepts no new servers. Its servers, volumes and replicas are moving to other nodes.", args[0])
		if !noWait {
			if err := watchDrain(cmd.Context(), l, args[0], l.text); err != nil {
				return err
			}
		}
		return l.nodeResult(cmd.Context(), args[0])
	})
	cmd.Long = `Stops scheduling servers on a node and moves its servers to other nodes. Running servers are
live-migrated, and stopped servers move with their disks. Attached volumes move with their servers,
and detached volumes move separately. Replicas that the node holds are rebuilt elsewhere, two at a
time, and stay current until then.

With --cold, a running server whose live migration is refused or fails is shut down, moved and
started again. That is the way to a host with another CPU or an older QEMU.

The drain is refused if the other nodes cannot take everything, or if a server would lose its
replica, its failover host or its copy in another zone. --dry-run shows the plan.

Anything else that cannot move is listed with the reason, for example a suspended server. The command
waits until nothing more can move and the servers are protected again. The drain continues until
"kilonova node undrain", even if you interrupt the command.`
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "only show where everything would go, and fail if the drain would be refused")
	cmd.Flags().BoolVar(&req.Force, "force", false, "move what fits, even if servers stay or lose their protection")
	cmd.Flags().BoolVar(&noWait, "no-wait", false, "do not wait for the servers to move")
	cmd.Flags().BoolVar(&req.Cold, "cold", false, "shut down, move and restart the servers that cannot migrate live")
	return cmd
}

var drainStepColumns = []column[clusterapi.DrainStep]{
	{"Kind", "kind", func(s clusterapi.DrainStep) any { return s.Kind }},
	{"Name", "name", func(s clusterapi.DrainStep) any { return s.Name }},
	{"ID", "id", func(s clusterapi.DrainStep) any { return s.ID }},
	{"To", "to", func(s clusterapi.DrainStep) any { return s.To }},
	{"Problem", "problem", func(s clusterapi.DrainStep) any { return s.Problem }},
	{"Note", "note", func(s clusterapi.DrainStep) any { return s.Note }},
}

// showDrainPlan prints a plan that was read with the error err, and fails if the drain would be refused.
func showDrainPlan(l *clusterClient, plan clusterapi.DrainPlan, err error) error {
	if err == nil {
		err = printList(l.out, drainStepColumns, plan.Steps)
	}
	if err == nil && plan.Refusal != "" {
		err = errors.New(plan.Refusal)
	}
	return err
}

// watchDrain tells how a drain goes on, until the node is empty or nothing moves any more.
func watchDrain(ctx context.Context, l *clusterClient, node string, to io.Writer) error {
	quiet := 0
	w := client.Wait{For: "the drain of " + node, Every: drainPoll, Changed: func(line string) { printLine(to, "%s", line) }}
	return w.Until(ctx, func(ctx context.Context) (string, bool, error) {
		res, err := call(ctx, l, clusterapi.ShowNode.At(node))
		d := res.Drain
		switch {
		case err != nil:
			return "", false, err
		case d == nil:
			return "", false, fmt.Errorf("%s is no longer draining", node)
		case d.Done():
			return node + " is empty.", true, nil
		}
		quiet++
		if drainProgressing(&res) {
			quiet = 0
		}
		if quiet > 2 {
			err := fmt.Errorf("%d servers, %d replicas and %d volumes or snapshots cannot move off %s:%s",
				d.Stuck, d.ReplicasStuck, d.VolumesStuck, node, indented(d.Blockers))
			if d.Stuck+d.ReplicasStuck+d.VolumesStuck == 0 {
				err = fmt.Errorf("%s is empty, but %d servers are not protected again:%s", node, d.RecoveringStuck, indented(d.Blockers))
			}
			return "", false, namedError{err, l.out.withNames(err.Error())}
		}
		return drainLine(d), false, nil
	})
}

// drainProgressing reports whether anything is still moving off the node, or will without an
// operator's help. Busy servers count only while the node is up.
func drainProgressing(n *clusterapi.Node) bool {
	d := n.Drain
	return d.Moving > 0 || d.Left > d.Stuck || d.Replicas > d.ReplicasStuck || d.Volumes > d.VolumesStuck ||
		d.Recovering > d.RecoveringStuck || d.Busy > 0 && n.State == "up"
}

func drainLine(d *clusterapi.Drain) string {
	line := fmt.Sprintf("%d servers left, %d moving", d.Left, d.Moving)
	if d.Busy > 0 {
		line += fmt.Sprintf(", %d busy", d.Busy)
	}
	if stuck := d.Stuck - d.Busy; stuck > 0 {
		line += fmt.Sprintf(", %d cannot move", stuck)
	}
	if d.Replicas > 0 {
		line += fmt.Sprintf("; %d replicas left", d.Replicas)
	}
	if d.ReplicasStuck > 0 {
		line += fmt.Sprintf(", %d cannot move", d.ReplicasStuck)
	}
	if d.Volumes > 0 {
		line += fmt.Sprintf("; %d volumes and snapshots left", d.Volumes)
	}
	if d.VolumesStuck > 0 {
		line += fmt.Sprintf(", %d cannot move", d.VolumesStuck)
	}
	if d.Recovering > 0 {
		line += fmt.Sprintf("; %d servers are not protected again yet", d.Recovering)
	}
	return line
}

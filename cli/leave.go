package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/client"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

// leaveWithin is how long a node may take to be empty before it leaves, unless its operator says otherwise.
const leaveWithin = 30 * time.Minute

func newRemoveCommand() *cobra.Command {
	var force bool
	cmd := clusterCommand("remove NODE", "Permanently remove a failed node from the cluster", cobra.ExactArgs(1), func(cmd *cobra.Command, l *clusterClient, args []string) error {
		if err := l.remove(cmd.Context(), l.text, args[0], force); err != nil {
			return err
		}
		printLine(l.text, "%s was removed from the cluster, and its data directory cannot be reused. Wipe it to join the host as a new node.", args[0])
		return l.out.result(map[string]any{"node": args[0], "removed": true})
	})
	cmd.Long = `Permanently removes a node from the cluster. Its ID can never vote again.

The command refuses a node that is up, has servers or holds current replicas. Run
"kilonova node leave" on such a node instead.

With --force, the command lists what will be lost and removes the node anyway. A server whose data
also exists elsewhere (in a current replica or on shared or Ceph volumes) restarts there after the
node's lease expires. Every other server enters the ERROR state. If a server that has a replica or
writes to a shared or Ceph volume may still be running on the node, run "kilonova node confirm-dead"
first.`
	cmd.Flags().BoolVar(&force, "force", false, "remove the node even if it is up, has servers or holds replicas")
	return cmd
}

// remove takes a node out of the cluster. By force, it says before what is lost.
func (l *clusterClient) remove(ctx context.Context, to io.Writer, node string, force bool) error {
	route := clusterapi.RemoveNode.At(node)
	if force {
		removal, err := call(ctx, l, clusterapi.ShowRemoval.At(node))
		if err != nil {
			return err
		}
		fmt.Fprint(to, removalText(node, &removal))
		route = route.With("force", true)
	}
	_, err := call(ctx, l, route)
	return err
}

// removalText says what becomes of what a node has when it is removed by force; "" when it has nothing.
func removalText(node string, r *clusterapi.Removal) string {
	var b strings.Builder
	withID := func(r clusterapi.Ref) string { return fmt.Sprintf("%s (%s)", oneLine(r.Name), r.ID) }
	list := func(title string, all []clusterapi.AffectedInstance) {
		if len(all) == 0 {
			return
		}
		fmt.Fprintf(&b, "%s\n", title)
		for _, p := range all {
			fmt.Fprintf(&b, "  %s (%s)", oneLine(p.Name), p.ID)
			if p.Why != "" {
				fmt.Fprintf(&b, ": %s", oneLine(p.Why))
			}
			fmt.Fprintln(&b)
		}
	}
	list("Servers that will fail over from "+node+":", r.Failover)
	list("Servers that will be lost with "+node+" and enter the ERROR state:", r.Lost)
	list("Servers on other nodes that will lose their current replica:", r.ReplicasLost)
	list("Servers that will lose disks which only "+node+" has:", r.LastCopies)
	if len(r.Volumes) > 0 {
		fmt.Fprintf(&b, "Volumes that will be lost with %s, including their snapshots:%s\n", node, indented(r.Volumes))
	}
	if len(r.Snapshots) > 0 {
		fmt.Fprintf(&b, "Volume snapshots that will be lost with %s, unless a drain moves them first:%s\n", node, indented(r.Snapshots))
	}
	if len(r.Images) > 0 {
		fmt.Fprintf(&b, "Templates and images that will be lost with %s:%s\n", node, indented(namesOf(r.Images, withID)))
	}
	if len(r.ServerSnapshots) > 0 {
		fmt.Fprintf(&b, "Snapshots of servers that will be lost with %s:%s\n", node, indented(r.ServerSnapshots))
	}
	if len(r.Refetched) > 0 {
		fmt.Fprintf(&b, "Copies that their standbys will fetch again:%s\n", indented(namesOf(r.Refetched, withID)))
	}
	return b.String()
}

func newLeaveCommand() *cobra.Command {
	var force bool
	within := leaveWithin
	cmd := localCommand("leave", "Permanently remove this node from the cluster and stop it", cobra.NoArgs, func(cmd *cobra.Command, l *clusterClient, _ []string) error {
		o, err := call(cmd.Context(), l, clusterapi.ShowOverview)
		if err != nil {
			return err
		}
		if o.Nodes == 1 {
			return fmt.Errorf("this is the only node of the cluster: stop it and remove its data directory instead")
		}
		node := string(o.Node)
		if !force {
			if err := l.empty(cmd.Context(), l.text, node, within); err != nil {
				return err
			}
		}
		if err := l.remove(cmd.Context(), l.text, node, force); err != nil {
			return err
		}
		fmt.Fprintln(l.text, "This node has left the cluster and is stopping. To join again, wipe the data directory.")
		return l.out.result(map[string]any{"node": node, "removed": true})
	})
	cmd.Long = `Permanently removes this node from the cluster. The node is drained first: its servers move to other
nodes, and the replicas that it holds are rebuilt elsewhere. It leaves when all of those replicas
are current.

If that takes longer than --timeout, or something cannot move, the node stays in the cluster,
drained. With --force, the command lists what will be lost and leaves immediately.`
	cmd.Flags().BoolVar(&force, "force", false, "leave immediately without draining, even if data is lost")
	cmd.Flags().DurationVar(&within, "timeout", leaveWithin, "how long to wait until the node is empty")
	return cmd
}

// empty drains a node that is about to leave, and waits until all that it had is elsewhere.
func (l *clusterClient) empty(ctx context.Context, to io.Writer, node string, within time.Duration) error {
	if _, err := callWith(ctx, l, clusterapi.DrainNode.At(node), clusterapi.DrainRequest{}); client.HasStatus(err, http.StatusConflict) {
		return fmt.Errorf("%w\nThe node stays in the cluster, and is not drained", err)
	} else if err != nil {
		return err
	}
	res, err := call(ctx, l, clusterapi.ShowNode.At(node))
	if err != nil {
		return err
	}
	bounded, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	err = watchDrain(bounded, l, res.Name, to)
	if errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil {
		err = fmt.Errorf("%s is not empty after %v", res.Name, within)
	}
	if err != nil {
		return fmt.Errorf("%w\nThe node stays in the cluster, drained. Run `kilonova node undrain %s` to undo the drain, or pass --force to leave anyway", err, res.Name)
	}
	return nil
}

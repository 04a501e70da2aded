package cli

import (
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

// errNotRecovered gives "node recover" without --yes its exit status.
var errNotRecovered = errors.New("nothing was changed: pass --yes once the unreachable voters are permanently powered off")

func newRecoverCommand() *cobra.Command {
	var yes bool
	cmd := localCommand("recover", "Recover the cluster after a permanent loss of quorum", cobra.NoArgs, func(cmd *cobra.Command, l *clusterClient, _ []string) error {
		route := clusterapi.PlanRecovery
		if yes {
			route = clusterapi.RecoverCluster
		}
		plan, err := call(cmd.Context(), l, route)
		if err != nil {
			return err
		}
		if err := errors.Join(showPlan(l.text, &plan), l.out.result(plan)); err != nil {
			return err
		}
		if !yes {
			return errNotRecovered
		}
		fmt.Fprintln(l.text, "This node is restarting as the only voter and will add the reachable nodes again. Check with `kilonova node list`.")
		return nil
	})
	cmd.Long = `Recovers the cluster when a majority of its voters is permanently lost. Run it on a surviving node
while all surviving nodes are running. It compares their Raft logs, and refuses if another node has
a more recent log or if enough voters are reachable to form a quorum. Without --yes it only prints
the plan.

With --yes, this node becomes the only voter, keeps its whole log and adds the reachable nodes again.
Servers on those nodes are not affected. Unreachable voters are permanently excluded; run
"kilonova node remove" to clean up after each of them.

HA-protected servers of excluded nodes fail over when the leases expire, if their disks are on shared
or Ceph volumes. Servers with a replica wait for "kilonova node confirm-dead", because this node may have
missed that the replica became stale. The same applies to unreachable non-voters until they return.

Make sure that the unreachable voters are powered off. If a majority of them is still running behind
a network partition, it continues as the cluster without this node.`
	cmd.Flags().BoolVar(&yes, "yes", false, "confirm that the unreachable voters are permanently powered off")
	return cmd
}

func showPlan(to io.Writer, p *clusterapi.RecoveryPlan) error {
	return table(to, "NODE\tADDRESS\tVOTER\tLOG\tOUTCOME", func(w io.Writer) {
		fmt.Fprintf(w, "%s\t\t\t%d of term %d\tthe cluster continues from its log\n", oneLine(p.Node), p.Log.Last, p.Log.LastTerm)
		for _, o := range p.Others {
			voter, end, fate := "no", "unreachable", "rejoins when it is reachable"
			if o.Voter {
				voter = "yes"
			}
			switch {
			case o.Answers:
				end, fate = fmt.Sprintf("%d of term %d", o.Log.Last, o.Log.LastTerm), "rejoins"
			case o.Lost:
				fate = "PERMANENTLY EXCLUDED"
			}
			printRow(w, o.Name, o.Address, voter, end, fate)
		}
	})
}

package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

// errNotFaultTolerant gives "cluster check" its exit status.
var errNotFaultTolerant = errors.New("a single node failure could cause an outage: see above")

func newCheckCommand() *cobra.Command {
	cmd := clusterCommand("check", "Check that the cluster survives the loss of each node", cobra.NoArgs, func(cmd *cobra.Command, l *clusterClient, _ []string) error {
		res, err := call(cmd.Context(), l, clusterapi.ShowCheck)
		if err != nil {
			return err
		}
		report := checkReport{Check: res, OK: survives(&res)}
		if l.out.json {
			err = l.printCheckJSON(cmd.Context(), &report)
		} else {
			var text strings.Builder
			err = errors.Join(printCheck(&text, &res), l.printNodeProblems(cmd.Context(), &text), l.printRotations(cmd.Context(), &text))
			fmt.Fprint(l.text, l.out.withNames(text.String()))
		}
		if err == nil && !report.OK {
			err = errNotFaultTolerant
		}
		return err
	})
	cmd.Long = `Shows what would happen if each node failed now:

  FAIL OVER    servers that would restart on other nodes
  NO CAPACITY  HA-protected servers that would fit on no other node
  PINNED       servers that request HA but depend on something that only this node has
  WAITING      servers that would stay down until the node returns
  REPLICAS     current replicas that the node holds for other nodes; they would be rebuilt
  QUORUM       whether the remaining nodes would still have a Raft quorum

The exit status is 1 if a failure would lose the quorum or leave a server that requests HA down,
if the capacity reserved with --reserve-nodes is not available, or if a replicated disk is damaged
or differs from its replica.`
	return cmd
}

// survives reports whether the loss of any one node would cause no outage.
func survives(c *clusterapi.Check) bool {
	for _, f := range c.Nodes {
		if !f.Quorum || f.NoCapacity.Count+f.CannotFailOver.Count > 0 {
			return false
		}
	}
	return c.Damaged.Count+c.LostVolumes.Count == 0 && (c.Reserve.Nodes == 0 || c.Reserve.Kept)
}

// checkReport is the JSON output of "cluster check".
type checkReport struct {
	OK bool `json:"ok"`
	clusterapi.Check
	Problems []string `json:"problems"` // what the nodes report, one sentence each
}

func (l *clusterClient) printCheckJSON(ctx context.Context, report *checkReport) error {
	var problems strings.Builder
	printFailoverHolds(&problems, report.Failover)
	printStorageAlerts(&problems, report.Storage)
	if err := l.printNodeProblems(ctx, &problems); err != nil {
		return err
	}
	report.Problems = []string{}
	for line := range strings.Lines(problems.String()) {
		report.Problems = append(report.Problems, strings.TrimSuffix(line, "\n"))
	}
	return printJSON(l.out.to, report)
}

func printCheck(to io.Writer, res *clusterapi.Check) error {
	err := table(to, "FAILED NODE\tFAIL OVER\tNO CAPACITY\tPINNED\tWAITING\tREPLICAS\tQUORUM", func(w io.Writer) {
		for _, f := range res.Nodes {
			quorum := "kept"
			if !f.Quorum {
				quorum = "LOST"
			}
			printRow(w, f.Node, f.Restarted, f.NoCapacity.Count, f.CannotFailOver.Count, f.Waiting, f.Replicas, quorum)
		}
	})
	for _, f := range res.Nodes {
		printNamed(to, f.Node+": no other node has capacity for ", f.NoCapacity)
		printNamed(to, f.Node+": requests HA but cannot fail over: ", f.CannotFailOver)
	}
	printZoneLosses(to, res.Zones)
	printFailoverHolds(to, res.Failover)
	printStorageAlerts(to, res.Storage)
	if c := res.Replicas; c.Asked > 0 {
		fmt.Fprintf(to, "Of %d servers that request a replica, %d have a current one.\n", c.Asked, c.Current)
	}
	if c := res.ThirdCopies; c.Asked > 0 {
		fmt.Fprintf(to, "Of %d servers that request three copies, %d have them.\n", c.Asked, c.Current)
	}
	printNamed(to, `Run "kilonova server recover" for server `, res.Damaged)
	printNamed(to, `Run "kilonova volume recover" for volume `, res.LostVolumes)
	if v := res.Volumes; v.Asked > 0 {
		fmt.Fprintf(to, "Of %d detached volumes that request a replica, %d have one.\n", v.Asked, v.Copied)
		printNamed(to, "Failed to create the replica of volume ", v.Failed)
	}
	if n := res.Reserve.Nodes; n > 0 {
		said := "is available"
		if !res.Reserve.Kept {
			said = "is NOT available: no new servers are scheduled"
		}
		fmt.Fprintf(to, "The failover capacity reserved for %d node failure(s) (--reserve-nodes) %s.\n", n, said)
		fmt.Fprintln(to, "The reserve counts only vCPUs, memory and disk. It ignores traits, server groups and the zones that servers ask for.")
	}
	return err
}

func printStorageAlerts(to io.Writer, alerts []clusterapi.StorageAlert) {
	for _, a := range alerts {
		printLine(to, "%s: %s", cmp.Or(a.Node, "Shared storage"), a.Message)
	}
}

// printNamed prints a line for each listed item, and the number of items that are not listed.
func printNamed(to io.Writer, what string, all clusterapi.Named) {
	for _, one := range all.First {
		printLine(to, "%s%s", what, one)
	}
	if more := all.Count - len(all.First); more > 0 {
		printLine(to, "%s%d more", what, more)
	}
}

// printNodeProblems prints the problems and missing protections that nodes report, if any.
func (l *clusterClient) printNodeProblems(ctx context.Context, to io.Writer) error {
	nodes, err := call(ctx, l, clusterapi.ListNodes)
	if err != nil {
		return err
	}
	for _, n := range nodes {
		if n.Why != "" {
			printLine(to, "%s is %s: %s", n.Name, n.Status, n.Why)
		}
		if len(n.AwaitingFencing) > 0 {
			printLine(to, "%s is down; these servers may still run there and cannot fail over yet: %s", n.Name, strings.Join(n.AwaitingFencing, ", "))
			if n.Lost == nil || !n.Lost.Confirmed {
				printLine(to, "%s: if it is powered off, start the failover with: kilonova node confirm-dead %s --yes", n.Name, n.Name)
			}
		}
		for _, problem := range append(n.LinkProblems, n.Problems...) {
			printLine(to, "%s: %s", n.Name, problem)
		}
		if n.BMC != nil && n.BMC.Problem != "" {
			printLine(to, "%s: %s", n.Name, n.BMC.Problem)
		}
		for _, lack := range n.Warnings {
			printLine(to, "%s: %s", n.Name, lack)
		}
	}
	if err := l.printUnfencedPools(ctx, to, nodes); err != nil {
		return err
	}
	return l.printMissingOverhead(ctx, to, nodes)
}

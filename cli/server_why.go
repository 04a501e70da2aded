package cli

import (
	"cmp"
	"context"
	"io"
	"net/http"
	"net/url"
	"time"

	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/client"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

// filterTexts say why each filter of package placement excludes a node.
var filterTexts = map[string]string{
	"requested_host":                 "not the requested host",
	"avoided":                        "the node that the server was leaving, or one where it had failed to start",
	"compute_state":                  "down, disabled, draining or not ready",
	"server_group":                   "against the policy of the server group",
	"same_host":                      "against the hint same_host",
	"different_host":                 "against the hint different_host",
	"near_host":                      "not near the requested address",
	"availability_zone":              "in another availability zone",
	"hypervisor":                     "with a hypervisor that cannot run the server",
	"aggregate_instance_extra_specs": "not in an aggregate that the flavor requires",
	"traits":                         "a required trait is missing, or a forbidden one is present",
	"compute_capabilities":           "without a capability that the flavor requires",
	"image_properties":               "unable to run the image",
	"networks":                       "not connected to the server's networks",
	"machine_type":                   "without the server's machine type",
	"live_migration":                 "incompatible for a live migration",
	"capacity":                       "not enough free vCPUs, memory or disk",
	"dedicated_hardware":             "without the NUMA cells, dedicated CPUs, huge pages or devices",
}

// weigherTexts say what each weigher of package placement scores.
var weigherTexts = map[string]string{
	"cpu": "free vCPUs", "ram": "free memory", "disk": "free disk space", "pressure": "I/O and memory pressure",
	"image_locality": "has the image", "server_group": "soft policy of the server group",
}

func newServerWhyCommand(f *cloudFlags) *cobra.Command {
	var at string
	cmd := f.command("why SERVER", "Explain why a server is slow, and why it is on its node", cobra.ExactArgs(1),
		func(cmd *cobra.Command, c *cloud, args []string) error {
			query, err := slownessQuery(at)
			if err != nil {
				return err
			}
			return doing("explain server "+args[0], c.explainServer(cmd.Context(), args[0], query))
		})
	cmd.Long = `Ranks what slowed a server down in the last five minutes, each cause with its figure and its cure.
A healthy server has none.

Administrators also see its busiest neighbours and, without --at, the scheduler's decision: how many
nodes each filter excluded, the scores of the node that won, and where the server would go now.`
	cmd.Example = `  kilonova server why web-1
  kilonova server why web-1 --at '2027-01-31 03:00'`
	cmd.Flags().StringVar(&at, "at", "", "look at the hour around a time, or around a duration ago (90m, 2d), within 30 days")
	return cmd
}

// explainServer prints the causes and the placement, or the one that it can get: members may not see
// the placement, and a host that is down has no causes to give.
func (c *cloud) explainServer(ctx context.Context, arg string, query url.Values) error {
	server, err := serverResource.find(ctx, c, arg)
	if err != nil {
		return err
	}
	l, err := c.cluster()
	if err != nil {
		return err
	}
	var why struct {
		*clusterapi.Placement
		Slowness *clusterapi.Slowness `json:"slowness"`
	}
	if query == nil {
		if placement, err := call(ctx, l, clusterapi.ShowPlacement.At(server.ID)); err == nil {
			why.Placement = &placement
		} else if !client.IsHidden(err) {
			return err
		}
	}
	why.Slowness, err = l.slowness(ctx, server.ID, query)
	if err != nil && why.Placement == nil {
		return err
	} else if err != nil {
		c.Note("Warning: the speed of server %s is unknown: %v", server.Name, err)
	}
	if c.out.json {
		return printJSON(c.out.to, why)
	}
	if why.Slowness != nil && (why.Placement == nil || server.HypervisorHostname != "") {
		if printSlowness(c.out.to, server.Name, why.Slowness); why.Placement != nil {
			printLine(c.out.to, "")
		}
	}
	if p := why.Placement; p != nil {
		name := server.Name
		if project := l.nameLookup(ctx)([]string{server.ID})[server.ID].Project.Name; project != "" {
			name += " of project " + project
		}
		printPlacement(c.out.to, name, server.HypervisorHostname, c.nodeLeft(ctx, server.ID, p.Chosen), p)
	}
	return nil
}

// nodeLeft returns the node that a server moved away from by a decision, or "" if it was no move.
func (c *cloud) nodeLeft(ctx context.Context, server string, d *clusterapi.Decision) string {
	var moves []struct { // newest first
		From string `json:"source_compute"`
		To   string `json:"dest_compute"`
	}
	err := c.Compute().Call(ctx, http.MethodGet, "os-migrations?instance_uuid="+server, nil, "migrations", &moves)
	if err != nil || d == nil || len(moves) == 0 || moves[0].To != d.NodeName {
		return ""
	}
	return moves[0].From
}

func printPlacement(to io.Writer, name, host, left string, p *clusterapi.Placement) {
	printLine(to, "Server %s is on %s.", name, cmp.Or(host, "no node"))
	for _, line := range p.Dedicated {
		printLine(to, "  %s", line)
	}
	if p.Waiting != "" {
		printLine(to, "It cannot start there yet, because %s.", p.Waiting)
	}
	switch d := p.Chosen; {
	case d == nil:
		printLine(to, "No decision of the scheduler is recorded.")
	case d.Node == "":
		printLine(to, "At %s, the scheduler found no node for it.", d.At.UTC().Format(time.RFC3339))
	default:
		printLine(to, "At %s, the scheduler chose %s.", d.At.UTC().Format(time.RFC3339), cmp.Or(d.NodeName, string(d.Node)))
	}
	if p.Chosen != nil {
		printDecision(to, p.Chosen, left)
	}
	printLine(to, "If it were placed now, it would go to %s.", cmp.Or(p.Now.NodeName, "no node"))
	printDecision(to, &p.Now, "")
}

func printDecision(to io.Writer, d *clusterapi.Decision, left string) {
	printLine(to, "  Nodes considered: %d", d.Considered)
	for _, f := range d.Removed {
		text := cmp.Or(filterTexts[f.Filter], f.Filter)
		if f.Filter == "avoided" && left != "" {
			if text = left + ", which the server was leaving"; f.Nodes > 1 {
				text += ", and nodes that had been tried"
			}
		}
		printLine(to, "    %d excluded: %s", f.Nodes, text)
	}
	for _, reason := range d.Reasons {
		printLine(to, "      %s", reason)
	}
	if len(d.Scores) > 0 {
		printLine(to, "  Scores of %s (the highest sum wins):", d.NodeName)
	}
	for _, s := range d.Scores {
		printLine(to, "    %+.2f %s", s.Score, cmp.Or(weigherTexts[s.Weigher], s.Weigher))
	}
}

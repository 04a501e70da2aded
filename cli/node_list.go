package cli

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/client"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

func newNodeListCommand() *cobra.Command {
	return clusterCommand("list", "List the nodes of the cluster", cobra.NoArgs, func(cmd *cobra.Command, l *clusterClient, _ []string) error {
		nodes, err := call(cmd.Context(), l.orStale(cmd), clusterapi.ListNodes)
		if err != nil {
			return err
		}
		if err := l.printRotations(cmd.Context(), cmd.ErrOrStderr()); err != nil {
			return err
		}
		return nodeListing.print(l.out, nodes)
	})
}

var nodeListing = listing[clusterapi.Node]{
	whole: true, asTyped: true,
	columns: []column[clusterapi.Node]{
		{"NAME", "name", func(n clusterapi.Node) any { return n.Name }},
		{"ADDRESS", "address", func(n clusterapi.Node) any { return n.Address }},
		{"ZONE", "zone", func(n clusterapi.Node) any { return n.Zone }},
		{"ROLE", "role", func(n clusterapi.Node) any { return n.Role }},
		{"STATE", "state", func(n clusterapi.Node) any { return state(n) }},
		{"RAFT", "raft", func(n clusterapi.Node) any { return n.Part }},
		{"STATUS", "status", func(n clusterapi.Node) any { return n.Status }},
		{"INSTANCES", "instances", func(n clusterapi.Node) any { return n.Instances }},
		{"VCPU", "vcpu", func(n clusterapi.Node) any { return fmt.Sprintf("%d/%d", n.Used.VCPUs, n.Limit.VCPUs) }},
		{"MEMORY MiB", "memory_mib", func(n clusterapi.Node) any { return fmt.Sprintf("%d/%d", n.Used.MemoryMiB, n.Limit.MemoryMiB) }},
		{"DISK GiB", "disk_gib", func(n clusterapi.Node) any { return fmt.Sprintf("%d/%d", n.Used.DiskGiB, n.Limit.DiskGiB) }},
		{"VERSION", "version", func(n clusterapi.Node) any { return n.Version }},
	},
	extra: []column[clusterapi.Node]{{"ID", "id", func(n clusterapi.Node) any { return n.ID }}},
}

func state(n clusterapi.Node) string {
	if n.SilentFor != "" {
		return n.State + " " + n.SilentFor
	}
	return n.State
}

// table prints aligned columns.
func table(to io.Writer, header string, rows func(io.Writer)) error {
	w := tabwriter.NewWriter(to, 0, 4, 2, ' ', 0)
	fmt.Fprintln(w, header)
	rows(w)
	return w.Flush()
}

// showRawNode keeps the keys that only a newer release knows.
var showRawNode = clusterapi.Route[clusterapi.None, json.RawMessage](clusterapi.ShowNode)

func newNodeShowCommand() *cobra.Command {
	return clusterCommand("show NODE", "Show a node, by name or ID", cobra.ExactArgs(1), func(cmd *cobra.Command, l *clusterClient, args []string) error {
		res, err := call(cmd.Context(), l.orStale(cmd), showRawNode.At(args[0]))
		if err != nil {
			return err
		}
		if l.out.forPeople() {
			return printFields(l.out, res)
		}
		return printJSON(l.out.to, res) // Scripts read JSON without asking for it.
	})
}

// nodeResult prints a node as the JSON result of a command that changed it.
func (l *clusterClient) nodeResult(ctx context.Context, node string) error {
	if !l.out.json {
		return nil
	}
	res, err := call(ctx, l, showRawNode.At(node))
	if err != nil {
		return err
	}
	return printJSON(l.out.to, res)
}

var tokenResource = clusterResource[clusterapi.Token]{
	noun: "join token", arg: "ID", name: func(t clusterapi.Token) string { return string(t.ID) },
	lists: listOf(clusterapi.ListTokens), deletes: clusterapi.DeleteToken,
}

func newTokenCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "token", Short: "Manage join tokens"}
	cmd.AddCommand(newTokenCreateCommand(),
		clusterCommand("list", "List the join tokens", cobra.NoArgs, func(cmd *cobra.Command, l *clusterClient, _ []string) error {
			tokens, err := call(cmd.Context(), l, clusterapi.ListTokens)
			if err != nil {
				return err
			}
			return tokenTable(l.out, tokens, time.Now())
		}),
		tokenResource.deleteCommand("delete", "Revoke a join token"))
	return cmd
}

// tokenTable prints join tokens. The cluster keeps one for a while after its time: that is marked.
func tokenTable(out printer, tokens []clusterapi.Token, now time.Time) error {
	return listing[clusterapi.Token]{whole: true, columns: []column[clusterapi.Token]{
		{"ID", "id", func(t clusterapi.Token) any { return t.ID }},
		{"Uses left", "uses", func(t clusterapi.Token) any { return t.Uses }},
		{"Expires", "expires", func(t clusterapi.Token) any {
			if t.Expires.Unix() > 0 && !now.Before(t.Expires) { // one without a time lasts
				return t.Expires.Format(time.RFC3339) + " (expired)"
			}
			return t.Expires.Format(time.RFC3339)
		}},
	}}.print(out, tokens)
}

func newTokenCreateCommand() *cobra.Command {
	var uses int
	var ttl time.Duration
	var zone string
	cmd := clusterCommand("create", "Create a join token and print it", cobra.NoArgs, func(cmd *cobra.Command, l *clusterClient, _ []string) error {
		in := clusterapi.TokenRequest{Uses: &uses, TTL: ttl.String(), Zone: zone}
		t, err := callWith(client.SendOnce(cmd.Context()), l, clusterapi.CreateToken, in)
		if err != nil {
			return err
		}
		if l.out.json {
			return printJSON(l.out.to, t)
		}
		fmt.Fprintln(cmd.OutOrStdout(), t.Text)
		return nil
	})
	cmd.Long = `Creates a join token and prints it. By default it is valid for one host and one hour, and only for
this cluster. Keep it secret: anyone who has it can add a node.`
	cmd.Flags().IntVar(&uses, "uses", 1, "number of hosts that can join with the token")
	cmd.Flags().DurationVar(&ttl, "ttl", time.Hour, "how long the token is valid")
	cmd.Flags().StringVar(&zone, "zone", "", "availability zone of joining nodes that do not set their own")
	return cmd
}

package cli

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

func newNodeListCommand() *cobra.Command {
	return clusterCommand("list", "List the nodes of the cluster", cobra.NoArgs, func(cmd *cobra.Command, l *clusterClient, _ []string) error {
		var res struct{ Nodes []clusterapi.Node }
		if err := l.getOrStale(cmd.Context(), cmd.ErrOrStderr(), "/nodes", &res); err != nil {
			return err
		}
		if err := l.printRotations(cmd.Context(), cmd.ErrOrStderr()); err != nil {
			return err
		}
		return nodeListing.print(l.out, res.Nodes)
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

func newNodeShowCommand() *cobra.Command {
	return clusterCommand("show NODE", "Show a node, by name or ID", cobra.ExactArgs(1), func(cmd *cobra.Command, l *clusterClient, args []string) error {
		var res struct{ Node json.RawMessage }
		if err := l.getOrStale(cmd.Context(), cmd.ErrOrStderr(), "/nodes/"+url.PathEscape(args[0]), &res); err != nil {
			return err
		}
		if l.out.forPeople() {
			return printFields(l.out, res.Node)
		}
		return printJSON(l.out.to, res.Node) // Scripts read JSON without asking for it.
	})
}

// nodeResult prints a node as the JSON result of a command that changed it.
func (l *clusterClient) nodeResult(ctx context.Context, node string) error {
	if !l.out.json {
		return nil
	}
	var res struct{ Node json.RawMessage }
	if err := l.call(ctx, http.MethodGet, "/nodes/"+url.PathEscape(node), nil, &res); err != nil {
		return err
	}
	return printJSON(l.out.to, res.Node)
}

var tokenResource = clusterResource[clusterapi.Token]{
	noun: "join token", arg: "ID", key: "token", name: func(t clusterapi.Token) string { return string(t.ID) },
}

func newTokenCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "token", Short: "Manage join tokens"}
	cmd.AddCommand(newTokenCreateCommand(),
		clusterCommand("list", "List the join tokens", cobra.NoArgs, func(cmd *cobra.Command, l *clusterClient, _ []string) error {
			var res struct{ Tokens []clusterapi.Token }
			if err := l.call(cmd.Context(), http.MethodGet, "/tokens", nil, &res); err != nil {
				return err
			}
			return tokenTable(l.out, res.Tokens, time.Now())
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
		in := map[string]any{"uses": uses, "ttl": ttl.String(), "zone": zone}
		var t clusterapi.Token
		if err := l.call(sendOnce(cmd.Context()), http.MethodPost, "/tokens", in, &t); err != nil {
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

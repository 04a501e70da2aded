package cli

import (
	"cmp"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

var networkGrantResource = clusterResource[clusterapi.NetworkGrant]{
	noun: "network grant", whole: true, lists: listOf(clusterapi.ListNetworkGrants),
	name: func(g clusterapi.NetworkGrant) string { return g.Object.ID },
	columns: []column[clusterapi.NetworkGrant]{
		{"Kind", "kind", func(g clusterapi.NetworkGrant) any { return string(g.Kind) }},
		{"Kept", "kept", func(g clusterapi.NetworkGrant) any { return g.Kept }},
		{"Type", "type", func(g clusterapi.NetworkGrant) any { return g.Type }},
		{"ID", "id", func(g clusterapi.NetworkGrant) any { return g.Object.ID }},
		{"Name", "name", func(g clusterapi.NetworkGrant) any { return g.Object.Name }},
		{"Server", "server", func(g clusterapi.NetworkGrant) any { return cmp.Or(g.Server, &clusterapi.Ref{}).Name }},
		{"Project", "project", func(g clusterapi.NetworkGrant) any { return g.Project.Name }},
	},
}

func newGrantsCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "grants", Short: "List and revoke what ports, subnets and routers may do beyond the defaults"}
	cmd.AddCommand(networkGrantResource.listCommand(), newRevokeKeptCommand())
	return cmd
}

func newRevokeKeptCommand() *cobra.Command {
	var q confirmation
	const short = "Close what the upgrade to 0.7.0 has kept open"
	cmd := clusterCommand("revoke-kept [KIND...]", short, cobra.ArbitraryArgs, func(cmd *cobra.Command, l *clusterClient, kinds []string) error {
		if err := q.ask(l.out, "Traffic that depends on a kept grant will stop. Revoke them?"); err != nil {
			return err
		}
		var req clusterapi.RevokeRequest
		for _, kind := range kinds {
			req.Kinds = append(req.Kinds, cluster.GrantKind(kind))
		}
		revoked, err := callWith(cmd.Context(), l, clusterapi.RevokeKeptGrants, req)
		if err != nil {
			return err
		}
		fmt.Fprintf(l.text, "Kept grants revoked: %d.\n", revoked)
		return l.out.result(attributes{"revoked": revoked})
	})
	cmd.Long = `Revokes the grants that keep older ports, subnets and routers as open as they were before 0.7.0. Without
a KIND it revokes all of them: open-ingress, reach-hosts, host-dns, routable and routed-prefixes.

First add the security group rules that servers need, give the external subnets DNS servers, and confirm the
grants that should stay with "kilonova port set --reach-hosts" and "kilonova subnet set --routable".`
	cmd.Example = "  kilonova cluster grants revoke-kept open-ingress"
	cmd.ValidArgsFunction = cobra.FixedCompletions(namesOf(cluster.GrantKinds, func(k cluster.GrantKind) string { return string(k) }),
		cobra.ShellCompDirectiveNoFileComp)
	q.add(cmd)
	return cmd
}

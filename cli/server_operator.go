package cli

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

func newServerOperatorCommand(f *cloudFlags) *cobra.Command {
	cmd := &cobra.Command{Use: "operator", Short: "Manage who may switch the power and use the console of one server (administrators only)"}
	list := f.command("list SERVER", "List the operators of a server", cobra.ExactArgs(1), func(cmd *cobra.Command, c *cloud, args []string) error {
		var all []clusterapi.Operator
		l, id, err := c.clusterAndServer(cmd.Context(), args[0])
		if err == nil {
			all, err = call(cmd.Context(), l, clusterapi.ListOperators.At(id))
		}
		if err != nil {
			return doing("list the operators of server "+args[0], err)
		}
		return printList(c.out, []column[clusterapi.Operator]{
			{"ID", "id", func(o clusterapi.Operator) any { return o.ID }},
			{"Name", "name", func(o clusterapi.Operator) any { return o.Name }},
			{"Type", "type", func(o clusterapi.Operator) any { return o.Type }},
			{"Domain", "domain", func(o clusterapi.Operator) any { return o.Domain }},
		}, all)
	})
	add := operatorCommand(f, "add", "Make a user or group an operator of a server", func(cmd *cobra.Command, c *cloud, server string, o clusterapi.NewOperator) error {
		l, id, err := c.clusterAndServer(cmd.Context(), server)
		if err == nil {
			_, err = callWith(cmd.Context(), l, clusterapi.AddOperator.At(id), o)
		}
		return c.out.done(doing("add an operator to server "+server, err), "%s is now an operator of server %s.", o.User+o.Group, server)
	})
	cmd.AddCommand(list, add, operatorCommand(f, "remove", "Remove an operator of a server", removeOperator))
	return cmd
}

func operatorCommand(f *cloudFlags, verb, short string, do func(*cobra.Command, *cloud, string, clusterapi.NewOperator) error) *cobra.Command {
	var o clusterapi.NewOperator
	cmd := f.command(verb+" SERVER --user USER", short, cobra.ExactArgs(1), func(cmd *cobra.Command, c *cloud, args []string) error { return do(cmd, c, args[0], o) })
	cmd.Flags().StringVar(&o.User, "user", "", "user, by name or ID")
	cmd.Flags().StringVar(&o.Group, "group", "", "group of users, by name or ID")
	cmd.Flags().StringVar(&o.Domain, "domain", "", "name of the domain, if several have the user or group")
	cmd.MarkFlagsOneRequired("user", "group")
	cmd.MarkFlagsMutuallyExclusive("user", "group")
	f.completeFlags(cmd, map[string]string{"user": "USER"})
	return cmd
}

func removeOperator(cmd *cobra.Command, c *cloud, server string, o clusterapi.NewOperator) error {
	act, name := "remove an operator of server "+server, o.User+o.Group
	var all []clusterapi.Operator
	l, id, err := c.clusterAndServer(cmd.Context(), server)
	if err == nil {
		all, err = call(cmd.Context(), l, clusterapi.ListOperators.At(id))
	}
	if err != nil {
		return doing(act, err)
	}
	var ids []string
	for _, x := range all {
		if (x.Type == "group") == (o.Group != "") && (x.ID == name || x.Name == name && (o.Domain == "" || o.Domain == x.Domain)) {
			ids = append(ids, x.ID)
		}
	}
	switch {
	case len(ids) == 0:
		return fmt.Errorf("%s: %q is not one of its operators", act, name)
	case len(ids) > 1:
		return fmt.Errorf("%s: several domains have %q: add --domain", act, name)
	}
	_, err = call(cmd.Context(), l, clusterapi.RemoveOperator.At(id, ids[0]))
	return c.out.done(doing(act, err), "%s is no longer an operator of server %s.", name, server)
}

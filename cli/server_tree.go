package cli

import (
	"cmp"
	"fmt"
	"io"
	"math"

	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

func newServerTreeCommand(f *cloudFlags) *cobra.Command {
	var byHost, all bool
	cmd := f.command("tree", "Show the servers by project or by host", cobra.NoArgs, func(cmd *cobra.Command, c *cloud, _ []string) error {
		l, err := c.cluster()
		if err != nil {
			return err
		}
		route := clusterapi.ShowServerTree.With("limit", math.MaxInt32).With("all_projects", all || byHost)
		if byHost {
			route = route.With("by", "host")
		}
		tree, err := call(cmd.Context(), l, route)
		if err != nil {
			return doing("list the servers", err)
		}
		if l.out.json {
			return printJSON(l.out.to, tree)
		}
		return treeTable(l.out.to, tree)
	})
	cmd.Flags().BoolVar(&all, "all", false, "show all projects (administrators only)")
	cmd.Flags().BoolVar(&byHost, "by-host", false, "group the servers of all projects by host (administrators only)")
	return cmd
}

func treeTable(to io.Writer, tree clusterapi.ServerTree) error {
	return table(to, "NAME\tSTATUS", func(w io.Writer) {
		for _, g := range tree.Groups {
			note := ""
			if g.Down {
				note = "down"
			}
			fmt.Fprintf(w, "%s (%d)\t%s\n", cell(cmp.Or(g.Name, "no host")), g.Total, note)
			for i, s := range g.Servers {
				branch, state := "├─", serverStatus(s.Status).plain()
				if i == len(g.Servers)-1 {
					branch = "└─"
				}
				if s.HostDown {
					state = "host down"
				}
				fmt.Fprintf(w, "%s %s\t%s\n", branch, cell(s.Name), state)
			}
		}
	})
}

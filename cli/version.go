package cli

import (
	"errors"
	"runtime"

	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

// versionReport is the output of "kilonova version".
type versionReport struct {
	Version  string            `json:"version"`
	Go       string            `json:"go"`
	Platform string            `json:"platform"`
	Nodes    map[string]string `json:"nodes,omitempty"` // the version of each, by its name
}

func (v versionReport) print(out printer) error {
	if out.json {
		return printJSON(out.to, v)
	}
	printLine(out.to, "kilonova %s (%s, %s)", v.Version, v.Go, v.Platform)
	return nil
}

func newVersionCommand() *cobra.Command {
	own := versionReport{Version: version, Go: runtime.Version(), Platform: runtime.GOOS + "/" + runtime.GOARCH}
	cmd := clusterCommand("version", "Show the version of this program, or also of the cluster's nodes", cobra.NoArgs,
		func(cmd *cobra.Command, l *clusterClient, _ []string) error {
			all, err := call(cmd.Context(), l.orStale(cmd), clusterapi.ListNodes)
			own.Nodes = map[string]string{}
			for _, n := range all {
				own.Nodes[n.Name] = n.Version
			}
			if err := errors.Join(err, own.print(l.out)); err != nil || l.out.json {
				return err
			}
			return printList(l.out, []column[clusterapi.Node]{
				{"Node", "name", func(n clusterapi.Node) any { return n.Name }},
				{"Version", "version", func(n clusterapi.Node) any { return n.Version }},
			}, all)
		})
	var nodes bool
	withNodes := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if nodes {
			return withNodes(cmd, args)
		}
		out, err := newPrinter(cmd)
		if err != nil {
			return err
		}
		return own.print(out)
	}
	cmd.Flags().BoolVar(&nodes, "nodes", false, "also show the version of each node (administrators only)")
	return cmd
}

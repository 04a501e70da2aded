package cli

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

var poolItemColumns = []column[clusterapi.PoolItem]{
	{"Used by", "name", func(i clusterapi.PoolItem) any { return i.Name }},
	{"Kind", "kind", func(i clusterapi.PoolItem) any { return strings.ReplaceAll(i.Kind, "_", "-") }},
	{"Size", "bytes", func(i clusterapi.PoolItem) any { return bytesSize(i.Bytes) }},
	{"Project", "project_name", func(i clusterapi.PoolItem) any { return i.Project }},
	{"Node", "node_name", func(i clusterapi.PoolItem) any { return i.Node }},
	{"Last written", "modified", func(i clusterapi.PoolItem) any { return i.Modified }},
}

func newPoolShowCommand() *cobra.Command {
	var node string
	cmd := clusterCommand("show POOL", "Show a pool, its space and problems on each node, and what fills it", cobra.ExactArgs(1),
		func(cmd *cobra.Command, l *clusterClient, args []string) error {
			pool, err := poolResource.find(cmd.Context(), l.orStale(cmd), args[0])
			if err != nil {
				return err
			}
			if l.cloud != nil && !l.cloud.IsAdmin() {
				return printPool(l, pool)
			}
			route := clusterapi.ShowPoolContents.At(pool.Name)
			if node != "" {
				route = route.With("node", node)
			}
			contents, err := call(cmd.Context(), lastKnownReader{l}, route)
			switch {
			case err != nil && node != "":
				return err
			case err != nil: // The node may still run the last release.
				defer printLine(cmd.ErrOrStderr(), "What fills the pool is unknown: %v", err)
				return printPool(l, pool)
			case l.out.json:
				return printJSON(l.out.to, struct {
					clusterapi.StoragePool
					Contents clusterapi.PoolContents `json:"contents"`
				}{pool, contents})
			}
			if err := printPool(l, pool); err != nil {
				return err
			}
			return printPoolContents(l, contents)
		})
	cmd.Long = `Shows a pool. Administrators also see the 20 largest disks, volumes, replicas, snapshots, images and
set-aside copies in it, by the space that their files take. The rows add up to the used space. The last
one is what the file system holds outside the pool's directory, and its own metadata.`
	cmd.Flags().StringVar(&node, "node", "", "list only what fills the pool on this node")
	return cmd
}

func printPoolContents(l *clusterClient, c clusterapi.PoolContents) error {
	rows := slices.Clone(c.Largest)
	if c.SmallerBytes > 0 {
		rows = append(rows, clusterapi.PoolItem{Name: "(all smaller ones)", Bytes: c.SmallerBytes})
	}
	if !c.Nominal && c.UsedBytes > 0 {
		rows = append(rows, clusterapi.PoolItem{Name: "(unexplained)", Bytes: max(c.UnexplainedBytes, 0)})
	}
	if len(rows) > 0 {
		printLine(l.text, "")
		if err := printList(l.out, poolItemColumns, rows); err != nil {
			return err
		}
	}
	if c.Nominal && len(rows) > 0 {
		l.out.say("These are the sizes that guests see. The storage itself knows how much of them is written.")
	}
	for _, n := range c.Unmeasured {
		l.out.say("Node %s is left out: %s", n.Node, n.Problem)
	}
	return nil
}

package cli

import (
	"fmt"
	"io"
	"net/url"

	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

func newCapacityCommand() *cobra.Command {
	var node, project, pool, span string
	cmd := clusterCommand("capacity", "Show the history of the cluster, a node, a project or a pool, and when it will be full", cobra.NoArgs,
		func(cmd *cobra.Command, l *clusterClient, _ []string) error {
			query := url.Values{"range": {span}, "node": {node}, "project": {project}, "pool": {pool}}
			capacity, err := call(cmd.Context(), l, clusterapi.ShowCapacity.WithQuery(query))
			if err != nil {
				return err
			}
			if l.out.json {
				return printJSON(l.out.to, capacity)
			}
			return capacityTable(l.out.to, capacity)
		})
	cmd.Long = cmd.Short + `.

The trend follows the last 30 days, whatever the range. It needs 7 days of history, and
neither noise nor a single jump counts as growth. Members may ask only about their project.`
	cmd.Example = "  kilonova cluster capacity --range year\n  kilonova cluster capacity --project shop"
	cmd.Flags().StringVar(&node, "node", "", "show this node")
	cmd.Flags().StringVar(&project, "project", "", "show this project's quotas")
	cmd.Flags().StringVar(&pool, "pool", "", "show this storage pool")
	cmd.Flags().StringVar(&span, "range", "month", "how far to look back: day, week, month or year")
	cmd.MarkFlagsMutuallyExclusive("node", "project", "pool")
	_ = cmd.RegisterFlagCompletionFunc("range", cobra.FixedCompletions(usageRanges[1:], cobra.ShellCompDirectiveNoFileComp)) // the flag exists
	return cmd
}

var capacityTitles = map[string]string{
	"cpu": "CPU load", "memory": "Memory used", "disk": "Disk used", "servers": "Servers",
	"promised_vcpus": "vCPUs promised", "promised_memory": "Memory promised", "promised_disk": "Disk promised",
	"volumes": "Volumes", "volume_space": "Volume space", "volume_snapshots": "Volume snapshots", "floating_ips": "Floating IPs",
}

func capacityTable(to io.Writer, c clusterapi.Capacity) error {
	return table(to, "RESOURCE\tNOW\tLIMIT\tPEAK\tTREND\tHISTORY", func(w io.Writer) {
		for _, r := range c.Resources {
			title, known := capacityTitles[r.Name]
			if !known {
				title = cell(r.Name)
			}
			_, peak, sampled := summarize(r.Values)
			highest := &peak
			if !sampled {
				highest = nil
			}
			fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\t%s\n", title, amountIn(r.Unit, r.Used), amountIn(r.Unit, r.Limit), amountIn(r.Unit, highest),
				describeTrend(r), sparkline(r.Values, peak))
		}
	})
}

func amountIn(unit string, v *float64) string {
	switch {
	case v == nil:
		return "-"
	case unit == "bytes":
		return bytesSize(*v).String()
	case unit == "share":
		return fmt.Sprintf("%.1f %%", *v*100)
	}
	return fmt.Sprintf("%.0f", *v)
}

func describeTrend(r clusterapi.CapacityResource) string {
	growth := "+" + amountIn(r.Unit, new(30*r.Trend.PerDay)) + " a month"
	switch r.Trend.State {
	case "full":
		return "full"
	case "too_little_history":
		return fmt.Sprintf("too little history (%d of 7 days)", r.Trend.Days)
	case "no_growth":
		return "no steady growth"
	case "filling":
		return growth + ", full about " + cell(r.Trend.FullOn)
	case "distant":
		return growth + ", not full within two years"
	}
	return growth
}

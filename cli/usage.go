package cli

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

const usageHelp = `
The table shows the latest value, the average and the highest value in the range, and a graph
from oldest to newest in which a blank is a gap. A value is the average over one step: 30 seconds
for an hour, 15 minutes for a day, an hour for a week, 3 hours for a month and a day for a year.
--output json prints every step.`

func newServerUsageCommand(f *cloudFlags) *cobra.Command {
	span := usageRange("hour")
	cmd := f.command("usage SERVER", "Show the CPU, memory, disk and network usage of a server", cobra.ExactArgs(1),
		func(cmd *cobra.Command, c *cloud, args []string) error {
			found, err := serverResource.find(cmd.Context(), c, args[0])
			if err != nil {
				return err
			}
			l, err := c.cluster()
			if err != nil {
				return err
			}
			return doing("get the usage of server "+args[0], showUsage(cmd, l, clusterapi.ShowInstanceUsage.At(found.ID), span))
		})
	return withUsageRange(cmd, &span)
}

func newNodeUsageCommand() *cobra.Command {
	span := usageRange("hour")
	cmd := clusterCommand("usage NODE", "Show the CPU, memory, disk and network usage of a node's host", cobra.ExactArgs(1),
		func(cmd *cobra.Command, l *clusterClient, args []string) error {
			return showUsage(cmd, l, clusterapi.ShowNodeUsage.At(args[0]), span)
		})
	return withUsageRange(cmd, &span)
}

// usageRange is the value of --range.
type usageRange string

var usageRanges = []string{"hour", "day", "week", "month", "year"}

func (r *usageRange) String() string { return string(*r) }
func (r *usageRange) Type() string   { return "string" }

func (r *usageRange) Set(text string) error {
	if !slices.Contains(usageRanges, text) {
		return fmt.Errorf("want one of %s", strings.Join(usageRanges, ", "))
	}
	*r = usageRange(text)
	return nil
}

func withUsageRange(cmd *cobra.Command, span *usageRange) *cobra.Command {
	cmd.Long = cmd.Short + ".\n" + usageHelp
	cmd.Flags().Var(span, "range", "how far to look back: hour, day, week, month or year")
	_ = cmd.RegisterFlagCompletionFunc("range", cobra.FixedCompletions(usageRanges, cobra.ShellCompDirectiveNoFileComp)) // the flag exists
	return cmd
}

func showUsage(cmd *cobra.Command, l *clusterClient, route clusterapi.Route[clusterapi.None, clusterapi.Usage], span usageRange) error {
	usage, err := call(cmd.Context(), l, route.With("range", span))
	if err != nil {
		return err
	}
	if l.out.json {
		return printJSON(l.out.to, usage)
	}
	return usageTable(l.out.to, usage)
}

func usageTable(to io.Writer, u clusterapi.Usage) error {
	percent := func(v float64) string { return fmt.Sprintf("%.1f %%", 100*v) }
	size := func(v float64) string { return bytesSize(v).String() }
	rate := func(v float64) string { return size(v) + "/s" }
	iops := func(v float64) string { return fmt.Sprintf("%.1f", v) }
	latency := func(microseconds float64) string { return fmt.Sprintf("%.2f ms", microseconds/1000) }
	return table(to, "RESOURCE\tLATEST\tAVERAGE\tPEAK\tHISTORY", func(w io.Writer) {
		for _, row := range []struct {
			series, title string
			format        func(float64) string
		}{
			{"cpu", "CPU", percent}, {"memory", "Memory", size}, {"disk_used", "Disk space", size},
			{"disk_read", "Disk read", rate}, {"disk_write", "Disk write", rate},
			{"disk_read_iops", "Read IOPS", iops}, {"disk_write_iops", "Write IOPS", iops},
			{"disk_read_latency", "Read latency", latency}, {"disk_write_latency", "Write latency", latency},
			{"network_in", "Network in", rate}, {"network_out", "Network out", rate},
			{"disk_flush_iops", "Flushes/s", iops}, {"disk_flush_latency", "Flush latency", latency},
			{"cpu_wait", "CPU wait", percent}, {"replica_wait", "Replica wait", percent}, {"memory_pressure", "Host memory pressure", percent},
			{"cpu_throttled", "At CPU limit", percent}, {"disk_throttled", "At disk limit", percent}, {"network_throttled", "At network limit", percent},
			{"file_system_used", "Fullest file system", percent},
		} {
			values, ok := u.Series[row.series]
			if !ok {
				continue
			}
			mean, peak, known := summarize(values)
			if !known {
				fmt.Fprintf(w, "%s\t-\t-\t-\tno samples\n", row.title)
				continue
			}
			latest := "-"
			// The last step may have no sample yet.
			if v := cmp.Or(values[len(values)-1], values[max(0, len(values)-2)]); v != nil {
				latest = row.format(*v)
			}
			fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\n", row.title, latest, row.format(mean), row.format(peak), sparkline(values, peak))
		}
	})
}

// summarize returns the average and the highest of the values that are not gaps.
func summarize(values []*float64) (mean, peak float64, known bool) {
	sum, count := 0.0, 0.0
	for _, v := range values {
		if v != nil {
			sum, count, peak = sum+*v, count+1, max(peak, *v)
		}
	}
	return sum / max(count, 1), peak, count > 0
}

// sparklineWidth divides the number of steps of every range but the year, whose line is one longer.
const sparklineWidth = 24

// sparkline draws the highest value of each group of steps, on a scale from 0 to top.
func sparkline(values []*float64, top float64) string {
	bars := []rune("▁▂▃▄▅▆▇█")
	var line []rune
	for group := range slices.Chunk(values, max(1, len(values)/sparklineWidth)) {
		switch _, peak, known := summarize(group); {
		case !known:
			line = append(line, ' ')
		case top == 0:
			line = append(line, bars[0])
		default:
			line = append(line, bars[int(peak/top*float64(len(bars)-1)+0.5)])
		}
	}
	return string(line)
}

package cli

import (
	"math"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

var loadColumns = []column[clusterapi.ListedInstance]{
	{"", "id", func(s clusterapi.ListedInstance) any { return s.ID }},
	{"Name", "name", func(s clusterapi.ListedInstance) any { return s.Name }},
	{"CPU %", "cpu_percent", func(s clusterapi.ListedInstance) any { return percentOrNil(s.Load.CPU) }},
	{"CPU wait %", "cpu_wait_percent", func(s clusterapi.ListedInstance) any { return percentOrNil(s.Load.CPUWait) }},
	{"vCPUs", "vcpus", func(s clusterapi.ListedInstance) any { return s.VCPUs }},
	{"Memory", "memory", func(s clusterapi.ListedInstance) any {
		if s.Load.Memory == 0 {
			return nil
		}
		return bytesSize(s.Load.Memory)
	}},
	{"Disk/s", "disk_bytes_per_second", func(s clusterapi.ListedInstance) any { return bytesOrNil(s.Load.Disk) }},
	{"IOPS", "iops", func(s clusterapi.ListedInstance) any {
		if s.Load.IOPS == nil {
			return nil
		}
		return int64(math.Round(*s.Load.IOPS))
	}},
	{"Latency ms", "latency_ms", func(s clusterapi.ListedInstance) any {
		if s.Load.Latency == nil {
			return nil
		}
		return math.Round(*s.Load.Latency/10) / 100
	}},
	{"Network/s", "network_bytes_per_second", func(s clusterapi.ListedInstance) any { return bytesOrNil(s.Load.Network) }},
	{"Throttled", "throttled", func(s clusterapi.ListedInstance) any {
		if s.Load.Throttled == nil {
			return nil
		}
		return *s.Load.Throttled > 0
	}},
	{"Replica wait %", "replica_wait_percent", func(s clusterapi.ListedInstance) any { return percentOrNil(s.Load.ReplicaWait) }},
	{"Full %", "file_system_percent", func(s clusterapi.ListedInstance) any { return percentOrNil(s.Load.FileSystem) }},
	{"Project", "project", func(s clusterapi.ListedInstance) any { return s.Project.Name }},
	{"Host", "host", func(s clusterapi.ListedInstance) any { return s.Host }},
}

func percentOrNil(share *float64) any {
	if share == nil {
		return nil
	}
	return int64(math.Round(*share * 100))
}

func bytesOrNil(n *float64) any {
	if n == nil {
		return nil
	}
	return bytesSize(*n)
}

// loadOrders are the values of --by.
var loadOrders = []string{"cpu", "memory", "disk", "iops", "latency", "network", "cpu-wait", "replica-wait", "file-system"}

func newServerTopCommand(f *cloudFlags) *cobra.Command {
	var all bool
	var by string
	cmd := f.command("top", "List running servers by their load, the busiest first", cobra.NoArgs, func(cmd *cobra.Command, c *cloud, _ []string) error {
		if !slices.Contains(loadOrders, by) {
			return usagef("--by is %q: want one of %s", by, strings.Join(loadOrders, ", "))
		}
		query := url.Values{"status": {"ACTIVE"}, "sort": {strings.ReplaceAll(by, "-", "_")}, "descending": {"true"}, "all_projects": {strconv.FormatBool(all)}}
		running, err := c.ListInstances(cmd.Context(), query)
		if err != nil {
			return err
		}
		return printList(c.out, loadColumns, running)
	})
	cmd.Flags().BoolVar(&all, "all", false, "list those of all projects (administrators only)")
	cmd.Flags().StringVar(&by, "by", "cpu", "what to sort by: "+strings.Join(loadOrders, ", "))
	_ = cmd.RegisterFlagCompletionFunc("by", cobra.FixedCompletions(loadOrders, cobra.ShellCompDirectiveNoFileComp)) // the flag exists
	cmd.Example = "  kilonova server top --all --by disk"
	return cmd
}

package cli

import (
	"math"
	"net/url"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

var loadColumns = []column[clusterapi.ListedInstance]{
	{"", "id", func(s clusterapi.ListedInstance) any { return s.ID }},
	{"Name", "name", func(s clusterapi.ListedInstance) any { return s.Name }},
	{"CPU %", "cpu_percent", func(s clusterapi.ListedInstance) any {
		if s.Load.CPU == nil {
			return nil
		}
		return int64(math.Round(*s.Load.CPU * 100))
	}},
	{"vCPUs", "vcpus", func(s clusterapi.ListedInstance) any { return s.VCPUs }},
	{"Memory", "memory", func(s clusterapi.ListedInstance) any {
		if s.Load.Memory == 0 {
			return nil
		}
		return bytesSize(s.Load.Memory)
	}},
	{"Project", "project", func(s clusterapi.ListedInstance) any { return s.Project.Name }},
	{"Host", "host", func(s clusterapi.ListedInstance) any { return s.Host }},
}

func newServerTopCommand(f *cloudFlags) *cobra.Command {
	var all bool
	var by string
	cmd := f.command("top", "List running servers by their load, the busiest first", cobra.NoArgs, func(cmd *cobra.Command, c *cloud, _ []string) error {
		if by != "cpu" && by != "memory" {
			return usagef("--by is %q: want cpu or memory", by)
		}
		query := url.Values{"status": {"ACTIVE"}, "sort": {by}, "descending": {"true"}, "all_projects": {strconv.FormatBool(all)}}
		running, err := c.listedInstances(cmd.Context(), query)
		if err != nil {
			return err
		}
		return printList(c.out, loadColumns, running)
	})
	cmd.Flags().BoolVar(&all, "all", false, "list those of all projects (administrators only)")
	cmd.Flags().StringVar(&by, "by", "cpu", "what to sort by: cpu or memory")
	return cmd
}

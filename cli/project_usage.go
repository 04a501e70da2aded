package cli

import (
	"net/url"
	"time"

	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

// statementRow is a line of a statement, or a project's total.
type statementRow struct {
	clusterapi.StatementLine
	project *clusterapi.ProjectStatement
}

func newProjectUsageCommand(f *cloudFlags) *cobra.Command {
	var month string
	cmd := f.command("usage [PROJECT]", "Show what each project and each server used in a month", cobra.MaximumNArgs(1),
		func(cmd *cobra.Command, c *cloud, args []string) error {
			l, err := c.cluster()
			if err != nil {
				return err
			}
			s, err := call(cmd.Context(), l, clusterapi.ShowStatement.WithQuery(url.Values{"month": {month}, "project": args}))
			if err != nil {
				return err
			}
			if !s.Final || s.From.Day() != 1 || !s.From.Equal(s.From.Truncate(24*time.Hour)) {
				c.Note("The statement covers only %s to %s UTC.", s.From.Format(time.DateTime), s.To.Format(time.DateTime))
			}
			var rows []statementRow
			for i := range s.Projects {
				p := &s.Projects[i]
				rows = append(rows, statementRow{clusterapi.StatementLine{Type: "project", ID: p.ID, Name: p.Name, Hours: p.Hours}, p})
				for _, line := range p.Lines {
					rows = append(rows, statementRow{line, p})
				}
			}
			return printList(c.out, statementColumns(&s, c.out.forPeople()), rows)
		})
	cmd.Long = cmd.Short + `.

Each project has a row of the type "project" with its total, and then one for each server. A volume or a floating IP
has its own row while no server has it. Amounts are multiplied by hours, and months are those of UTC. The statement of a
month that has ended never changes. Members see only their own project.`
	cmd.Example = "  kilonova project usage --month 2027-01 -o csv\n  kilonova project usage --filter type=project\n  kilonova project usage shop"
	cmd.Flags().StringVar(&month, "month", "", "the month, such as 2027-01 (default: the present one)")
	return cmd
}

// statementColumns has the pools last, so that every other column has the same place in each month.
func statementColumns(s *clusterapi.Statement, forPeople bool) []column[statementRow] {
	forScripts := func(title string) string {
		if forPeople {
			return ""
		}
		return title
	}
	columns := []column[statementRow]{
		{forScripts("Month"), "month", func(statementRow) any { return s.Month }},
		{forScripts("Project ID"), "project_id", func(r statementRow) any { return r.project.ID }},
		{"Project", "project_name", func(r statementRow) any { return r.project.Name }},
		{"Type", "type", func(r statementRow) any { return r.Type }},
		{forScripts("ID"), "id", func(r statementRow) any { return r.ID }},
		{"Name", "name", func(r statementRow) any { return r.Name }},
		{"vCPU h", "vcpu_hours", func(r statementRow) any { return r.Hours.VCPUs }},
		{"Memory GiB h", "memory_gib_hours", func(r statementRow) any { return r.Hours.MemoryGiB }},
		{"Disk GiB h", "disk_gib_hours", func(r statementRow) any { return r.Hours.DiskGiB }},
		{"Replica GiB h", "replica_gib_hours", func(r statementRow) any { return r.Hours.ReplicaGiB }},
		{"Backup GiB h", "backup_gib_hours", func(r statementRow) any { return r.Hours.BackupGiB }},
		{"Floating IP h", "floating_ip_hours", func(r statementRow) any { return r.Hours.FloatingIPs }},
	}
	for _, pool := range s.Pools {
		columns = append(columns, column[statementRow]{"Pool " + pool, "disk_gib_hours_" + pool, func(r statementRow) any { return r.Hours.Pools[pool] }})
	}
	return columns
}

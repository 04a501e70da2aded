package cli

import (
	"context"
	"net/url"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

type standby = clusterapi.Standby

var standbyResource = clusterResource[standby]{
	noun: "standby", arg: "STANDBY", whole: true, name: func(s standby) string { return s.ProjectName },
	lists: listStandbys, shows: clusterapi.ShowStandby, deletes: clusterapi.DeleteStandby,
	columns: []column[standby]{
		{"Project", "project_name", func(s standby) any { return s.ProjectName }},
		{"Target", "target_name", func(s standby) any { return s.TargetName }},
		{"Status", "status", func(s standby) any { return s.Status }},
		{"Runs", "site", func(s standby) any { return s.Site.State }},
		{"Age", "age_seconds", standbyAge},
		{"Fault", "fault", func(s standby) any { return s.Fault }},
	},
	details: []column[standby]{
		{"Project ID", "project_id", func(s standby) any { return s.ProjectID }},
		{"Maximum age", "max_age_seconds", func(s standby) any { return periodOf(&s.MaxAgeSeconds) }},
		{"Networks", "networks", func(s standby) any { return s.Networks }},
		{"External network", "external_network", func(s standby) any { return s.ExternalNetwork }},
		{"Overwrite", "overwrite", func(s standby) any { return s.Overwrite }},
	},
}

func listStandbys(ctx context.Context, l requester, query url.Values) ([]standby, error) {
	all, err := call(ctx, l, clusterapi.ListStandbys.WithQuery(query))
	return all.Standbys, err
}

var standbyMemberColumns = []column[clusterapi.StandbyMember]{
	{"Kind", "kind", func(m clusterapi.StandbyMember) any { return m.Kind }},
	{"Name", "name", func(m clusterapi.StandbyMember) any { return m.Name }},
	{"ID", "id", func(m clusterapi.StandbyMember) any { return m.ID }},
	{"Host", "host", func(m clusterapi.StandbyMember) any { return m.Host }},
	{"Saved", "data_at", func(m clusterapi.StandbyMember) any { return timeOrZero(m.DataAt) }},
	{"Status", "status", func(m clusterapi.StandbyMember) any { return m.Status }},
	{"Fault", "fault", func(m clusterapi.StandbyMember) any { return m.Fault }},
}

func standbyAge(s standby) any {
	age := (time.Duration(s.AgeSeconds) * time.Second).String()
	switch {
	case s.TooOld:
		return age + " (too old)"
	case s.DataAt == nil || s.Status == "active" || s.Status == "inactive":
		return ""
	}
	return age
}

func newStandbyCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "standby", Short: "Keep another cluster's projects ready to start here"}
	cmd.Long = `A standby keeps the servers and volumes of another cluster's project on this cluster's hosts, under their own IDs,
and updates them from that cluster's backups. They cannot be used until the standby is activated. The commands
are for administrators. A standby has the name of its project.`
	cmd.AddCommand(newStandbyCreateCommand(), standbyResource.listCommand(), newStandbyDeleteCommand(), newStandbyActivateCommand(),
		clusterCommand("show STANDBY", "Show a standby with its servers and volumes", cobra.ExactArgs(1), showStandby),
		newStandbyDrillCommand(), newStandbySwitchCommand(), newStandbyReclaimCommand(), newStandbyWhereCommand())
	return cmd
}

func showStandby(cmd *cobra.Command, l *clusterClient, args []string) error {
	s, err := standbyResource.find(cmd.Context(), l.orStale(cmd), args[0])
	if err != nil {
		return err
	}
	if err := standbyResource.print(l, s); err != nil || !l.out.forPeople() {
		return err
	}
	if len(s.Members) > 0 {
		printLine(l.text, "")
		err = clusterResource[clusterapi.StandbyMember]{columns: standbyMemberColumns}.printList(l, s.Members)
	}
	for _, p := range s.Problems {
		printLine(l.text, "Problem: %s", problemText(p))
	}
	for _, p := range s.Obstacles {
		printLine(l.text, "An activation would fail: %s", problemText(p))
	}
	for _, note := range s.ChangedAddresses {
		printLine(l.text, "An activation would change an address: %s", note)
	}
	return err
}

func problemText(p clusterapi.StandbyProblem) string {
	return cluster.StandbyProblem{ID: p.ID, Kind: cluster.BackupKind(p.Kind), Name: p.Name, Reason: p.Reason}.String()
}

// networkMapping has the flags that name the networks which stand for those of the first site.
type networkMapping struct {
	pairs    []string
	external string
}

func (m *networkMapping) addFlags(cmd *cobra.Command) {
	cmd.Flags().StringArrayVar(&m.pairs, "network", nil, "provider or shared network of the first site and the one here, as `OLD=NEW` (repeatable; default: the one with its name)")
	cmd.Flags().StringVar(&m.external, "external-network", "", "network for gateways and floating IPs (default: the one with the saved name, or the default one)")
}

func (m *networkMapping) networks() (map[string]string, error) {
	all := map[string]string{}
	for _, pair := range m.pairs {
		saved, here, _ := strings.Cut(pair, "=")
		if saved == "" || here == "" {
			return nil, usagef("--network takes two names or IDs, such as lan=lan-site2")
		}
		all[saved] = here
	}
	return all, nil
}

func newStandbyDeleteCommand() *cobra.Command {
	var confirm confirmation
	cmd := clusterCommand("delete STANDBY", "Delete a standby with its copies", cobra.ExactArgs(1), func(cmd *cobra.Command, l *clusterClient, args []string) error {
		if err := confirm.ask(l.out, "Delete the standby %s? Its servers and volumes that were not activated will be deleted.", args[0]); err != nil {
			return err
		}
		return standbyResource.delete(cmd.Context(), l, args[0], nil)
	})
	cmd.Long = `Delete a standby with its copies of servers and volumes. What it has activated stays, and so do the project
and the backups. Nothing goes to the recycle bin.`
	cmd.Example = "  kilonova standby delete shop"
	confirm.add(cmd)
	return cmd
}

func newStandbyDrillCommand() *cobra.Command {
	r := &projectRestoreFlags{req: clusterapi.NewProjectRestore{Drill: true}}
	cmd := clusterCommand("drill STANDBY", "Start a standby's project on isolated networks", cobra.ExactArgs(1), func(cmd *cobra.Command, l *clusterClient, args []string) error {
		s, err := standbyResource.find(cmd.Context(), l, args[0])
		if err != nil {
			return err
		}
		r.target, r.req.As = s.TargetID, s.ProjectName+"-drill"
		return r.run(cmd, l, []string{s.ProjectID})
	})
	cmd.Long = `Start the servers of a standby from their newest backups, in a project named STANDBY-drill that is connected to
nothing outside itself. No disk is copied, and the standby is left alone and continues to follow. End the drill
with "kilonova backup end-drill".`
	cmd.Example = "  kilonova standby drill shop\n  kilonova backup end-drill shop-drill"
	cmd.Flags().StringVar(&r.before, "before", "", "use only backups from before this local time, such as 2026-12-24 or '2026-12-24 18:00'")
	return r.wait.addFlags(cmd)
}

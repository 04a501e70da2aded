package cli

import (
	"context"
	"fmt"
	"net/url"
	"slices"

	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

type projectSite = clusterapi.ProjectSite

var siteResource = clusterResource[projectSite]{
	noun: "project with a second site", arg: "PROJECT", whole: true, name: func(s projectSite) string { return s.ProjectName },
	lists: listSites,
	columns: []column[projectSite]{
		{"Project", "project_name", func(s projectSite) any { return s.ProjectName }},
		{"Runs", "state", func(s projectSite) any { return s.State }},
		{"Kept off", "kept_off", func(s projectSite) any { return len(s.KeptOff) }},
		{"Handover", "handover", handoverText},
	},
}

func listSites(ctx context.Context, l requester, query url.Values) ([]projectSite, error) {
	all, err := call(ctx, l, clusterapi.ListSites.WithQuery(query))
	return all.Sites, err
}

func handoverText(s projectSite) any {
	switch h := s.Handover; {
	case s.Offer != "":
		return "offered, with the code " + s.Offer
	case h == nil:
		return ""
	case h.Fault != "":
		return h.Status + ": " + h.Fault
	case h.Status == "taken" || h.Status == "withdrawn":
		return h.Status
	default:
		return h.Status + ", with the code " + h.Code
	}
}

func newStandbyWhereCommand() *cobra.Command {
	cmd := clusterCommand("where [PROJECT]", "Show at which site each project runs", cobra.MaximumNArgs(1), func(cmd *cobra.Command, l *clusterClient, args []string) error {
		all, err := siteResource.list(cmd.Context(), l.orStale(cmd), nil)
		if err != nil {
			return err
		}
		if len(args) > 0 {
			if all = slices.DeleteFunc(all, func(s projectSite) bool { return s.ProjectID != args[0] && s.ProjectName != args[0] }); len(all) == 0 {
				return fmt.Errorf("this cluster has no standby, handover or takeover of a project %q", args[0])
			}
		}
		return siteResource.printList(l, all)
	})
	cmd.Long = `Show where each project with a standby, a handover or a takeover runs, as far as this cluster knows: here, elsewhere,
split between the sites, handing_over, activating, or handed_over. One that is handed_over waits to be activated or
reclaimed. While the other site's target cannot be read, it may be running there, and the summary says so.`
	cmd.Example = "  kilonova standby where shop"
	return cmd
}

// siteOf returns where the project with an ID runs. Its state is empty if it has no second site.
func (l *clusterClient) siteOf(ctx context.Context, project string) (projectSite, error) {
	all, err := siteResource.list(ctx, l, nil)
	if i := slices.IndexFunc(all, func(s projectSite) bool { return s.ProjectID == project }); i >= 0 {
		return all[i], nil
	}
	return projectSite{}, err
}

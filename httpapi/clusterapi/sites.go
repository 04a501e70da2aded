package clusterapi

import (
	"cmp"
	"slices"

	"github.com/kilonova/kilonova/cluster"
)

// ProjectSite says where a project runs, as far as this cluster knows.
type ProjectSite struct {
	ProjectID   string `json:"project_id"`
	ProjectName string `json:"project_name"`
	State       string `json:"state"`   // "here", "handing_over", "handed_over", "activating", "elsewhere" or "split"
	Summary     string `json:"summary"` // the state as a sentence

	KeptOff []string `json:"kept_off"` // the IDs of this cluster's own servers that it keeps off for the other site
	Forked  bool     `json:"forked"`   // some of those were not handed over, so both sites have written to them

	Handover *HandedOver `json:"handover"` // the last one from this site
	Offer    string      `json:"offer"`    // the code of the other site's handover, while it waits for an activation
}

// ProjectSites is the response to a request for the projects that have a second site.
type ProjectSites struct {
	Sites []ProjectSite `json:"project_sites"`
}

var siteSummaries = map[cluster.SiteState]string{
	cluster.RunsHere:      "It runs at this site.",
	cluster.HandingOver:   "Its servers are being shut down and saved for a handover.",
	cluster.HandedOver:    "It was handed over, and no site is known to run the servers yet.",
	cluster.Activating:    "It is being activated at this site.",
	cluster.RunsElsewhere: "It runs at the other site.",
	cluster.RunsSplit:     "Some of its servers run at this site, and some at the other.",
}

func describeSite(view *cluster.View, project *cluster.Project) ProjectSite {
	site := view.SiteOf(project.ID)
	out := ProjectSite{
		ProjectID: string(project.ID), ProjectName: project.Name, State: string(site.State), Summary: siteSummaries[site.State], KeptOff: []string{},
	}
	for t := range view.BackupTargets() {
		if site.State == cluster.HandedOver && len(site.KeptOff) > 0 && t.ReadOnly && t.Health.Fault != "" {
			out.Summary = "It was handed over. Whether the other site runs it is unknown, because the target " + t.Name + " cannot be read."
		}
	}
	for _, in := range site.KeptOff {
		out.KeptOff, out.Forked = append(out.KeptOff, string(in.ID)), out.Forked || !in.Mode.Takeover.HandedOver
	}
	if h, ok := view.Handover(project.ID); ok {
		out.Handover = describeHandover(view, h)
	}
	if sb, ok := view.Standby(string(project.ID)); ok && sb.Follows() && (sb.Handover.State.InProgress() || sb.Handover.State == cluster.HandoverComplete) {
		out.Offer = sb.Handover.Code
	}
	return out
}

// describeSites returns the projects that have a standby or a handover, or servers that are kept off.
func describeSites(view *cluster.View) []ProjectSite {
	paired := map[cluster.ProjectID]bool{}
	for sb := range view.Standbys() {
		paired[sb.Project] = true
	}
	for h := range view.Handovers() {
		paired[h.Asked.Project] = true
	}
	for in := range view.InstancesOf("", nil) {
		if !in.RunsHere() && in.Wanted != cluster.WantDeleted {
			paired[in.Project] = true
		}
	}
	all := []ProjectSite{}
	for id := range paired {
		if project, ok := view.Project(id); ok {
			all = append(all, describeSite(view, project))
		}
	}
	slices.SortFunc(all, func(a, b ProjectSite) int {
		return cmp.Or(cmp.Compare(a.ProjectName, b.ProjectName), cmp.Compare(a.ProjectID, b.ProjectID))
	})
	return all
}

var ListSites = route("GET /project-sites", forAdmins, classRead, (*call).listSites,
	spec{summary: "List where the projects with a second site run", doc: "#standbys"})

func (c *call) listSites() (ProjectSites, error) {
	return ProjectSites{describeSites(c.view)}, nil
}

// checkSites reports where each project with a second site runs. It is for administrators.
func (r *statusReport) checkSites() {
	for _, s := range describeSites(r.view) {
		if r.project != "" && s.ProjectID != string(r.project) {
			continue
		}
		name, level, remedy := argument(s.ProjectName, s.ProjectID), levelOK, ""
		switch state := cluster.SiteState(s.State); {
		case state == cluster.HandedOver && s.Offer != "":
			level, remedy = levelProblem, "kilonova standby activate "+name+" --handover "+argument(s.Offer, s.Offer)
		case state == cluster.HandedOver:
			level, remedy = levelGap, "kilonova standby where "+name
			if slices.ContainsFunc(slices.Collect(r.view.BackupTargets()), func(t *cluster.BackupTarget) bool { return t.ReadOnly }) {
				level = levelProblem // It would have learned of an activation.
			}
		case state == cluster.HandingOver:
			level, remedy = levelGap, "kilonova standby where "+name
		}
		r.add(checkStandby, level, remedy, "Project %s: %s", s.ProjectName, s.Summary)
	}
}

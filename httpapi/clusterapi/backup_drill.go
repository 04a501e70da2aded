package clusterapi

import (
	"cmp"
	"errors"
	"slices"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/httpapi/restore"
)

// DrillEnd is the response to a request to end a drill, which is repeated until nothing is left.
type DrillEnd struct {
	ProjectID string `json:"project_id"`
	Left      int    `json:"left"` // servers and volumes that are still being deleted; 0: the project is gone
}

// trialOf returns "drill" or "test" for a project that holds a drill or the restore tests, and else "".
func trialOf(view *cluster.View, project cluster.ProjectID) string {
	switch {
	case project == cluster.RestoreTestProject:
		return "test"
	case view.IsTrialProject(project):
		return "drill"
	}
	return ""
}

// withoutTrials drops what drills and restore tests have of some objects with one name, unless that is all.
func withoutTrials[T any](view *cluster.View, found []T, project func(T) cluster.ProjectID) []T {
	if real := slices.DeleteFunc(slices.Clone(found), func(x T) bool { return view.IsTrialProject(project(x)) }); len(real) > 0 {
		return real
	}
	return found
}

var EndDrill = route("POST /projects/{project}/end-drill", forAdmins, classSlow, (*call).endDrill,
	spec{reply: "drill", summary: "End a drill", doc: "#restores"})

func (c *call) endDrill() (DrillEnd, error) {
	name := rest.Param(c.r, "project")
	project, err := c.findProject(name)
	if err != nil {
		return DrillEnd{}, err
	}
	if trialOf(c.view, project) != "drill" {
		return DrillEnd{}, cluster.Errorf(cluster.Conflict, "Project %.64q is not a drill: it does not have the tag %s.", name, cluster.DrillTag)
	}
	by := c.by()
	by.User = cmp.Or(by.User, socketUser)
	left, err := restore.EndDrill(c.view, c.commitStep, project, by)
	if refusal := new(cluster.Error); errors.As(err, &refusal) {
		return DrillEnd{}, cluster.Errorf(refusal.Code, "The drill has not ended, and the request can be repeated: %v", err)
	}
	return DrillEnd{string(project), left}, err
}

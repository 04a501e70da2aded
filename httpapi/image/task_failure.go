package image

import (
	"cmp"
	"slices"
	"strings"

	"github.com/kilonova/kilonova/cluster"
)

// withdrawnFrom is the property that holds the owner of a withdrawn image. It ends with wasHidden if
// the image was hidden already.
const (
	withdrawnFrom = reserved + "withdrawn_from"
	wasHidden     = " hidden"
)

// withdrawTaskImage removes an image from its project and from listings, if the import that is
// failing was started by POST /tasks. Glance deletes such an image unless it is protected. Here the
// record stays, because it holds the task and because clients may retry or delete it by its ID.
func withdrawTaskImage(i *cluster.Image) {
	ofTask := slices.ContainsFunc(i.Tasks, func(t cluster.ImageTask) bool {
		return t.Type == taskImport && t.Status == cluster.ImageTaskProcessing
	})
	if !ofTask || i.Protected {
		return
	}
	i.Properties[withdrawnFrom] = string(i.Owner)
	if i.Hidden {
		i.Properties[withdrawnFrom] += wasHidden
	}
	i.Owner, i.Hidden = "", true
}

// reinstate undoes withdrawTaskImage, except where an administrator has changed the image since.
func reinstate(i *cluster.Image) {
	if former, ok := i.Properties[withdrawnFrom]; ok {
		owner, hidden := strings.CutSuffix(former, wasHidden)
		i.Owner, i.Hidden = cmp.Or(i.Owner, cluster.ProjectID(owner)), i.Hidden && hidden
		delete(i.Properties, withdrawnFrom)
	}
}

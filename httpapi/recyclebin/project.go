package recyclebin

import (
	"strings"

	"github.com/kilonova/kilonova/cluster"
)

// Declines reports whether a project has the property kilonova:recycle_bin=false. Its deleted servers are
// then erased at once.
func Declines(view *cluster.View, id cluster.ProjectID) bool {
	p, ok := view.Project(id)
	return ok && strings.EqualFold(p.Extra["kilonova:recycle_bin"], "false")
}

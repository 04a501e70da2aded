package clusterapi

import (
	"math"
	"strings"
	"sync"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/usertext"
)

// nameFilter selects events by a name. One of Keystone's also matches in another case, unless the
// log has exactly the name that was asked for.
type nameFilter struct {
	asked    string
	nameOf   func(*cluster.LogEvent) (name string, ignoresCase bool)
	hasExact func() bool
}

func userNameOf(e *cluster.LogEvent) (string, bool) { return e.UserName, true }

func objectNameOf(e *cluster.LogEvent) (string, bool) {
	return e.ObjectName, usertext.IgnoresCase(e.ObjectType)
}

func newNameFilter(view *cluster.View, project cluster.ProjectID, asked string, nameOf func(*cluster.LogEvent) (string, bool)) nameFilter {
	return nameFilter{asked, nameOf, sync.OnceValue(func() bool {
		for e := range view.EventsBefore(project, math.MaxUint64) {
			if name, ignoresCase := nameOf(e); ignoresCase && name == asked {
				return true
			}
		}
		return false
	})}
}

func (f nameFilter) matches(e *cluster.LogEvent) bool {
	name, ignoresCase := f.nameOf(e)
	return name == f.asked || ignoresCase && strings.EqualFold(name, f.asked) && !f.hasExact()
}

// nameFor returns the name of the object with an ID in an event of a project, or "" if it is gone or
// the event's reader may not know it.
func nameFor(view *cluster.View, admin bool, project cluster.ProjectID, id string) string {
	name, open := "", admin
	if x, ok := view.Instance(cluster.InstanceID(id)); ok {
		name, open = x.Spec.Name, admin || x.Project == project
	} else if x, ok := view.Volume(cluster.VolumeID(id)); ok {
		name, open = x.Name, admin || x.Project == project
	} else if x, ok := view.Network(cluster.NetworkID(id)); ok {
		name, open = x.Name, admin || x.Project == project || view.IsSharedWith(project, x) || view.IsExternalFor(project, x)
	} else if x, ok := view.SecurityGroup(cluster.SecurityGroupID(id)); ok {
		name, open = x.Name, admin || x.Project == project
	} else if x, ok := view.Image(cluster.ImageID(id)); ok {
		name, open = x.Name, admin || x.Owner == project || x.Visibility == "public"
	} else if x, ok := view.Project(cluster.ProjectID(id)); ok {
		name, open = x.Name, admin || x.ID == project
	} else if x, ok := view.Role(cluster.RoleID(id)); ok {
		name = x.Name
	} else if x, ok := view.Node(cluster.NodeID(id)); ok {
		name = x.Name
	} else if x, ok := view.BackupTarget(id); ok {
		name = x.Name
	}
	if !open {
		return ""
	}
	return name
}

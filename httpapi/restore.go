package httpapi

import (
	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/restore"
)

// RestoreForTest begins to restore the backup of a server for a restore test, as the API would plan it.
// The new server has the given ID and belongs to cluster.RestoreTestProject. Its networks are isolated,
// and have that ID as a tag. commit applies a command and returns a view with its result. The call can
// be repeated until the server exists.
func RestoreForTest(view *cluster.View, commit func(cluster.Op) (*cluster.View, error), b *cluster.Backup, server cluster.InstanceID) error {
	return restore.ForTest(view, commit, b, server)
}

// AdvanceStandby takes the steps of a standby that are due: it begins copies and updates, or activates it. commit is
// as for RestoreForTest. The leader calls it from time to time.
func AdvanceStandby(view *cluster.View, commit func(cluster.Op) (*cluster.View, error), sb *cluster.Standby, now cluster.Time) error {
	return restore.AdvanceStandby(view, commit, sb, now)
}

// StandbyObstacles returns what an activation of a standby would lack. It changes nothing.
func StandbyObstacles(view *cluster.View, sb *cluster.Standby) []cluster.StandbyProblem {
	return restore.Obstacles(view, sb).Problems
}

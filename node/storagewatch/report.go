package storagewatch

import (
	"context"
	"log/slog"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/node/loop"
	"github.com/kilonova/kilonova/node/printable"
)

const maxMessage = 900 // bytes

// changes collects the commands that bring the stored alerts up to date.
type changes struct {
	view     *cluster.View
	commands []*cluster.ReportStorageAlert

	largest func(s *cluster.PoolStatus, percent int) string // see largest.in; only for pools
}

// set raises or ends an alert. Its message describes the present state in either case.
func (c *changes) set(a cluster.StorageAlert, raised bool) {
	a.Message = printable.Text(a.Message, maxMessage)
	if old, had := c.view.StorageAlert(a.Node, a.Kind, a.Subject); had != raised || had && *old != a {
		c.commands = append(c.commands, &cluster.ReportStorageAlert{Alert: a, Ended: !raised})
	}
}

// endRemoved ends the alerts whose subject no longer exists.
func (c *changes) endRemoved(noun string, removed func(*cluster.StorageAlert) bool) {
	for a := range c.view.StorageAlerts() {
		if removed(a) {
			c.set(cluster.StorageAlert{Node: a.Node, Kind: a.Kind, Subject: a.Subject, Message: noun + " " + a.Subject + " is gone"}, false)
		}
	}
}

func (c *changes) propose(ctx context.Context, to loop.Replica, log *slog.Logger) {
	for _, command := range c.commands {
		err := loop.Propose(ctx, to, command)
		if err != nil && !loop.Superseded(err) && ctx.Err() == nil {
			log.Warn("failed to report a storage alert, will retry", "alert", command.Alert.Message, "err", err)
		}
		if err != nil && loop.Unknown(err) {
			return
		}
	}
}

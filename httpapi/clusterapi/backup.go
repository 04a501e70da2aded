package clusterapi

import (
	"fmt"
	"net/http"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// backupType is the media type of a backup.
const backupType = "application/octet-stream"

var DownloadState = httpRoute[None, Bytes]("GET /backup", forSocket, classBytes, (*call).backup,
	spec{noBarrier: true, summary: "Download the cluster state", doc: "#backup-and-recovery"})

// backup streams the state. Only the socket serves it: a backup holds the key of the cluster's authority, and whoever has that is root on
// every node, which an administrator of the cloud is not.
func (c *call) backup() error {
	rest.AuditRead(c.r) // a backup holds the cluster's keys
	err := c.readView()
	if err == nil && c.view.Authority() == nil {
		err = cluster.Errorf(cluster.Unavailable, "This node has not caught up with the cluster yet.")
	}
	if err != nil {
		return err
	}
	c.w.Header().Set("Content-Type", backupType)
	c.w.Header().Set("Content-Disposition", fmt.Sprintf("attachment; filename=%q", "kilonova-"+c.view.Authority().ClusterID+".backup"))
	if _, err := c.view.WriteBackup(c.w, c.Version, cluster.At(time.Now())); err != nil {
		// The status is gone already. Cutting the connection tells the client that this is not the end.
		panic(http.ErrAbortHandler)
	}
	return nil
}

// Restoration is that the cluster was made of another one's backup.
type Restoration struct {
	From      string    `json:"from"` // ID of the former cluster
	At        time.Time `json:"at"`
	Confirmed bool      `json:"confirmed"` // else nothing is placed
}

func restoration(r *cluster.Restoration) *Restoration {
	if r == nil {
		return nil
	}
	return &Restoration{From: r.From, At: r.At.Std(), Confirmed: !r.Held()}
}

var ConfirmRestore = action("POST /confirm-restore", forAdmins, classWrite, (*call).confirmRestore,
	spec{noBarrier: true, summary: "Confirm that the cluster from which this one was restored is off"})

// confirmRestore takes the operator's word that the cluster which this one was restored from runs nothing any more.
func (c *call) confirmRestore() error {
	_, err := rest.Change(c.r, c.Backend, &cluster.ConfirmRestore{By: c.by()})
	return err
}

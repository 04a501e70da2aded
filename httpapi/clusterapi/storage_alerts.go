package clusterapi

import "github.com/kilonova/kilonova/cluster"

// StorageAlert is a present problem of a pool, a disk or a mirror.
type StorageAlert struct {
	Kind     string `json:"kind"`
	Node     string `json:"node"` // its name; empty for a pool that the nodes share
	Subject  string `json:"subject"`
	Critical bool   `json:"critical"`
	Message  string `json:"message"`
}

func storageAlertsOf(view *cluster.View) []StorageAlert {
	all := []StorageAlert{}
	for a := range view.StorageAlerts() {
		shown := StorageAlert{Kind: string(a.Kind), Subject: a.Subject, Critical: a.Critical, Message: a.Message}
		if n, ok := view.Node(a.Node); ok {
			shown.Node = n.Name
		}
		all = append(all, shown)
	}
	return all
}

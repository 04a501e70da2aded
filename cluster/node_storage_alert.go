package cluster

import (
	"iter"

	"github.com/tidwall/btree"
)

// StorageAlertKind says what is wrong.
type StorageAlertKind string

// The kinds of storage alerts.
const (
	AlertSpace       StorageAlertKind = "space"       // a pool is nearly full
	AlertUnavailable StorageAlertKind = "unavailable" // a pool is not mounted or does not answer
	AlertDisk        StorageAlertKind = "disk"        // a disk is failing
	AlertMirror      StorageAlertKind = "mirror"      // a RAID array is degraded

	// AlertUnproved means that a node keeps a released copy of a disk because the copy that should stay has
	// failed its check.
	AlertUnproved StorageAlertKind = "unproved"
)

// alertActions are the events of a warning, of a critical alert and of the end of either.
var alertActions = map[StorageAlertKind][3]string{
	AlertSpace:       {"storage_pool.space_low", "storage_pool.space_critical", "storage_pool.space_recovered"},
	AlertUnavailable: {"storage_pool.unavailable", "storage_pool.unavailable", "storage_pool.recovered"},
	AlertDisk:        {"node.disk_failing", "node.disk_failing", "node.disk_recovered"},
	AlertMirror:      {"node.mirror_degraded", "node.mirror_degraded", "node.mirror_recovered"},
	AlertUnproved:    {"node.copy_held", "node.copy_held", "node.copy_released"},
}

// StorageAlert is a present problem of a pool or a disk. Its first three fields identify it.
type StorageAlert struct {
	Node     NodeID           `json:"node,omitempty"` // empty for a pool that the nodes share
	Kind     StorageAlertKind `json:"kind"`
	Subject  string           `json:"subject"` // a pool's name, a disk's serial number, an array's UUID, or the ID of a server, volume or snapshot
	Critical bool             `json:"critical,omitempty"`
	Message  string           `json:"message"`
}

func (a *StorageAlert) key() string { return key(string(a.Node), string(a.Kind), a.Subject) }

// ReportStorageAlert raises, updates or ends an alert. It makes an event if the alert is new, has
// become critical or has ended.
type ReportStorageAlert struct {
	Alert StorageAlert `json:"alert"`
	Ended bool         `json:"ended,omitempty"`
}

// Kind implements Op.
func (*ReportStorageAlert) Kind() Kind { return 710 }

type storageAlertTables struct {
	storageAlerts btree.Map[string, *StorageAlert]
}

func (storageAlertTables) commands() []commandDef {
	return []commandDef{
		op("ReportStorageAlert", nodeState.reportStorageAlert).
			guards(commandSet16, keepsCopies, noServer),
	}
}

func (storageAlertTables) tables() []tableDef {
	return []tableDef{
		stored(235, func(t *tables) *btree.Map[string, *StorageAlert] { return &t.storageAlerts }, nodeState.putStorageAlert),
	}
}

func (s nodeState) putStorageAlert(a *StorageAlert) { s.t.storageAlerts.Set(a.key(), a) }

func (s nodeState) dropStorageAlerts(node NodeID) {
	for _, a := range chosen(&s.t.storageAlerts, func(a *StorageAlert) bool { return a.Node == node }) {
		s.t.storageAlerts.Delete(a.key())
	}
}

// StorageAlerts yields the present alerts, by node ID.
func (v *View) StorageAlerts() iter.Seq[*StorageAlert] { return values(&tablesOf(v).storageAlerts) }

// StorageAlert finds a present alert.
func (v *View) StorageAlert(node NodeID, kind StorageAlertKind, subject string) (*StorageAlert, bool) {
	return tablesOf(v).storageAlerts.Get(key(string(node), string(kind), subject))
}

func (s nodeState) reportStorageAlert(o *ReportStorageAlert) ([]string, *Error) {
	a := o.Alert
	kinds := []StorageAlertKind{AlertSpace, AlertUnavailable, AlertDisk, AlertMirror}
	if s.t.allKnow(commandSet17) {
		kinds = append(kinds, AlertUnproved)
	}
	if err := firstOf(
		oneOf("The alert's kind", a.Kind, kinds...),
		checkText("The subject", a.Subject), checkLines("The message", a.Message, maxPoolProblem),
	); err != nil {
		return nil, err
	}
	if a.Node != "" && !s.hasNode(a.Node) {
		return nil, missing("Node", clip(string(a.Node), maxID))
	}
	old, had := s.t.storageAlerts.Delete(a.key())
	if !o.Ended {
		s.putStorageAlert(&a)
	}
	switch actions := alertActions[a.Kind]; {
	case o.Ended && had:
		s.announceAlert(actions[2], &a, false)
	case o.Ended:
	case a.Critical && (!had || !old.Critical):
		s.announceAlert(actions[1], &a, true)
	case !had:
		s.announceAlert(actions[0], &a, true)
	}
	return nil, nil
}

func (s nodeState) announceAlert(action string, a *StorageAlert, failed bool) {
	if a.Kind == AlertDisk || a.Kind == AlertMirror || a.Kind == AlertUnproved {
		s.event().announceNode(action, a.Node, failed, a.Message)
		return
	}
	e := &LogEvent{Action: action, Failed: failed, Message: a.Message, ObjectType: "storage_pool", Object: a.Subject, ObjectName: a.Subject}
	if e.Node = s.nodeName(a.Node); e.Node != "" {
		e.Message = e.Node + ": " + e.Message
	}
	s.event().announce(e)
}

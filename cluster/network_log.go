package cluster

import (
	"iter"
	"slices"

	"github.com/tidwall/btree"
)

// maxNetworkLogs limits the logs of the whole cluster, because each port is compared with all.
const maxNetworkLogs = 1000

// NetworkLogID identifies a network log.
type NetworkLogID string

// NetworkLog has hosts log the packets that the security groups of some ports drop. Without Group
// and Port, those are all ports of the project. It is deleted with its group or port, and needs
// command set 15.
type NetworkLog struct {
	ID          NetworkLogID    `json:"id"`
	Revision    uint64          `json:"revision"`
	Project     ProjectID       `json:"project"`
	Name        string          `json:"name,omitempty"`
	Description string          `json:"description,omitempty"`
	Disabled    bool            `json:"disabled,omitempty"`
	Group       SecurityGroupID `json:"group,omitempty"` // only the ports that have this group
	Port        PortID          `json:"port,omitempty"`  // only this port
	Tags        []string        `json:"tags,omitempty"`
	Created     Time            `json:"created"`
	Updated     Time            `json:"updated"`
}

// PutNetworkLog creates or replaces a network log.
type PutNetworkLog struct {
	Log NetworkLog `json:"log"`
}

// DeleteNetworkLog deletes a network log.
type DeleteNetworkLog struct {
	ID       NetworkLogID `json:"id"`
	Revision uint64       `json:"revision,omitempty"` // Stale unless it is the log's; 0: any
}

// Kind implements Op.
func (*PutNetworkLog) Kind() Kind    { return 584 }
func (*DeleteNetworkLog) Kind() Kind { return 585 }

// networkLogTables holds network logs.
type networkLogTables struct {
	networkLogs btree.Map[NetworkLogID, *NetworkLog]
}

func (networkLogTables) commands() []commandDef {
	return []commandDef{
		op("PutNetworkLog", networkState.saveNetworkLog).
			guards(commandSet15, keepsCopies, noServer),
		op("DeleteNetworkLog", networkState.deleteNetworkLog).
			guards(commandSet15, keepsCopies, noServer),
	}
}

func (networkLogTables) tables() []tableDef {
	return []tableDef{
		stored(126, func(t *tables) *btree.Map[NetworkLogID, *NetworkLog] { return &t.networkLogs }, networkState.putNetworkLog),
	}
}

func (s networkState) putNetworkLog(l *NetworkLog) { s.t.networkLogs.Set(l.ID, l) }

// NetworkLog finds a network log by ID.
func (v *View) NetworkLog(id NetworkLogID) (*NetworkLog, bool) {
	return tablesOf(v).networkLogs.Get(id)
}

// NetworkLogs yields every network log, by ID.
func (v *View) NetworkLogs() iter.Seq[*NetworkLog] { return values(&tablesOf(v).networkLogs) }

// LogsDrops reports whether an enabled log covers a port.
func (v *View) LogsDrops(p *Port) bool {
	for l := range v.NetworkLogs() {
		if !l.Disabled && l.covers(p) {
			return true
		}
	}
	return false
}

func (l *NetworkLog) covers(p *Port) bool {
	if l.Group == "" && l.Port == "" {
		return l.Project == p.Project
	}
	return (l.Port == "" || l.Port == p.ID) && (l.Group == "" || slices.Contains(p.SecurityGroups(), l.Group))
}

func (s networkState) saveNetworkLog(o *PutNetworkLog) ([]string, *Error) {
	l := o.Log
	old, exists := lookup(&s.t.networkLogs, l.ID)
	if err := firstOf(
		checkID("Log", l.ID),
		checkText("The log's name", l.Name),
		checkLines("The log's description", l.Description, maxText),
		checkNetworkTags("The log's tags", l.Tags, true),
		revised("Log", string(l.ID), l.Revision, old.Revision, exists),
		s.identity().checkProjectIs(l.Project),
	); err != nil {
		return nil, err
	}
	switch {
	case exists && (l.Project != old.Project || l.Group != old.Group || l.Port != old.Port):
		return nil, Errorf(Invalid, "The project, the security group and the port of a log cannot be changed.")
	case !exists && s.t.networkLogs.Len() >= maxNetworkLogs:
		return nil, Errorf(OverQuota, "The cluster has %d logs, which is the limit.", maxNetworkLogs)
	case !exists:
		if err := s.t.checkLogTarget(&l); err != nil {
			return nil, err
		}
	}
	l.Revision, l.Created, l.Updated = s.t.meta.Index, firstTime(old.Created, s.t.meta.Time), s.t.meta.Time
	s.putNetworkLog(&l)
	s.networkLogChanged(&l)
	return []string{string(l.ID)}, nil
}

func (t *tables) checkLogTarget(l *NetworkLog) *Error {
	if _, ok := t.ownerOf(ResourceSecurityGroup, string(l.Group)); l.Group != "" && !ok {
		return missingSecurityGroup(l.Group)
	}
	p, ok := t.ports.Get(l.Port)
	switch {
	case l.Port == "":
		return nil
	case !ok:
		return missing("Port", clip(string(l.Port), maxID)).WithReason("TargetResourceNotFound")
	case !l.covers(p):
		return Errorf(Invalid, "Port %s does not have security group %s.", l.Port, l.Group).WithReason("InvalidResourceConstraint")
	}
	return t.checkSwitched(p, "be logged")
}

// networkLogChanged records the networks of the ports that a log covers.
func (s networkState) networkLogChanged(l *NetworkLog) {
	ports := s.t.portsIn.from(&Port{Project: l.Project})
	if p, ok := s.t.ports.Get(l.Port); ok {
		ports = slices.Values([]*Port{p})
	} else if l.Group != "" {
		ports = s.t.portsWithGroup(l.Group)
	}
	noted := map[NetworkID]bool{}
	for p := range ports {
		if !noted[p.Network] {
			noted[p.Network] = true
			s.networkChanged(p.Network)
		}
	}
}

func (s networkState) deleteNetworkLog(o *DeleteNetworkLog) ([]string, *Error) {
	l, ok := lookup(&s.t.networkLogs, o.ID)
	if err := checkDeletable("Log", string(o.ID), o.Revision, l.Revision, ok); err != nil {
		return nil, err
	}
	s.dropNetworkLogs(func(other *NetworkLog) bool { return other == l })
	return []string{string(o.ID)}, nil
}

func (s networkState) dropNetworkLogs(which func(*NetworkLog) bool) {
	for _, l := range chosen(&s.t.networkLogs, which) {
		s.t.networkLogs.Delete(l.ID)
		s.networkLogChanged(l)
	}
}

// networkLogs checks that the projects and the ports of logs exist.
func (c *verifier) networkLogs() {
	for l := range c.v.NetworkLogs() {
		c.projectExists("log "+string(l.ID), l.Project)
		if _, ok := c.v.Port(l.Port); l.Port != "" && !ok {
			c.fail("log %s is for port %s, which does not exist", l.ID, l.Port)
		}
	}
}

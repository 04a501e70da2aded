package cluster

import (
	"iter"
	"time"

	"github.com/tidwall/btree"
)

// BMC is the baseboard management controller of a node's host, which reads and switches its power.
type BMC struct {
	Node     NodeID `json:"node"`
	Revision uint64 `json:"revision"` // the index of its PutBMC

	Address     string `json:"address"` // ipmi://HOST or https://HOST
	User        string `json:"user"`
	Password    string `json:"password"`              // never shown or logged
	CA          string `json:"ca,omitempty"`          // PEM
	Fingerprint string `json:"fingerprint,omitempty"` // SHA-256 of the only accepted certificate

	// These tie the BMC to its host. It is not used while either differs from what is reported.
	SystemUUID string `json:"system_uuid"`         // as the BMC reported it
	HostUUID   string `json:"host_uuid,omitempty"` // HostFacts.UUID at that time

	PowerOff string        `json:"power_off"` // BMCPowerOffNeeded, BMCPowerOffAlways or BMCPowerOffNever
	Delay    time.Duration `json:"delay"`     // the silence before a power-off

	Reading   BMCReading `json:"reading"`
	Checked   Time       `json:"checked,omitempty"`    // when Reading was stored
	PoweredOn Time       `json:"powered_on,omitempty"` // by an administrator; cleared when the node returns
	Fence     BMCFence   `json:"fence,omitzero"`
}

// When the leader powers off a host that was declared dead.
const (
	BMCPowerOffNeeded = "needed" // only if View.NeedsPowerOff
	BMCPowerOffAlways = "always"
	BMCPowerOffNever  = "never"
)

// BMCReading is the result of asking a BMC.
type BMCReading struct {
	Status  string `json:"status"`
	Problem string `json:"problem,omitempty"` // set unless the status is BMCOn or BMCOff
}

// The statuses of a BMCReading.
const (
	BMCOn          = "on" // also while the power is changing
	BMCOff         = "off"
	BMCUnreachable = "unreachable"
	BMCDenied      = "denied"
	BMCWrongHost   = "wrong_host"
	BMCError       = "error"
)

// PutBMC sets or replaces a node's BMC. It is refused while a fence is open.
type PutBMC struct {
	BMC BMC `json:"bmc"`
}

// DeleteBMC forgets a node's BMC. It is refused while a fence is open.
type DeleteBMC struct {
	Node NodeID `json:"node"`
}

// ReportBMC stores a reading, which confirms nothing. It is refused with Stale if the BMC was replaced.
type ReportBMC struct {
	Node      NodeID     `json:"node"`
	Revision  uint64     `json:"revision"`
	Reading   BMCReading `json:"reading"`
	PoweredOn bool       `json:"powered_on,omitempty"`
}

// Kind implements Op.
func (*PutBMC) Kind() Kind    { return 660 }
func (*DeleteBMC) Kind() Kind { return 661 }
func (*ReportBMC) Kind() Kind { return 662 }

type bmcTables struct {
	bmcs btree.Map[NodeID, *BMC]
}

func (bmcTables) commands() []commandDef {
	return []commandDef{
		op("PutBMC", nodeState.saveBMC).
			guards(commandSet16, keepsCopies, noServer),
		op("DeleteBMC", nodeState.deleteBMC).
			guards(commandSet16, keepsCopies, noServer),
		op("ReportBMC", nodeState.reportBMC).
			guards(commandSet16, keepsCopies, noServer),
		op("BeginBMCFence", nodeState.beginBMCFence).
			guards(commandSet16, keepsCopies, noServer),
		op("EndBMCFence", nodeState.endBMCFence).
			guards(commandSet16, keepsCopies, noServer),
	}
}

func (bmcTables) tables() []tableDef {
	return []tableDef{
		stored(222, func(t *tables) *btree.Map[NodeID, *BMC] { return &t.bmcs }, nodeState.putBMC),
	}
}

func (s nodeState) putBMC(b *BMC) { s.t.bmcs.Set(b.Node, b) }

// endBoot notes that a host which was powered on has come up.
func (s nodeState) endBoot(node NodeID) {
	if b, err := s.bmcCopy(node); err == nil {
		b.PoweredOn = 0
		s.putBMC(b)
	}
}

// BMC finds a node's BMC.
func (v *View) BMC(node NodeID) (*BMC, bool) { return tablesOf(v).bmcs.Get(node) }

// BMCs yields all BMCs, by node ID.
func (v *View) BMCs() iter.Seq[*BMC] { return values(&tablesOf(v).bmcs) }

// bmcCopy returns a copy of a node's BMC that may be changed.
func (s nodeState) bmcCopy(node NodeID) (*BMC, *Error) {
	if err := s.t.checkUpgraded(commandSet16, "BMCs"); err != nil {
		return nil, err
	}
	b, ok := s.t.bmcs.Get(node)
	if !ok {
		return nil, Errorf(NotFound, "The node %s has no BMC.", clip(s.nodeName(node), maxID))
	}
	return new(*b), nil
}

func (s nodeState) checkNoBMCFence(node NodeID) *Error {
	if b, ok := s.t.bmcs.Get(node); ok && b.Fence.Open() {
		return Errorf(Conflict, "The node %s is being fenced. Try again in a minute.", s.nodeName(node))
	}
	return nil
}

func (s nodeState) saveBMC(o *PutBMC) ([]string, *Error) {
	b := o.BMC
	if err := firstOf(
		s.checkNoBMCFence(b.Node),
		checkName("The BMC's address", b.Address), checkName("The BMC's user", b.User),
		checkText("The BMC's password", b.Password), checkLines("The CA certificate", b.CA, maxCABundle),
		checkText("The fingerprint", b.Fingerprint),
		checkName("The system UUID", b.SystemUUID), checkText("The host's UUID", b.HostUUID),
		oneOf("The power-off policy", b.PowerOff, BMCPowerOffNeeded, BMCPowerOffAlways, BMCPowerOffNever),
		checkAmount("The delay in seconds", int64(b.Delay/time.Second), 1, int64(24*time.Hour/time.Second)),
		oneOf("The BMC's status", b.Reading.Status, BMCOn, BMCOff),
	); err != nil {
		return nil, err
	}
	if !s.hasNode(b.Node) {
		return nil, missing("Node", clip(string(b.Node), maxID))
	}
	for other := range values(&s.t.bmcs) {
		if other.Node != b.Node && (other.Address == b.Address || other.SystemUUID == b.SystemUUID) {
			return nil, Errorf(Conflict, "The BMC of node %s has the same address or system UUID.", s.nodeName(other.Node))
		}
	}
	old, _ := lookup(&s.t.bmcs, b.Node)
	b.Revision, b.Checked, b.PoweredOn = s.t.meta.Index, s.t.meta.Time, old.PoweredOn
	b.Reading.Problem, b.Fence = "", BMCFence{}
	s.putBMC(&b)
	return []string{string(b.Node)}, nil
}

func (s nodeState) deleteBMC(o *DeleteBMC) ([]string, *Error) {
	_, err := s.bmcCopy(o.Node)
	if err := firstOf(err, s.checkNoBMCFence(o.Node)); err != nil {
		return nil, err
	}
	s.t.bmcs.Delete(o.Node)
	return []string{string(o.Node)}, nil
}

func (s nodeState) reportBMC(o *ReportBMC) ([]string, *Error) {
	b, err := s.bmcCopy(o.Node)
	err = firstOf(err, oneOf("The BMC's status", o.Reading.Status, BMCOn, BMCOff, BMCUnreachable, BMCDenied, BMCWrongHost, BMCError))
	switch {
	case err != nil:
		return nil, err
	case b.Revision != o.Revision:
		return nil, Errorf(Stale, "The BMC was changed in the meantime.")
	case o.Reading.Problem != "" && o.Reading.Status != b.Reading.Status:
		s.event().announceNode("node.bmc_failed", b.Node, true, o.Reading.Problem)
	case o.Reading.Problem == "" && b.Reading.Problem != "":
		s.event().announceNode("node.bmc_recovered", b.Node, false, "")
	}
	b.Reading, b.Checked = BMCReading{o.Reading.Status, eventText(o.Reading.Problem, maxText)}, s.t.meta.Time
	if o.PoweredOn {
		b.PoweredOn = s.t.meta.Time
	}
	s.putBMC(b)
	return []string{string(b.Node)}, nil
}

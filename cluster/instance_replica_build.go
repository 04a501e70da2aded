package cluster

import "cmp"

// The defaults and limits of ReplicaBuildSettings.
const (
	defaultReplicaBuilds = 2
	MaxReplicaBuilds     = 100

	MaxReplicaBuildMiBps = 1 << 20
)

// ReplicaBuildSettings limit the builds in which one node takes part, as source or target. A zero
// stands for the default.
type ReplicaBuildSettings struct {
	PerNode int64 `json:"per_node,omitempty"`
	MiBps   int64 `json:"mibps,omitempty"` // of all of them together; there is no limit unless it is positive
}

// Slots returns how many builds a node runs at once.
func (s ReplicaBuildSettings) Slots() int64 { return cmp.Or(s.PerNode, defaultReplicaBuilds) }

// BytesPerSecond returns the speed limit of a node, or 0 if there is none.
func (s ReplicaBuildSettings) BytesPerSecond() int64 { return max(0, s.MiBps) << 20 }

// ReplicaBuild describes the work on a replica that is building.
type ReplicaBuild struct {
	Full    bool `json:"full,omitempty"`    // all data is copied or compared, so it waits in the BuildQueue
	Started bool `json:"started,omitempty"` // its files have data, and must not be created again

	Progress BuildProgress `json:"progress,omitzero"`
}

// BuildProgress is how far a build was at its last report. The bytes are estimates.
type BuildProgress struct {
	Total          int64 `json:"total,omitempty"`
	Left           int64 `json:"left,omitempty"`
	BytesPerSecond int64 `json:"bytes_per_second,omitempty"` // 0: it waits, or the speed is not known yet
}

// ReportReplicaBuild is the report of an instance's node that it has started to fill every disk of
// the replica, and how far it is. It is refused with Stale unless that replica is building.
type ReportReplicaBuild struct {
	Node     NodeID        `json:"node"`
	ID       InstanceID    `json:"id"`
	Replica  uint64        `json:"replica"` // Replica.Epoch
	Progress BuildProgress `json:"progress,omitzero"`

	// Failure, if set, only becomes an event. It is in the logs of 0.7.0 and earlier releases.
	Failure string `json:"failure,omitempty"`
}

// Kind implements Op.
func (*ReportReplicaBuild) Kind() Kind { return 760 }

func (s instanceState) reportReplicaBuild(o *ReportReplicaBuild) ([]string, *Error) {
	old, ok := s.t.instances.Get(o.ID)
	if !ok {
		return nil, missingInstance(o.ID)
	}
	if r := old.Replica; old.Node != o.Node || r == nil || r.Epoch != o.Replica || r.State != ReplicaBuilding {
		return nil, Errorf(Stale, "Replica %d of instance %s is not being built", o.Replica, o.ID)
	}
	if p := o.Progress; p.Left < 0 || p.Left > p.Total || p.BytesPerSecond < 0 {
		return nil, Errorf(Invalid, "The progress of the replica of instance %s is out of range", o.ID)
	}
	if o.Failure != "" {
		s.announceFailedBuild(old, o.Failure)
		return []string{string(o.ID)}, nil
	}
	in, r := old.Clone(), *old.Replica
	if in.Lapse.Since != 0 && o.Progress.Left < r.Build.Progress.Left {
		in.Lapse.Progress = s.t.meta.Time
	}
	r.Build.Started, r.Build.Progress = true, o.Progress
	in.Replica, in.Revision = &r, s.t.meta.Index
	s.putInstance(in) // Progress is no update of the server that its users would see.
	return []string{string(o.ID)}, nil
}

// DisksAtRest reports whether the instance is stopped, and nothing is about to start it or to change
// its disks.
func (i *Instance) DisksAtRest() bool {
	i = i.withoutWait()
	return i.rests() && i.Status.VM == VMStopped && i.Mode.Await == "" && i.RecoversFrom() == 0
}

// uncopied says why no replica of the instance can be started now, whatever its volumes are, or
// returns "".
func (t *tables) uncopied(in *Instance) string {
	if in.IsStandby() {
		return "its server belongs to a standby"
	}
	if in.RunsFromBackup() {
		return "its server runs from a backup until its restore is complete"
	}
	if why := t.lacks(in, FeatureReplicas); why != "" {
		return why
	}
	switch why := in.withoutWait().uncopied(); {
	case why != notRunningNote || !t.allKnow(commandSet16):
		return why
	case in.DisksAtRest():
		return ""
	}
	return "its server is not running, and has to be started or stopped first"
}

const notRunningNote = "its server is not running, and only the disks of a running server are replicated"

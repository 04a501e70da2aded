package cluster

import "strings"

// This file reads the facts that earlier releases stored only as sentences, so that no other code
// has to match one. Loading a snapshot converts nothing, because a backup must keep its hash, and a
// log must replay as it was applied. Records are converted in a settle step, once its gate is open.

// hasFormerLossMark reads the mark of command set 17, which is the ending of the fault.
func (v *Volume) hasFormerLossMark() bool {
	return v.File.LostAt == 0 && strings.HasSuffix(v.Fault, lostVolumeHint)
}

// hasFormerRemovalMark reads how earlier command sets marked a volume whose file went with its node.
func (v *Volume) hasFormerRemovalMark() bool {
	return v.File.LostAt == 0 && v.hasNoData() &&
		(strings.HasSuffix(v.Fault, "was removed from the cluster.") || v.Fault == "Its host is confirmed dead.")
}

// convertLossMarks gives the volumes that command set 17 has marked as lost their stored field. That set
// also let replicas be made of such a file.
func (s coreState) convertLossMarks() {
	if s.t.formerLossMarks.Len() == 0 || !s.t.allKnow(commandSet18) {
		return
	}
	for _, old := range collect(resolved(&s.t.formerLossMarks, &s.t.volumes, "")) {
		v := old.Clone()
		s.volume().markLost(v, old.Times.Updated, "")
		v.Fault = old.Fault
		s.volume().saveVolume(v)
		s.instance().outdateReplicasOf(v, ReplicaCurrent)
	}
}

// IsAdopted reports whether another cluster has taken the target over. Set 17 has that only in the fault.
func (h *BackupTargetHealth) IsAdopted() bool {
	return h.Adopted && h.Fault != "" || strings.Contains(h.Fault, "the repository belongs to another cluster")
}

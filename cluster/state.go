package cluster

// state is what a State holds. Commands are applied by the methods of the domains, which wrap it.
type state struct {
	t tables

	// pools remembers where to look for free addresses. It is worked out from the tables and never decides
	// what is found, only how fast.
	pools map[SubnetID]*subnetPools

	// touched are the instances whose replicas the present command may have made stale by what it did to volumes; see ageTouched.
	touched []InstanceID

	// copied are the volumes with a copy that the present command had to do with; see settleCopies.
	copied []VolumeID

	// droppedTargets are ports that the present command replaced or deleted; see settleDroppedPorts.
	droppedTargets []PortID

	// unsettledBackups are backups whose sources the present command changed; see settleBackups.
	unsettledBackups []BackupID

	// unsettledServers are instances whose snapshots the present command may affect; see settleServerSnapshots.
	unsettledServers []InstanceID

	// unsettledRestores are those whose premises were written since settleRestores last looked at them.
	unsettledRestores map[string]bool

	// unsettledClaims are the nodes and instances whose claims may be unnecessary now; see releaseHardware.
	unsettledClaims []string

	// unmetered are the subjects whose usage the present command may have changed; see settleMeters.
	unmetered []meteredID

	// former are the records that the present command has replaced; see setAsideReleased.
	former formerRecords

	// announced are the events that the present command has caused so far; see announce.
	announced []*LogEvent

	shared sharedValues
}

func newState() *state {
	s := &state{pools: make(map[SubnetID]*subnetPools), unsettledRestores: map[string]bool{}}
	for _, create := range schema.create {
		create(&s.t)
	}
	return s
}

// View implements State.View.
func (s *state) View() *View {
	published := s.t
	for _, freeze := range schema.freeze {
		freeze(&s.t)
	}
	return &View{tables: &published}
}

package cluster

// This file tells the guards of commands which instances an op acts on; see serverOp.

func (o *AttachPort) servers(*tables) []InstanceID         { return []InstanceID{o.ID} }
func (o *BeginCapture) servers(*tables) []InstanceID       { return []InstanceID{o.ID} }
func (o *BeginLiveResize) servers(*tables) []InstanceID    { return []InstanceID{o.ID} }
func (o *BeginMove) servers(*tables) []InstanceID          { return []InstanceID{o.ID} }
func (o *ChangeDeviceModels) servers(*tables) []InstanceID { return []InstanceID{o.ID} }
func (o *ChangeMedium) servers(*tables) []InstanceID       { return []InstanceID{o.ID} }
func (o *DeleteInstance) servers(*tables) []InstanceID     { return []InstanceID{o.ID} }
func (o *DetachPort) servers(*tables) []InstanceID         { return []InstanceID{o.ID} }
func (o *EndMove) servers(*tables) []InstanceID            { return []InstanceID{o.ID} }
func (o *RebuildInstance) servers(*tables) []InstanceID    { return []InstanceID{o.ID} }
func (o *RescueInstance) servers(*tables) []InstanceID     { return []InstanceID{o.ID} }
func (o *ResetInstance) servers(*tables) []InstanceID      { return []InstanceID{o.ID} }
func (o *RestoreInstance) servers(*tables) []InstanceID    { return []InstanceID{o.ID} }
func (o *RetireReplica) servers(*tables) []InstanceID      { return []InstanceID{o.ID} }
func (o *SetPower) servers(*tables) []InstanceID           { return []InstanceID{o.ID} }
func (o *SignalMove) servers(*tables) []InstanceID         { return []InstanceID{o.ID} }
func (o *UnshelveInstance) servers(*tables) []InstanceID   { return []InstanceID{o.ID} }
func (o *UpdateInstance) servers(*tables) []InstanceID     { return []InstanceID{o.ID} }

func (o *Rebalance) servers(*tables) []InstanceID {
	if o.Move.Kind != MoveServer && o.Move.Kind != MoveReplica {
		return nil
	}
	return []InstanceID{InstanceID(o.Move.ID)}
}

func (o *SetPower) endsMirror(t *tables) bool {
	in, ok := t.instances.Get(o.ID)
	return ok && (o.Action == actionSuspend || in.Replica != nil && t.parted(in))
}

func (o *BeginLiveResize) growsDisk(t *tables) bool {
	in, ok := t.instances.Get(o.ID)
	return ok && !in.Spec.Boot.Volume && o.Flavor.DiskGiB > in.Spec.Flavor.DiskGiB
}

func (o *BeginMove) needsSource(*tables) bool { return o.What != OpEvacuate }

// As in Nova, a lock stops neither an image of a server, nor a change of its name or its tags.
func (o *BeginCapture) shelves(*tables) bool        { return o.What == OpShelve }
func (o *UpdateInstance) setsMetadata(*tables) bool { return o.Metadata != nil }

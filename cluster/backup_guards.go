package cluster

// This file tells the guards of commands which instance a backup or a snapshot is of; see serverOp.

func (o *DeleteServerSnapshot) servers(t *tables) []InstanceID {
	n, _ := lookup(&t.serverSnapshots, o.ID)
	return []InstanceID{n.Server}
}

func (o *RollBackServer) servers(t *tables) []InstanceID {
	n, _ := lookup(&t.serverSnapshots, o.Snapshot)
	return []InstanceID{n.Server}
}

func (o *ReplaceServer) servers(t *tables) []InstanceID {
	b, _ := lookup(&t.backups, o.Restore.Backup)
	return []InstanceID{InstanceID(b.Source.ID)}
}

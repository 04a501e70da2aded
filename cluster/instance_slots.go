package cluster

import (
	"maps"
	"strings"
)

// RecordSlots stores where the devices of an instance's domain are; see InstancePlatform.Slots. It
// is ignored unless the instance is on the node, in that epoch.
type RecordSlots struct {
	ID    InstanceID `json:"id"`
	Node  NodeID     `json:"node"`
	Epoch uint64     `json:"epoch"`
	Slots string     `json:"slots"`
}

// Kind implements Op.
func (*RecordSlots) Kind() Kind { return 730 }

// maxSlotRecord has room for a guest whose buses are all full.
const maxSlotRecord = 32 << 10

func (s instanceState) recordSlots(o *RecordSlots) ([]string, *Error) {
	if err := checkLines("The list of slots", o.Slots, maxSlotRecord); err != nil {
		return nil, err
	}
	old, ok := s.t.instances.Get(o.ID)
	if !ok || old.Node != o.Node || old.Epoch != o.Epoch || old.Platform.Slots == o.Slots {
		return nil, nil
	}
	in := old.Clone()
	in.Platform.Slots, in.Revision = o.Slots, s.t.meta.Index
	s.putInstance(in)
	return []string{string(in.ID)}, nil
}

// restoredSlots returns the slots of a saved server for a new one, whose ports and volumes take the
// places of the saved ones.
func (t *tables) restoredSlots(saved *BackupContents, in *Instance, volumes []RestoredVolume) string {
	slots := saved.Server.Platform.Slots
	if !t.allKnow(commandSet16) || len(slots) > maxSlotRecord {
		return ""
	}
	var names []string
	for i, id := range in.Ports[:min(len(in.Ports), len(saved.Server.Ports))] {
		port, _ := lookup(&t.ports, id)
		names = append(names, "/"+saved.Server.Ports[i].MAC+"=", "/"+port.MAC+"=")
	}
	for _, v := range volumes {
		names = append(names, "/"+v.Disk+"=", "/"+string(v.Volume)+"=")
	}
	return strings.NewReplacer(names...).Replace(slots)
}

// restoredProperties returns the image properties that a restore gives a server or its volume. A
// clone is another machine than the saved one, so it does not get that one's SMBIOS identity.
func (t *tables) restoredProperties(b *Backup, id InstanceID, saved map[string]string) map[string]string {
	all := maps.Clone(saved)
	if b.Kind == backupOfSnapshot && id != b.Saved.Server.ID && t.allKnow(commandSet16) {
		delete(all, "hw_smbios_uuid")
		delete(all, "hw_smbios_serial")
	}
	return all
}

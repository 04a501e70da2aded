package cluster

import (
	"iter"
	"maps"
	"slices"
	"strconv"

	"github.com/tidwall/btree"
)

// Qos is a named set of I/O limits for volumes, which Cinder calls QoS specs. A volume type selects
// one with VolumeType.Qos. A volume gets the limits of its type when it is attached or its instance
// starts, so a change does not affect volumes that are in use.
type Qos struct {
	ID       string            `json:"id"` // a UUID
	Revision uint64            `json:"revision"`
	Name     string            `json:"name"`     // unique in the cluster
	Consumer string            `json:"consumer"` // FrontEnd (the hypervisor), BackEnd or bothEnds
	Specs    map[string]string `json:"specs,omitempty"`
	Created  Time              `json:"created"`
}

// PutQos creates QoS specs if Qos.Revision is 0, and otherwise replaces the stored ones with that
// revision. Apply sets Revision and Created. The result is the ID.
//
// It is refused with Invalid if a field is malformed, Conflict if the name or a new ID is taken,
// NotFound or Stale if the record was deleted or changed since that revision, and OverQuota if the
// cluster already has maxQos records. Apply does not parse the limits, so the proposer must check
// them with Qos.Tuning.
type PutQos struct {
	Qos Qos `json:"qos"`
}

// DeleteQos deletes QoS specs. The result is the ID. It is refused with NotFound if they do not
// exist, and with Invalid while a volume type uses them. With Force, it removes them from those
// types instead.
type DeleteQos struct {
	ID    string `json:"id"`
	Force bool   `json:"force,omitempty"`
}

// qosTables holds QoS specs.
type qosTables struct {
	qos btree.Map[string, *Qos]
}

func (qosTables) commands() []commandDef {
	return []commandDef{
		op("PutQos", volumeState.saveQos).
			guards(ungated, keepsCopies, noServer),
		op("DeleteQos", volumeState.deleteQos).
			guards(ungated, keepsCopies, noServer),
	}
}

func (qosTables) tables() []tableDef {
	return []tableDef{
		stored(39, func(t *tables) *btree.Map[string, *Qos] { return &t.qos }, volumeState.putQos),
	}
}

// Kind implements Op.
func (*PutQos) Kind() Kind    { return 121 }
func (*DeleteQos) Kind() Kind { return 122 }

// Clone returns a deep copy that the caller may change.
func (q *Qos) Clone() *Qos {
	c := *q
	c.Specs = maps.Clone(q.Specs)
	return &c
}

// maxQos is how many administrators make at most.
const maxQos = 256

// Tuning returns the limits that the hypervisor enforces, which are the specs
// {read,write,total}_{bytes,iops}_sec. As in Nova, other specs are stored but ignored, and so are
// all specs if Consumer is BackEnd. The error has the code Invalid if a limit is not an integer in
// range, or if a total limit is combined with a read or write limit of the same unit.
func (q *Qos) Tuning() (DiskTuning, error) {
	var t Tuning
	if q.Consumer == BackEnd {
		return t.Disk, nil
	}
	numbers := t.numbers()
	for _, key := range slices.Sorted(maps.Keys(q.Specs)) {
		n, known := numbers["quota:disk_"+key]
		if !known {
			continue
		}
		v, err := strconv.ParseInt(q.Specs[key], 10, 64)
		if err != nil || v < n.least || v > n.most {
			return DiskTuning{}, Errorf(Invalid, "The spec %s is %q: want a number from %d to %d", key, q.Specs[key], n.least, n.most)
		}
		*n.into = v
	}
	d := &t.Disk
	if d.TotalBytes > 0 && d.ReadBytes+d.WriteBytes > 0 || d.TotalOps > 0 && d.ReadOps+d.WriteOps > 0 {
		return DiskTuning{}, Errorf(Invalid, "A total_* limit cannot be combined with read_* or write_* limits").
			Plainly("Limit either the total, or reads and writes.")
	}
	return t.Disk, nil
}

// Qos finds QoS specs by ID.
func (v *View) Qos(id string) (*Qos, bool) { return tablesOf(v).qos.Get(id) }

// AllQos yields all QoS specs in the order of their IDs.
func (v *View) AllQos() iter.Seq[*Qos] { return values(&tablesOf(v).qos) }

// VolumeTuning returns the I/O limits of a volume, from the QoS specs of its type. If the type has
// none, it returns the zero DiskTuning, which means no limits.
func (v *View) VolumeTuning(vol *Volume) DiskTuning {
	t, ok := tablesOf(v).volumeType(vol.Type)
	if !ok {
		return DiskTuning{}
	}
	q, ok := tablesOf(v).qos.Get(t.Qos)
	if !ok {
		return DiskTuning{}
	}
	tuning, _ := q.Tuning() // it was refused if it could not be read
	return tuning
}

func (s volumeState) putQos(q *Qos) { s.t.qos.Set(q.ID, q) }

func (s volumeState) saveQos(o *PutQos) ([]string, *Error) {
	q := o.Qos.Clone()
	old, exists := lookup(&s.t.qos, q.ID)
	if err := firstOf(
		checkID("QoS specs", q.ID),
		checkName("The name of QoS specs", q.Name),
		oneOf("The consumer of QoS specs", q.Consumer, FrontEnd, BackEnd, bothEnds),
		checkMap("The QoS specs", q.Specs, maxProperties, maxText),
		revised("QoS specs", q.ID, q.Revision, old.Revision, exists),
	); err != nil {
		return nil, err
	}
	for other := range values(&s.t.qos) {
		if other.Name == q.Name && other.ID != q.ID {
			return nil, Errorf(Conflict, "QoS Specs %s already exists.", q.Name)
		}
	}
	if !exists && s.t.qos.Len() >= maxQos {
		return nil, Errorf(OverQuota, "There are %d QoS specs already", maxQos)
	}
	q.Revision, q.Created = s.t.meta.Index, firstTime(old.Created, s.t.meta.Time)
	s.putQos(q)
	return []string{q.ID}, nil
}

func (s volumeState) deleteQos(o *DeleteQos) ([]string, *Error) {
	if _, ok := s.t.qos.Get(o.ID); !ok {
		return nil, missing("QoS specs", o.ID)
	}
	var bounded []*VolumeType
	for t := range values(&s.t.volumeTypes) {
		if t.Qos == o.ID {
			bounded = append(bounded, t)
		}
	}
	if len(bounded) > 0 && !o.Force {
		return nil, Errorf(Invalid, "QoS Specs %s is still associated with entities.", o.ID)
	}
	for _, old := range bounded {
		t := old.Clone()
		t.Qos, t.Revision = "", s.t.meta.Index
		s.putVolumeType(t)
	}
	s.t.qos.Delete(o.ID)
	return []string{o.ID}, nil
}

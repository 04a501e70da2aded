package cluster

// eventObject is what the state knows about the object of an event.
type eventObject struct {
	id, name string
	owner    ProjectID
	found    bool
	record   any          // a pointer, or nil
	servers  []InstanceID // see tables.serversOf

	values []auditedValue // see tables.auditedObject
}

// eventObjectType describes the objects of one type. Events of a type that no domain declares, or
// that has no find function, have only the object's ID.
type eventObjectType struct {
	owned    bool   // objects of the type belong to projects
	personal bool   // their events are hidden from the other users of a project
	gate     uint32 // the version of the command set that added the type; 0 if it is as old as events
	find     func(t *tables, id string) eventObject
}

// since gates a new type. Older nodes apply the events of refused requests too, so the type must
// count as undeclared until all nodes know it.
func (o eventObjectType) since(gate uint32) eventObjectType {
	o.gate = gate
	return o
}

// ofUser marks a type whose objects are a user's own.
func (o eventObjectType) ofUser() eventObjectType {
	o.personal = true
	return o
}

// objectTypeNamed returns the zero value for a type that is undeclared or that a node does not know.
func (t *tables) objectTypeNamed(name string) eventObjectType {
	o := schema.objects[name]
	if o.gate != 0 && !t.allKnow(o.gate) {
		return eventObjectType{}
	}
	return o
}

// describeObject looks an object up. An unknown type or ID gives an object with only that ID.
func (t *tables) describeObject(objectType, id string) eventObject {
	if kind := t.objectTypeNamed(objectType); kind.find != nil && id != "" {
		if o := kind.find(t, id); o.found {
			o.servers = t.serversOf(o.record)
			return o
		}
	}
	return eventObject{id: id}
}

// objectType declares a type of objects. get finds a record, and describe returns its ID, its name
// and its owner.
func objectType[K ~string, V any](owned bool, get func(*tables, K) (*V, bool), describe func(*V) (K, string, ProjectID)) eventObjectType {
	return eventObjectType{owned: owned, find: func(t *tables, id string) eventObject {
		record, ok := get(t, K(id))
		if !ok {
			return eventObject{}
		}
		canonical, name, owner := describe(record)
		return eventObject{id: string(canonical), name: name, owner: owner, found: true, record: record}
	}}
}

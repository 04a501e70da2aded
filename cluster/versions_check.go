package cluster

import (
	"reflect"
	"strconv"
)

// CheckVersion returns Conflict if some node could not read an op, and would stop at it. That is so
// if the node lacks the gate of the op's kind, or the version of a field that is set. A field that
// is newer than its command gives its version in a tag, such as `since:"20"`.
//
// Every command passes this check before it enters the log, and applyOp checks the gate again.
func (v *View) CheckVersion(op Op) error {
	if op == nil || v.AllKnow(CommandVersion) || v.AllKnow(max(guardsOf(op).gate, newestField(reflect.ValueOf(op)))) {
		return nil
	}
	return errNeedsUpgrade(op.Kind())
}

func errNeedsUpgrade(kind Kind) *Error {
	return Errorf(Conflict, "This request (%s) cannot be carried out until all nodes are upgraded.", kind)
}

// newestField returns the highest version among the tagged fields that are set anywhere in v, or 0.
func newestField(v reflect.Value) (version uint32) {
	switch v.Kind() {
	case reflect.Pointer:
		return newestField(v.Elem())
	case reflect.Slice, reflect.Array, reflect.Map:
		if v.Type().Elem().Kind() == reflect.Uint8 {
			return 0
		}
		for _, element := range v.Seq2() {
			version = max(version, newestField(element))
		}
	case reflect.Struct:
		for field, value := range v.Fields() {
			if kind := value.Kind(); value.IsZero() || (kind == reflect.Slice || kind == reflect.Map) && value.Len() == 0 {
				continue
			}
			version = max(version, fieldVersion(field), newestField(value))
		}
	}
	return version
}

// fieldVersion returns the version in a field's tag, or 0 if it has none.
func fieldVersion(f reflect.StructField) uint32 {
	version, _ := strconv.ParseUint(f.Tag.Get("since"), 10, 32)
	return uint32(version)
}

// AllKnow reports whether every node knows the given version of the command set. A node stops when
// it reads a command that it does not know, so newer commands must wait until this is true.
func (v *View) AllKnow(version uint32) bool { return tablesOf(v).allKnow(version) }

func (t *tables) allKnow(version uint32) bool {
	if version <= MinCommandVersion && t.floorNodes.Len() == 0 || version <= CommandVersion && t.olderNodes.Len() == 0 {
		return true // without a look at each node
	}
	for n := range values(&t.nodes) {
		if _, gone := t.removed.Get(n.ID); n.Commands < version && !gone {
			return false
		}
	}
	return true
}

// checkUpgraded refuses a feature until all nodes know its version of the command set.
func (t *tables) checkUpgraded(version uint32, feature string) *Error {
	if !t.allKnow(version) {
		return Errorf(Conflict, "%s cannot be used until all nodes are upgraded.", feature)
	}
	return nil
}

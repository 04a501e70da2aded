package cluster

import (
	"maps"
	"slices"
	"strings"
)

// OwnKeys are the keys in the metadata of one kind of object that Kilonova acts on.
type OwnKeys []string

// The keys of servers and of volumes.
var (
	ServerKeys = OwnKeys{KeyHA, KeyDisposable, KeyHAPriority, KeyReplicas, KeyHotAdd, KeyRebalance,
		KeyStartOrder, KeyStartDelay, KeyShutdownTimeout, KeyOnShutdownTimeout}
	VolumeKeys = OwnKeys{KeyReplicas, KeyDisposable}
)

// Mistyped reports whether a key looks like one of Kilonova's own, but is none of these.
func (k OwnKeys) Mistyped(key string) bool {
	return strings.HasPrefix(strings.ToLower(strings.TrimSpace(key)), "kilonova:") && !slices.Contains(k, key)
}

// Check refuses a mistyped key that next adds to old.
func (k OwnKeys) Check(old, next map[string]string) error {
	for _, key := range slices.Sorted(maps.Keys(next)) {
		if _, stored := old[key]; !stored && k.Mistyped(key) {
			return Errorf(Invalid, "Invalid metadata: the key %q is unknown. The known keys are %s.", key, strings.Join(k, ", "))
		}
	}
	return nil
}

// Keep adds to next those of the keys that only old has. Tools such as Ansible remove every key that they
// did not write, and that must not end a protection. A key that declines a protection may go.
func (k OwnKeys) Keep(old, next map[string]string) {
	for _, key := range k {
		value, stored := old[key]
		on, _ := ParseBool(value)
		declines := key == KeyDisposable || key == KeyHA && !on || key == KeyReplicas && value == "1"
		if _, given := next[key]; stored && !given && !declines {
			next[key] = value
		}
	}
}

// ScheduleOfTag returns a schedule that covers the servers of a project which have a tag.
func (v *View) ScheduleOfTag(project ProjectID, tag string) (*BackupSchedule, bool) {
	for b := range v.BackupSchedulesOf(project) {
		if b.Of.Tag == tag && tag != "" {
			return b, true
		}
	}
	return nil, false
}

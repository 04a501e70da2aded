package cluster

import (
	"maps"
	"slices"
	"strings"
)

// limitScope begins the extra specs that are limits.
const limitScope = "quota:"

// IsLiveLimit reports whether an extra spec is a disk or network limit, which can change while a
// guest runs.
func IsLiveLimit(key string) bool {
	return strings.HasPrefix(key, limitScope+"disk_") || strings.HasPrefix(key, limitScope+"vif_")
}

var limitTransition = transition{words: "change the limits of",
	from: []VMState{VMActive, VMPaused, VMStopped}, during: []TaskState{TaskNone}}

// changeLimits applies UpdateInstance.Limits to the instance's own copy of its flavor.
func (s instanceState) changeLimits(in *Instance, limits map[string]string) *Error {
	if _, err := s.permitted(in.ID, &limitTransition); err != nil {
		return err
	}
	if in.Op != nil {
		return Errorf(Conflict, "Instance %s is in another operation", in.ID)
	}
	specs := map[string]string{} // Instances share the old map.
	maps.Copy(specs, in.Spec.Flavor.ExtraSpecs)
	known := new(Tuning).numbers()
	for _, key := range slices.Sorted(maps.Keys(limits)) {
		if _, ok := known[key]; !ok || !IsLiveLimit(key) {
			return Errorf(Invalid, "The limit %.64q is unknown. Use disk_{read,write,total}_{bytes,iops}_sec or "+
				"vif_{inbound,outbound}_{average,peak,burst}.", strings.TrimPrefix(key, limitScope))
		}
		specs[key] = limits[key]
		if limits[key] == "" {
			delete(specs, key)
		}
	}
	if _, err := ReadTuning(specs); err != nil {
		return Errorf(Invalid, "%v.", err)
	}
	if !maps.Equal(specs, in.Spec.Flavor.ExtraSpecs) {
		in.Spec.Flavor.ExtraSpecs = specs
		in.Generation++
	}
	return nil
}

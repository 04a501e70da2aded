package node

import (
	"slices"

	"github.com/kilonova/kilonova/cluster"
)

// reportedDevices returns the devices as a node reports them. A boot display that is offered stays
// usable.
func reportedDevices(found []cluster.HostDevice, offers []cluster.DeviceOffer) []cluster.HostDevice {
	devices := slices.Clone(found)
	for i, d := range found {
		offered := func(o cluster.DeviceOffer) bool { return o.Address == d.Address && o.ID == d.ID && o.Type == "" }
		if d.Problem == cluster.ProblemBootDisplay && slices.ContainsFunc(offers, offered) {
			devices[i].Problem = ""
		}
	}
	return devices
}

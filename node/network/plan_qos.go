package network

import (
	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/hostnet/spec"
)

const bytesPerKilobit = 1000 / 8

// addQoS applies a port's QoS rules to its plan. Where the flavor has a limit too, the lower one holds.
func (t *topology) addQoS(plan *spec.Port, port *cluster.Port) {
	var in, out *spec.Rate
	if g := plan.Guest; g != nil {
		in, out = &g.In, &g.Out
	} else {
		in, out = &plan.Device.In, &plan.Device.Out
	}
	for _, rule := range t.view.QoSRules(port) {
		limit, rate := out, spec.Rate{BytesPerSecond: uint64(rule.MaxKbps) * bytesPerKilobit, BurstBytes: uint64(rule.BurstKbits) * bytesPerKilobit}
		if rule.Direction == cluster.Ingress {
			limit = in
		}
		switch {
		case rule.Type == cluster.DSCPMarking:
			plan.DSCP = &rule.DSCP
		case rate.BytesPerSecond > 0 && (limit.BytesPerSecond == 0 || rate.BytesPerSecond < limit.BytesPerSecond):
			*limit = rate
		}
	}
}

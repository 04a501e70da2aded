package verify

import (
	"fmt"
	"maps"
	"slices"
)

// slowZoneMillis is the round trip above which a replica in another zone slows its guest noticeably.
const slowZoneMillis = 5

// judgeZones reports the round trip from one node to the hosts of each other zone.
func judgeZones(all []host, from string) (findings []Finding) {
	own, least := "", map[string]float64{}
	for _, h := range all {
		if h.Name == from {
			own = h.Zone
		} else if known, ok := least[h.Zone]; h.Role != "witness" && h.RoundTrip > 0 && (!ok || h.RoundTrip < known) {
			least[h.Zone] = h.RoundTrip
		}
	}
	delete(least, own)
	for _, zone := range slices.Sorted(maps.Keys(least)) {
		f := Finding{"link", fmt.Sprintf("zones %s and %s", own, zone), OK,
			fmt.Sprintf("A round trip takes %.2f ms. Each write to a replica in the other zone waits for one.", least[zone]), ""}
		if least[zone] > slowZoneMillis {
			f.Result, f.Cure = warning, "Use a standby at a distant site, and not replicas."
		}
		findings = append(findings, f)
	}
	return findings
}

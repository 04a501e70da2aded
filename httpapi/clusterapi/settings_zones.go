package clusterapi

import "github.com/kilonova/kilonova/cluster"

// The values of Settings.Survive.
const (
	surviveAuto = "auto" // copies prefer another zone, and the reserve covers hosts
	surviveHost = "host" // copies ignore zones
	surviveZone = "zone" // the reserve also covers a zone
)

func survival(s cluster.Settings) string {
	switch {
	case s.SurviveZone:
		return surviveZone
	case s.SurviveHost:
		return surviveHost
	}
	return surviveAuto
}

// setSurvival stores the value that a request asks for, if it asks for one.
func setSurvival(s *cluster.Settings, asked string) error {
	switch asked {
	case "":
	case surviveAuto, surviveHost, surviveZone:
		s.SurviveHost, s.SurviveZone = asked == surviveHost, asked == surviveZone
	default:
		return badSetting("survive", "%.64q", "%s, %s or %s", asked, surviveAuto, surviveHost, surviveZone)
	}
	return nil
}

var survivalTexts = map[string]string{
	surviveAuto: "Copies of disks are spread over zones. The capacity of a whole zone can be reserved too (--survive zone).",
	surviveHost: "Both copies of a disk can be in one zone.",
	surviveZone: "Copies of disks are spread over zones, and the reserve covers the loss of a zone.",
}

// planZones says what survives the loss of a zone, and adds what the request asks for to change.
func (p *missingProtection) planZones(change *Settings) error {
	next := p.view.Settings()
	was := survival(next)
	if err := setSurvival(&next, p.req.Survive); err != nil {
		return err
	}
	switch now, several := survival(next), len(p.judge(p.view).Zones()) > 0; {
	case now != was && now == surviveZone && !several:
		p.block(stepZones, cluster.Conflict, "All hosts are in one availability zone, so no copy could survive its loss.")
	case now != was:
		change.Survive = now
		if next.NoReserve && now == surviveZone {
			change.Reserve = new(1)
		}
		p.step(stepZones, stepAdd, "%s", survivalTexts[now])
	case several:
		p.step(stepZones, stepKeep, "%s", survivalTexts[now])
	}
	return nil
}

package clusterapi

import "github.com/kilonova/kilonova/cluster"

// The values of Settings.Survive.
const (
	surviveHost = "host"
	surviveZone = "zone"
)

// survivesZone returns the setting that a request asks for, or the present one if it asks for none.
func survivesZone(view *cluster.View, asked string) (bool, error) {
	switch asked {
	case "":
		return view.Settings().SurviveZone, nil
	case surviveHost:
		return false, nil
	case surviveZone:
		if !view.AllKnow(cluster.TimelineCommands) {
			return false, cluster.Errorf(cluster.Conflict, "Copies cannot be spread over zones until all nodes are upgraded.")
		}
		return true, nil
	}
	return false, cluster.Errorf(cluster.Invalid, "survive is %.64q: want %s or %s", asked, surviveHost, surviveZone)
}

// planZones offers to spread copies over zones if the hosts are in several, and does so if the request asks for it.
func (p *protectPlanner) planZones(next *cluster.Settings) error {
	asked, err := survivesZone(p.view, p.req.Survive)
	switch several := len(p.judge(p.view).Zones()) > 0; {
	case err != nil:
		return err
	case next.SurviveZone:
		p.step(stepZones, stepKeep, "Copies of disks are spread over zones.")
	case asked && !several:
		p.block(stepZones, cluster.Conflict, "All hosts are in one availability zone, so no copy could survive its loss.")
	case asked:
		next.SurviveZone, p.op.Settings = true, &cluster.PutSettings{}
		p.step(stepZones, stepAdd, "Copies of disks are spread over zones. Each write to a replica then waits for the link between them.")
	case several:
		p.step(stepZones, stepSkip, "Both copies of a disk can be in one zone. To survive the loss of a zone, add --survive zone.")
	}
	return nil
}

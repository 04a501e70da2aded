package clusterapi

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/health"
)

// ZoneStatus is what the loss of one availability zone would cost.
type ZoneStatus struct {
	Name   string `json:"name"`
	Nodes  []Ref  `json:"nodes,omitempty"` // only for administrators
	Quorum bool   `json:"quorum"`          // the other zones keep it; without it, nothing fails over

	// These count the zone's servers and detached volumes that are not disposable, by the outcomes of DataLoss.
	Servers map[string]int `json:"servers"`
	Volumes map[string]int `json:"volumes"`

	Images int    `json:"images"` // that have no copy in another zone
	Loss   string `json:"loss"`   // all of this in sentences
}

// checkZones describes each zone, and adds the checks that concern no single server.
func (r *statusReport) checkZones(servers, volumes []statusRow) (all []ZoneStatus) {
	zones := r.judge.Zones()
	if len(zones) == 0 {
		if r.view.Settings().SurviveZone && r.admin {
			r.add(stepZones, levelGap, "kilonova node token create --zone ZONE", "All hosts are in one zone, so nothing would survive its loss.").Code = "too_few_zones"
		}
		return nil
	}
	images, lone := map[*health.Zone]int{}, []Ref(nil)
	for img := range r.view.Images() {
		if z := r.judge.OnlyZoneOf(img); z != nil && r.sees(img.Owner) && (r.project == "" || img.Owner == r.project) {
			images[z], lone = images[z]+1, append(lone, Ref{ID: string(img.ID), Name: img.Name})
		}
	}
	for _, z := range zones {
		all = append(all, r.renderZone(z, lossesIn(z, servers), lossesIn(z, volumes), images[z]))
		if !z.KeepsQuorum && r.admin {
			r.checkZoneQuorum(z)
		}
	}
	if len(lone) > 0 && r.view.SpreadsCopies() {
		r.add(stepZones, levelGap, "", "").naming("image_one_zone", "image", "All copies of an image are in one zone: ", ".", lone)
	}
	r.checkSharedStorage(servers, "server", "server_shared_storage")
	r.checkSharedStorage(volumes, "volume", "volume_shared_storage")
	lacking := !r.view.SpreadsCopies() || r.hasZoneGap() || slices.ContainsFunc(all, func(z ZoneStatus) bool { return !z.Quorum })
	if r.servers.hostLoss[health.FailsOver].count > 0 && !lacking {
		r.add(stepZones, levelOK, "", "Every server that would fail over from its host would do so from its zone too.")
	}
	return all
}

// hasZoneGap reports whether a check has found something that would not survive the loss of a zone.
func (r *statusReport) hasZoneGap() bool {
	return slices.ContainsFunc(r.checks, func(c StatusCheck) bool { return c.Name == stepZones && c.Level != levelOK })
}

func lossesIn(z *health.Zone, rows []statusRow) lossTotals {
	totals := lossTotals{}
	for _, row := range rows {
		if row.Zone == z && !row.Disposable {
			totals.add(row.ZoneLoss)
		}
	}
	return totals
}

func (t lossTotals) counts() map[string]int {
	all := map[string]int{}
	for outcome, sum := range t {
		all[string(outcome)] = sum.count
	}
	return all
}

func (r *statusReport) renderZone(z *health.Zone, servers, volumes lossTotals, images int) ZoneStatus {
	out := ZoneStatus{Name: z.Name, Quorum: z.KeepsQuorum, Servers: servers.counts(), Volumes: volumes.counts(), Images: images}
	for _, id := range z.Nodes {
		if n, ok := r.view.Node(id); ok && r.admin {
			out.Nodes = append(out.Nodes, Ref{ID: string(id), Name: n.Name})
		}
	}
	if !z.KeepsQuorum {
		out.Loss = "The cluster would lose its quorum, so nothing would fail over, and HA servers in other zones would stop too. "
	}
	if out.Loss += r.outageSentences(servers, volumes, "restart in another zone, with all data"); images > 0 {
		out.Loss += counted(images, "image") + " would be lost."
	}
	out.Loss = cmp.Or(strings.TrimSpace(out.Loss), "Nothing would be lost, and the cluster would keep its quorum.")
	return out
}

// checkZoneQuorum says why the other zones have too few voters.
func (r *statusReport) checkZoneQuorum(z *health.Zone) {
	why, cure := "Add a witness in a third zone.", "kilonova node token create --zone ZONE"
	for n := range r.view.Nodes() {
		switch zone := r.view.ZoneOf(n); {
		case !n.Witness:
		case n.Lost != nil || r.judge.Down(n.ID):
			why, cure = fmt.Sprintf("The witness %s is down.", n.Name), "kilonova node list"
		case zone == z.Name:
			why = fmt.Sprintf("The witness %s is in that zone, and belongs in a third one.", n.Name)
		default:
			why, cure = "Too few voters answer in the other zones.", "kilonova node list"
		}
	}
	r.add(stepZones, levelGap, cure, "Without the zone %s, the cluster would lose its quorum. %s", z.Name, why).Code = "zone_quorum"
}

// checkSharedStorage names those with a disk on storage that the cluster does not place.
func (r *statusReport) checkSharedStorage(rows []statusRow, objectType, code string) {
	var shared []Ref
	for _, row := range rows {
		if row.Shared && !row.Disposable {
			shared = append(shared, row.Ref)
		}
	}
	if len(shared) > 0 {
		r.add(stepZones, levelGap, "", "").naming(code, objectType, "It is unknown whether shared storage survives a zone. It has the data of ", ".", shared)
	}
}

// obstacleTo tells an administrator, in a sentence, what keeps a finding of one server from curing itself.
func (r *statusReport) obstacleTo(kind *health.Kind, server Ref) string {
	placer, forecasts := r.Placer.(health.ZonePlacer)
	in, ok := r.view.Instance(cluster.InstanceID(server.ID))
	if ok && r.admin && kind == health.BuildFailed {
		return fmt.Sprintf(" The cause for %s: %s.", server.Name, strings.TrimSuffix(r.view.ReplaceHosts(in.FailedBuilds.Last, ""), "."))
	} else if ok && r.admin && kind == health.HAStalled {
		return fmt.Sprintf(" The cause for %s: %s.", server.Name, r.judge.Failover(in).Why(r.view, in, true))
	}
	if kind != health.StillOneZone || !r.admin || !forecasts || !ok || in.Replica == nil || in.UsableThird() != nil && in.Third.Third.Replaces {
		return ""
	}
	if why := placer.NoPlaceInOtherZone(in); why != "" {
		return fmt.Sprintf(" The replica of %s cannot move: %s.", server.Name, why)
	}
	return ""
}

// reservedFor says whose loss the reserve is for.
func reservedFor(s cluster.Settings, zone bool) string {
	if zone && s.SurviveZone {
		return counted(s.Reserve(), "host") + " or of a zone"
	}
	return counted(s.Reserve(), "host")
}

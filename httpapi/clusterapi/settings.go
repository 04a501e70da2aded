package clusterapi

import (
	"fmt"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/internal/usertext"
)

// Settings are those of the cluster, with times as Go writes them ("12s"). In a change, what is left out stays.
type Settings struct {
	Stop     string `json:"lease_stop,omitempty"` // without the leader's word for so long, a node ends its guarded instances
	Kill     string `json:"lease_kill,omitempty"` // which takes so long at most
	Dead     string `json:"lease_dead,omitempty"` // silent for so long, they are started elsewhere; in a change of the others: the least if left out
	Least    string `json:"lease_dead_least,omitempty"`
	Restarts *int   `json:"restarts,omitempty"` // at the same time
	Former   string `json:"lease_dead_former,omitempty"`
	Reserve  *int   `json:"reserve_nodes,omitempty"` // for whose loss room is kept
	Survive  string `json:"survive,omitempty"`       // "auto", "host" or "zone": the loss that copies and the reserve are placed for

	GuestOverheadMiB *int64 `json:"guest_overhead_mib,omitempty"` // reserved for each new server besides its memory

	Expiry     string `json:"lease_expiry,omitempty"`      // "freeze" or "poweroff"
	Freeze     string `json:"lease_freeze,omitempty"`      // lease_stop for the guests that are frozen
	FrozenDead string `json:"lease_dead_frozen,omitempty"` // lease_dead for them; only shown

	Placement string `json:"placement,omitempty"` // Spread or Pack
	Rebalance string `json:"rebalance,omitempty"` // off, suggest or auto

	ColdStartWait string `json:"cold_start_wait,omitempty"` // for slow hosts; "0s": no wait

	ReplicaBuilds     *int64 `json:"replica_builds,omitempty"`      // on one node at the same time
	ReplicaBuildMiBps *int64 `json:"replica_build_mibps,omitempty"` // of one node; 0: no limit

	ScrubDays  *int64 `json:"scrub_days,omitempty"`  // between two scrubs of a server; 0: only on request
	ScrubMiBps *int64 `json:"scrub_mibps,omitempty"` // that one node reads

	RecycleBin string `json:"recycle_bin,omitempty"` // how long deleted servers are kept; "0s": as each node says

	NetworkDefaults string `json:"network_defaults,omitempty"` // FlatDefaults or NeutronDefaults

	APIAddress *string `json:"api_address,omitempty"` // the virtual API address; "": none

	DNSZone *string `json:"dns_zone,omitempty"` // the domain in which the nodes publish servers' names; "": none

	TunnelPort *int   `json:"tunnel_port,omitempty"` // the UDP port of VXLAN
	VNIRange   string `json:"vni_range,omitempty"`   // FIRST-LAST, for new private networks and routers

	TunnelEncryption  string `json:"tunnel_encryption,omitempty"`   // "on" or "off"
	TunnelKeyLifetime string `json:"tunnel_key_lifetime,omitempty"` // a duration such as 24h

	PlainVolumeKeys string `json:"plain_volume_keys,omitempty"` // "refuse" or "allow"

	// TunnelEncryptionStatus is only shown. It is absent while tunnels are plain and meant to be.
	TunnelEncryptionStatus *TunnelEncryptionStatus `json:"tunnel_encryption_status,omitempty"`

	CustomSizes   *bool  `json:"custom_sizes,omitempty"`        // members may ask for sizes that no flavor has
	CustomDiskGiB *int64 `json:"custom_max_disk_gib,omitempty"` // the largest root disk of such a size
}

// The values of Settings.NetworkDefaults.
const (
	// FlatDefaults makes a network without provider attributes flat where that is possible, and has
	// new default security groups admit everything.
	FlatDefaults = "flat"

	// NeutronDefaults makes such a network private, and has those groups admit only their members.
	NeutronDefaults = "neutron"
)

// Where new instances go, among the nodes that have room.
const (
	Spread = "spread" // to the emptiest
	Pack   = "pack"   // to the fullest
)

// leastStop is the shortest lease that can be chosen: one that outlasts the time without a leader when that falls silent. Otherwise nodes that are well would end
// their guarded instances. The state itself takes shorter ones, because former versions let them be chosen.
const leastStop = 3 * time.Second

var ShowSettings = route("GET /settings", forAdmins, classRead, (*call).showSettings,
	spec{reply: "settings", summary: "Show the cluster settings", doc: "#cluster"})

func (c *call) showSettings() (Settings, error) {
	return renderSettings(c.view, c.view.Settings()), nil
}

func renderSettings(view *cluster.View, s cluster.Settings) Settings {
	out := Settings{
		Stop: s.Lease.Stop.String(), Kill: s.Lease.Kill.String(), Dead: s.Lease.Dead.String(), Least: s.Lease.Least().String(), Restarts: &s.Restarts,
		Reserve: new(s.Reserve()), Survive: survival(s), Placement: Spread, NetworkDefaults: FlatDefaults, APIAddress: &s.APIAddress, Rebalance: rebalanceMode(s),
	}
	out.TunnelPort, out.VNIRange = renderTunnel(s.Tunnel)
	out.renderFreeze(s.Lease)
	out.renderEncryption(view, s.Tunnel)
	out.renderVolumeKeys(s)
	out.GuestOverheadMiB = &s.GuestOverheadMiB
	out.ColdStartWait = s.ColdStartLimit().String()
	out.DNSZone = &s.DNSZone
	out.RecycleBin = s.RecycleBin.String()
	out.ReplicaBuilds, out.ReplicaBuildMiBps = new(s.ReplicaBuilds.Slots()), new(s.ReplicaBuilds.BytesPerSecond()>>20)
	out.ScrubDays, out.ScrubMiBps = new(s.Scrubs.IntervalDays()), new(s.Scrubs.BytesPerSecond()>>20)
	diskLimit := s.CustomSizes.DiskLimitGiB()
	out.CustomSizes, out.CustomDiskGiB = &s.CustomSizes.Allowed, &diskLimit
	if s.NeutronDefaults {
		out.NetworkDefaults = NeutronDefaults
	}
	if s.Pack {
		out.Placement = Pack
	}
	if s.Former > 0 {
		out.Former = s.Former.String()
	}
	return out
}

var ChangeSettings = bodyRoute("PUT /settings", forAdmins, classWrite, (*call).changeSettings,
	spec{body: "settings", reply: "settings", noBarrier: true, summary: "Change the cluster settings", doc: "#cluster"})

func (c *call) changeSettings(req Settings) (Settings, error) {
	var changed cluster.Settings
	var view *cluster.View
	_, err := rest.Update(c.r, c.Backend, func(v *cluster.View) (cluster.Op, error) {
		next, err := c.changedSettings(v, &req)
		view, changed = v, next
		return &cluster.PutSettings{Settings: next}, err
	})
	if err != nil {
		return Settings{}, err
	}
	return renderSettings(view, changed), nil
}

// changedSettings checks a request, and returns a view's settings with its changes.
func (c *call) changedSettings(v *cluster.View, req *Settings) (cluster.Settings, error) {
	next, err := req.onto(v.Settings())
	next.DNSZone = req.changeDNSZone(v)
	if address := req.APIAddress; err == nil && address != nil {
		next.APIAddress, err = c.apiAddress(v, *address)
	}
	if err == nil {
		next.Tunnel, err = req.changeTunnel(v)
	}
	if err == nil {
		next.ColdStartWait, err = req.changeColdStartWait(v)
	}
	if err == nil {
		next.CustomSizes, err = req.changeCustomSizes(v)
	}
	if err == nil {
		next.Rebalance, err = req.changeRebalance(v)
	}
	if err == nil {
		next.ReplicaBuilds, err = req.changeReplicaBuilds(v)
	}
	if err == nil {
		next.Scrubs, err = req.changeScrubs(v)
	}
	if err == nil {
		next.RecycleBin, err = req.changeRecycleBin(v)
	}
	if err == nil {
		err = setSurvival(&next, req.Survive)
	}
	return next, err
}

// onto gives the settings with what was asked for.
func (s *Settings) onto(next cluster.Settings) (cluster.Settings, error) {
	for _, field := range []struct {
		name, text string
		to         *time.Duration
	}{{"lease_stop", s.Stop, &next.Lease.Stop}, {"lease_kill", s.Kill, &next.Lease.Kill}, {"lease_dead", s.Dead, &next.Lease.Dead}} {
		if field.text == "" {
			continue
		}
		d, err := usertext.Duration(field.text)
		if err != nil || d <= 0 {
			return next, badSetting(field.name, "%q", "a duration such as 12s", field.text)
		}
		*field.to = d
	}
	if s.Stop != "" && next.Lease.Stop < leastStop {
		return next, cluster.Errorf(cluster.Invalid, "lease_stop must be at least %v, not %v: a leader election can take that long, and healthy nodes would stop their HA-protected servers during it",
			leastStop, next.Lease.Stop).Plainly("“Stop after” must be at least %v, because a leader election can take that long.", leastStop)
	}
	if s.Dead == "" && (s.Stop != "" || s.Kill != "") {
		next.Lease.Dead = next.Lease.Least()
	}
	if err := s.changeFreeze(&next.Lease); err != nil {
		return next, err
	}
	if s.Restarts != nil {
		next.Restarts = *s.Restarts
	}
	if s.GuestOverheadMiB != nil {
		next.GuestOverheadMiB = *s.GuestOverheadMiB
	}
	if s.Reserve != nil {
		next.ReserveNodes, next.NoReserve = *s.Reserve, *s.Reserve == 0
	}
	switch s.NetworkDefaults {
	case "":
	case FlatDefaults, NeutronDefaults:
		next.NeutronDefaults = s.NetworkDefaults == NeutronDefaults
	default:
		return next, badSetting("network_defaults", "%q", "%s or %s", s.NetworkDefaults, FlatDefaults, NeutronDefaults)
	}
	if err := s.changeVolumeKeys(&next); err != nil {
		return next, err
	}
	switch s.Placement {
	case "":
	case Spread, Pack:
		next.Pack = s.Placement == Pack
	default:
		return next, badSetting("placement", "%q", "%s or %s", s.Placement, Spread, Pack)
	}
	return next, nil
}

var ConfirmDead = action("POST /nodes/{node}/confirm-dead", forAdmins, classWrite, (*call).confirmDead,
	spec{summary: "Confirm that a node is off. Returns 409 if it is reachable."})

// confirmDead is an operator's word that a node is off. Of a node that answers it is refused: what runs there would run twice.
func (c *call) confirmDead() error {
	n, err := c.pathNode()
	if err != nil {
		return err
	}
	if n.ID == c.Self || c.Members.Members()[n.ID].Up {
		return cluster.Errorf(cluster.Conflict, "Node %s is reachable, so it is not dead. Power it off first.", n.Name)
	}
	_, err = rest.Change(c.r, c.Backend, &cluster.LoseNode{Node: n.ID, By: c.by(), Onward: true})
	return err
}

// badSetting refuses the value of a key, which is the first of args and has the format verb. The
// plain text leaves the key out, because a form has its own label for it.
func badSetting(key, verb, want string, args ...any) *cluster.Error {
	value, wanted := fmt.Sprintf(verb, args[0]), fmt.Sprintf(want, args[1:]...)
	return cluster.Errorf(cluster.Invalid, "%s is %s: want %s", key, value, wanted).Plainly("%s cannot be used. Give %s.", value, wanted)
}

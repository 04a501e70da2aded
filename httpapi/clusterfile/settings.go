package clusterfile

import (
	"encoding/json"

	"github.com/kilonova/kilonova/cluster"
)

// SettingsRenderer returns settings as GET /cluster/v1/settings shows them.
type SettingsRenderer func(*cluster.View, cluster.Settings) any

// settings has the keys of the API's settings that can be changed.
type settings struct {
	APIAddress string `json:"api_address" as:"address" doc:"The virtual IP address of the API."`

	DNSZone string `json:"dns_zone" doc:"The domain in which the nodes publish the names of servers."`

	Placement        string `json:"placement" of:"spread pack"`
	Rebalance        string `json:"rebalance" of:"off suggest auto"`
	GuestOverheadMiB int64  `json:"guest_overhead_mib" as:"MiB" doc:"The memory that each new server reserves for QEMU."`
	CustomSizes      bool   `json:"custom_sizes" doc:"Members may ask for sizes that no flavor has."`
	CustomDiskGiB    int64  `json:"custom_max_disk_gib" as:"GiB"`

	Survive       string `json:"survive" export:"always" of:"auto host zone" doc:"The loss that copies of disks and the reserve are placed for."`
	ReserveNodes  int64  `json:"reserve_nodes" export:"always" doc:"The number of failed hosts to reserve capacity for."`
	Restarts      int64  `json:"restarts" doc:"The number of servers that fail over at the same time."`
	LeaseExpiry   string `json:"lease_expiry" export:"always" of:"freeze poweroff"`
	ColdStartWait string `json:"cold_start_wait" export:"always" as:"duration"`
	leaseTimes

	RecycleBin        string `json:"recycle_bin" as:"duration" doc:"How long deleted servers can be restored."`
	ReplicaBuilds     int64  `json:"replica_builds"`
	ReplicaBuildMiBps int64  `json:"replica_build_mibps" as:"MiB/s"`
	ScrubDays         int64  `json:"scrub_days" export:"always" as:"days"`
	ScrubMiBps        int64  `json:"scrub_mibps" as:"MiB/s"`
	PlainVolumeKeys   string `json:"plain_volume_keys" export:"always" of:"refuse allow"`

	NetworkDefaults   string `json:"network_defaults" export:"always" of:"neutron flat"`
	TunnelPort        int64  `json:"tunnel_port"`
	VNIRange          string `json:"vni_range" doc:"FIRST-LAST"`
	TunnelEncryption  string `json:"tunnel_encryption" export:"always" of:"on off"`
	TunnelKeyLifetime string `json:"tunnel_key_lifetime" as:"duration"`
}

// leaseTimes depend on each other.
type leaseTimes struct {
	Stop   string `json:"lease_stop" as:"duration"`
	Kill   string `json:"lease_kill" as:"duration"`
	Dead   string `json:"lease_dead" as:"duration" doc:"By default, the least that lease_stop and lease_kill allow."`
	Freeze string `json:"lease_freeze" as:"duration" doc:"A shorter lease_stop for the servers that are frozen, or 0s for none."`
}

const noShortLease = "0s"

func settingsKind() *kind {
	k := &kind{key: "settings", noun: "settings", doc: "As in `kilonova cluster settings`.", single: true, names: theOnlyOne}
	read := func(v *cluster.View, s cluster.Settings) (out settings) {
		text, _ := json.Marshal(k.render(v, s)) // Both types are plain data.
		_ = json.Unmarshal(text, &out)
		if s.Lease.Dead == s.Lease.Least() {
			out.Dead = ""
		}
		out.Freeze = s.Lease.Freeze.String() // The API shows the time that is in effect.
		return out
	}
	return withType(k, access[settings]{
		get: func(v *cluster.View, _ string) (settings, string) { return read(v, v.Settings()), "settings" },
		defaults: func(v *cluster.View) settings {
			fresh := cluster.Settings{Lease: cluster.DefaultLease(), Restarts: cluster.DefaultRestarts, NeutronDefaults: true}
			fresh.Lease.Freeze, fresh.Tunnel.Encrypt = cluster.NewClusterFreeze, true
			return read(v, fresh)
		},
		put: func(c *client, _, _ string, have, want settings) {
			fields := changed(have, want)
			if have.leaseTimes != want.leaseTimes { // The handler derives those that a request omits.
				fields["lease_stop"], fields["lease_kill"], fields["lease_dead"] = want.Stop, want.Kill, want.Dead
				if fields["lease_freeze"] = want.Freeze; want.Freeze == noShortLease {
					delete(fields, "lease_freeze")
				}
			}
			c.do("PUT", "/cluster/v1/settings", object{"settings": fields})
		},
	})
}

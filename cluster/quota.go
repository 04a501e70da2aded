package cluster

// QuotaName names a limit, as the OpenStack service that shows it does.
type QuotaName string

// The limits. Those of the compute service come first.
const (
	QuotaInstances          QuotaName = "instances"
	QuotaCores              QuotaName = "cores"
	QuotaRAM                QuotaName = "ram" // MiB
	QuotaMetadataItems      QuotaName = "metadata_items"
	QuotaKeyPairs           QuotaName = "key_pairs"
	QuotaServerGroups       QuotaName = "server_groups"
	QuotaServerGroupMembers QuotaName = "server_group_members"
	QuotaFiles              QuotaName = "injected_files"
	QuotaFilePath           QuotaName = "injected_file_path_bytes"    // of each
	QuotaFileContent        QuotaName = "injected_file_content_bytes" // of each

	// These are kept for the compute service, which shows them in old versions of its API, and limit nothing.
	QuotaFixedIPs           QuotaName = "fixed_ips"
	QuotaFloatingIPs        QuotaName = "floating_ips"
	QuotaSecurityGroupRules QuotaName = "security_group_rules"
	QuotaSecurityGroups     QuotaName = "security_groups"

	QuotaNetworks QuotaName = "network"
	QuotaSubnets  QuotaName = "subnet"
	QuotaPorts    QuotaName = "port"

	QuotaSecurityGroup     QuotaName = "security_group"      // how many there may be
	QuotaSecurityGroupRule QuotaName = "security_group_rule" // of all of them together

	QuotaSubnetPools  QuotaName = "subnetpool"
	QuotaRouters      QuotaName = "router"
	QuotaFloatingIP   QuotaName = "floatingip" // the network service's; QuotaFloatingIPs is the compute service's
	QuotaRBACPolicies QuotaName = "rbac_policy"

	QuotaVolumes   QuotaName = "volumes"
	QuotaSnapshots QuotaName = "snapshots" // of volumes
	QuotaGigabytes QuotaName = "gigabytes" // GiB of volumes and their snapshots together

	QuotaVolumeSize QuotaName = "per_volume_gigabytes" // GiB of each volume

	// These count the backups of volumes and servers, except those of an administrator's schedule.
	QuotaBackups         QuotaName = "backups"
	QuotaBackupGigabytes QuotaName = "backup_gigabytes"

	QuotaVolumeGroups QuotaName = "groups"
)

// Unlimited is the value of a limit that does not limit.
const Unlimited = -1

// DefaultQuota holds the limits that apply unless others are set: the defaults of Nova, Neutron and
// Cinder. A name that it lacks is unlimited.
var DefaultQuota = map[QuotaName]int64{
	QuotaInstances:          10,
	QuotaCores:              20,
	QuotaRAM:                50 * 1024,
	QuotaMetadataItems:      128,
	QuotaKeyPairs:           100,
	QuotaServerGroups:       10,
	QuotaServerGroupMembers: 10,
	QuotaFixedIPs:           Unlimited,
	QuotaFloatingIPs:        Unlimited,
	QuotaFileContent:        10240,
	QuotaFilePath:           255,
	QuotaFiles:              5,
	QuotaSecurityGroupRules: Unlimited,
	QuotaSecurityGroups:     Unlimited,
	QuotaNetworks:           100,
	QuotaSubnets:            100,
	QuotaPorts:              500,
	QuotaSecurityGroup:      10,
	QuotaSecurityGroupRule:  100,
	QuotaSubnetPools:        Unlimited,
	QuotaRouters:            10,
	QuotaLoadBalancers:      50,
	QuotaFloatingIP:         50,
	QuotaRBACPolicies:       10,
	QuotaVolumes:            10,
	QuotaSnapshots:          10,
	QuotaGigabytes:          1000,
	QuotaVolumeSize:         Unlimited,
	QuotaBackups:            10,
	QuotaBackupGigabytes:    1000,
	QuotaVolumeGroups:       10,
	QuotaSecrets:            200,
	QuotaSecretContainers:   200,
}

// Quota is what an administrator set for a project, or for one user in it; a name that is absent has its default.
type Quota struct {
	Project  ProjectID           `json:"project"`
	User     UserID              `json:"user,omitempty"` // "": the project's own
	Revision uint64              `json:"revision"`
	Limits   map[QuotaName]int64 `json:"limits"`
}

// Usage is what a project uses of its quota. An instance counts until it is gone.
type Usage struct {
	Instances int64 `json:"instances"`
	Resources
	Networks int64 `json:"networks"`
	Subnets  int64 `json:"subnets"`
	Ports    int64 `json:"ports"`
	Images   int64 `json:"images"` // not limited; a project that owns images is not deleted

	Volumes   int64 `json:"volumes,omitempty"`
	Snapshots int64 `json:"snapshots,omitempty"` // of volumes
	GiB       int64 `json:"gib,omitempty"`       // of volumes and their snapshots

	Routers     int64 `json:"routers,omitempty"`
	FloatingIPs int64 `json:"floating_ips,omitempty"`
}

// Limit returns a project's limit: the one that was set for it, or else the default.
func (v *View) Limit(p ProjectID, name QuotaName) int64 { return tablesOf(v).limit(p, name) }

// Quota finds what was set for a project.
func (v *View) Quota(p ProjectID) (*Quota, bool) { return tablesOf(v).quotas.Get(p) }

// Usage is what a project uses of its quota.
func (v *View) Usage(p ProjectID) Usage { u, _ := tablesOf(v).usage.Get(p); return u }

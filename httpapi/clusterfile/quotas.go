package clusterfile

import (
	"reflect"
	"strings"

	"github.com/kilonova/kilonova/cluster"
)

// classQuotas are the limits whose defaults can be changed. nil is the default. The tag quota has the
// service that sets a limit, and its name there.
type classQuotas struct {
	Instances          *int64 `json:"instances" quota:"compute instances" flag:"servers"`
	Cores              *int64 `json:"cores" quota:"compute cores" flag:"vcpus"`
	RAM                *int64 `json:"ram" quota:"compute ram" as:"MiB" flag:"memory"`
	KeyPairs           *int64 `json:"key_pairs" quota:"compute key_pairs"`
	MetadataItems      *int64 `json:"metadata_items" quota:"compute metadata_items"`
	ServerGroups       *int64 `json:"server_groups" quota:"compute server_groups"`
	ServerGroupMembers *int64 `json:"server_group_members" quota:"compute server_group_members"`
	storageQuotas
	VolumeSize      *int64 `json:"per_volume_gigabytes" quota:"volume per_volume_gigabytes" as:"GiB"`
	VolumeGroups    *int64 `json:"volume_groups" quota:"volume groups"`
	Backups         *int64 `json:"backups" quota:"volume backups"`
	BackupGigabytes *int64 `json:"backup_gigabytes" quota:"volume backup_gigabytes" as:"GiB"`
}

type storageQuotas struct {
	Volumes   *int64 `json:"volumes" quota:"volume volumes"`
	Snapshots *int64 `json:"snapshots" quota:"volume snapshots"`
	Gigabytes *int64 `json:"gigabytes" quota:"volume gigabytes" as:"GiB"`
}

type quotas struct {
	classQuotas
	Networks           *int64 `json:"networks" quota:"network network"`
	Subnets            *int64 `json:"subnets" quota:"network subnet"`
	SubnetPools        *int64 `json:"subnet_pools" quota:"network subnetpool"`
	Ports              *int64 `json:"ports" quota:"network port"`
	Routers            *int64 `json:"routers" quota:"network router"`
	FloatingIPs        *int64 `json:"floating_ips" quota:"network floatingip"`
	SecurityGroups     *int64 `json:"security_groups" quota:"network security_group"`
	SecurityGroupRules *int64 `json:"security_group_rules" quota:"network security_group_rule"`
	RBACPolicies       *int64 `json:"rbac_policies" quota:"network rbac_policy"`
	LoadBalancers      *int64 `json:"load_balancers" quota:"load-balancer loadbalancer"`
	Listeners          *int64 `json:"listeners" quota:"load-balancer listener"`
	BalancerPools      *int64 `json:"load_balancer_pools" quota:"load-balancer pool"`
	BalancerMembers    *int64 `json:"load_balancer_members" quota:"load-balancer member"`
	HealthMonitors     *int64 `json:"health_monitors" quota:"load-balancer healthmonitor"`
	L7Policies         *int64 `json:"l7_policies" quota:"load-balancer l7policy"`
	L7Rules            *int64 `json:"l7_rules" quota:"load-balancer l7rule"`
	Secrets            *int64 `json:"secrets" quota:"key-manager secrets"`
	SecretContainers   *int64 `json:"secret_containers" quota:"key-manager containers"`

	Devices     map[string]*int64        `json:"devices" quota:"devices" doc:"Limits by the devices' alias."`
	VolumeTypes map[string]storageQuotas `json:"volume_types" keys:"volume_types" doc:"Limits by volume type."`
}

// eachLimit calls do for the single limits of the struct that q points to.
func eachLimit(q any, do func(service string, name cluster.QuotaName, limit **int64)) {
	v := reflect.ValueOf(q).Elem()
	for _, f := range fieldsOf(v.Type()) {
		if service, name, ok := strings.Cut(f.tag.Get("quota"), " "); ok {
			do(service, cluster.QuotaName(name), v.FieldByIndex(f.index).Addr().Interface().(**int64))
		}
	}
}

// ownLimit returns a limit that is stored, even if it equals the default, and otherwise nil.
func ownLimit(stored map[cluster.QuotaName]int64, name cluster.QuotaName) *int64 {
	if n, ok := stored[name]; ok {
		return &n
	}
	return nil
}

// readLimits sets the limits of q that are stored.
func readLimits(q any, stored map[cluster.QuotaName]int64) {
	eachLimit(q, func(_ string, name cluster.QuotaName, to **int64) { *to = ownLimit(stored, name) })
}

func getQuotas(v *cluster.View, p cluster.ProjectID) (out quotas) {
	stored, ok := v.Quota(p)
	if !ok {
		return out
	}
	readLimits(&out, stored.Limits)
	out.Devices, out.VolumeTypes = map[string]*int64{}, map[string]storageQuotas{}
	for name, n := range stored.Limits {
		if alias, ok := strings.CutPrefix(string(name), string(cluster.QuotaDevicePrefix)); ok {
			out.Devices[alias] = &n
		}
	}
	for _, t := range v.VolumeTypes() {
		var q storageQuotas
		eachLimit(&q, func(_ string, name cluster.QuotaName, to **int64) { *to = ownLimit(stored.Limits, name.For(t)) })
		if q != (storageQuotas{}) {
			out.VolumeTypes[t.Name] = q
		}
	}
	return out
}

// limitChanges has the limits to set, by service and by their names in its API. nil removes one.
type limitChanges map[string]object

func (l limitChanges) add(service, name string, have, want *int64) {
	if !reflect.DeepEqual(have, want) {
		if l[service] == nil {
			l[service] = object{}
		}
		l[service][name] = want
	}
}

// addAll adds the single limits that differ between two structs, with a suffix to their names.
func (l limitChanges) addAll(have, want any, suffix string) {
	before := map[cluster.QuotaName]*int64{}
	eachLimit(have, func(_ string, name cluster.QuotaName, limit **int64) { before[name] = *limit })
	eachLimit(want, func(service string, name cluster.QuotaName, limit **int64) {
		l.add(service, string(name)+suffix, before[name], *limit)
	})
}

func (c *client) putQuotas(id string, have, want quotas) {
	changes := limitChanges{}
	changes.addAll(&have, &want, "")
	for _, alias := range keysOfBoth(have.Devices, want.Devices) {
		changes.add("compute", string(cluster.QuotaDevicePrefix)+alias, have.Devices[alias], want.Devices[alias])
	}
	for _, name := range keysOfBoth(have.VolumeTypes, want.VolumeTypes) {
		changes.addAll(new(have.VolumeTypes[name]), new(want.VolumeTypes[name]), "_"+name)
	}
	if changes["key-manager"] != nil { // Its request replaces both limits.
		changes["key-manager"] = object{"secrets": want.Secrets, "containers": want.SecretContainers}
	}
	for _, s := range [][3]string{
		{"compute", "/v2.1/os-quota-sets/", "quota_set"}, {"volume", "/v3/os-quota-sets/", "quota_set"}, {"network", "/v2.0/quotas/", "quota"},
		{"load-balancer", "/v2/lbaas/quotas/", "quota"}, {"key-manager", "/v1/project-quotas/", "project_quotas"},
	} {
		if limits := changes[s[0]]; limits != nil {
			c.do("PUT", "/"+s[0]+s[1]+id, object{s[2]: limits})
		}
	}
}

func defaultQuotaKind() *kind {
	return withType(&kind{
		key: "default_quotas", noun: "default quotas", doc: "The quotas of projects that have none of their own.", single: true, names: theOnlyOne,
	}, access[classQuotas]{
		get: func(v *cluster.View, _ string) (out classQuotas, _ string) {
			if class, ok := v.QuotaClass(cluster.DefaultQuotaClass); ok {
				readLimits(&out, class.Limits)
			}
			return out, cluster.DefaultQuotaClass
		},
		put: func(c *client, _, id string, have, want classQuotas) {
			changes := limitChanges{}
			changes.addAll(&have, &want, "")
			for _, s := range [][2]string{{"compute", "/v2.1"}, {"volume", "/v3"}} {
				if limits := changes[s[0]]; limits != nil {
					c.do("PUT", "/"+s[0]+s[1]+"/os-quota-class-sets/"+id, object{"quota_class_set": limits})
				}
			}
		},
	})
}

package cluster

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"sync"
)

// auditedType lists the fields of a record whose values events show. A field that is not listed never
// reaches the log.
type auditedType struct {
	record reflect.Type
	fields func() []auditedField          // resolved on first use, because every command of the program would pay for it
	find   func(t *tables, id string) any // nil: the record is that of the event's object
}

type auditedField struct {
	name          string
	path          [][]int // for reflect.Value.FieldByIndex; each but the last may lead to a pointer
	secret, admin bool
}

// audited declares the fields of the type that record points to. Each word is a path of JSON names,
// after an optional "name=". A "!" in front hides the values, and a "#" leaves the field to
// administrators. A struct stands for all of its fields, so list those of one that may gain a secret.
func audited(record any, words string) auditedType {
	t := reflect.TypeOf(record)
	return auditedType{record: t, fields: sync.OnceValue(func() []auditedField { return auditedFields(t, words) })}
}

func auditedFields(record reflect.Type, words string) (fields []auditedField) {
	for word := range strings.FieldsSeq(words) {
		name, path, renamed := strings.Cut(strings.TrimLeft(word, "!#"), "=")
		if !renamed {
			path = name
		}
		f, at := auditedField{name: name, secret: word[0] == '!', admin: word[0] == '#'}, record
		for part := range strings.SplitSeq(path, ".") {
			if at.Kind() == reflect.Pointer {
				at = at.Elem()
			}
			all := reflect.VisibleFields(at)
			i := slices.IndexFunc(all, func(f reflect.StructField) bool { return jsonName(f) == part })
			if i < 0 {
				panic(fmt.Sprintf("cluster: %s has no field %s", record, path))
			}
			f.path, at = append(f.path, all[i].Index), all[i].Type
		}
		fields = append(fields, f)
	}
	return fields
}

// from sets where the record comes from. find may return a nil pointer.
func (a auditedType) from(find func(t *tables, id string) any) auditedType {
	a.find = find
	return a
}

// auditedObject is describeObject with the values that the request's event may show.
func (t *tables) auditedObject(a *Audit, id string) eventObject {
	o := t.describeObject(a.ObjectType, id)
	kind, ok := auditedTypes[a.Action]
	if !ok {
		kind, ok = auditedTypes[a.ObjectType]
	}
	if !ok || !t.allKnow(commandSet17) {
		return o
	}
	if kind.find != nil {
		o.record = kind.find(t, o.id)
	}
	if reflect.TypeOf(o.record) != kind.record {
		return o
	}
	o.values = make([]auditedValue, 0, len(kind.fields()))
	for _, f := range kind.fields() {
		v := reflect.ValueOf(o.record)
		for _, index := range f.path {
			if v = reflect.Indirect(v); v.IsValid() {
				v = v.FieldByIndex(index)
			}
		}
		if v.IsValid() && (a.Admin || !f.admin) {
			o.values = flattenValue(o.values, f.name, v, f.secret)
		}
	}
	return o
}

func orNil[T any](record *T, _ bool) any { return record }

const (
	namedFields    = "name description "
	balancerFields = namedFields + "down tags "
	providerFields = `display_name disabled issuer client_id !client_secret !ca audiences scopes user_claim groups_claim mappings
		authorization_ttl directory.schema directory.urls directory.bind_dn !directory.bind_password directory.base_dn
		directory.group_base_dn directory.user_attribute directory.user_filter directory.recheck`
)

// auditedTypes has the fields for an action, or else for a type of object.
var auditedTypes = map[string]auditedType{
	"server": audited(&auditedServer{}, `name=is.spec.name description=is.spec.description hostname=is.spec.hostname project=is.project
		state=is.wanted flavor image=is.spec.image key_name=is.spec.key_name !user_data=is.spec.user_data !password=is.spec.admin_pass
		metadata=is.spec.metadata tags=is.spec.tags locked_by=is.spec.locked lock_reason=is.spec.lock_reason properties=is.spec.boot.properties
		access_ipv4 access_ipv6 zone=is.spec.scheduling.zone server_group=is.spec.scheduling.group addresses floating_ips security_groups volumes media
		#operators #requested_host`).from((*tables).auditedServer),
	"server_group":    audited(&ServerGroup{}, "name policy max_per_host"),
	"server_snapshot": audited(&ServerSnapshot{}, namedFields+"server"),
	"flavor":          audited(&Flavor{}, namedFields+"vcpus memory_mib disk_gib ephemeral_gib swap_mib private disabled access extra_specs"),
	"image":           audited(&Image{}, "name owner status visibility format protected hidden tags properties members"),

	"volume": audited(&Volume{}, namedFields+`project size_gib type retype.type metadata bootable=traits.bootable read_only=traits.read_only
		encrypted=traits.encrypted status group source.image source.snapshot source.volume image_metadata`),
	"volume_snapshot":   audited(&VolumeSnapshot{}, namedFields+"volume size_gib status metadata"),
	"volume_type":       audited(&VolumeType{}, namedFields+"private projects extra_specs=specs encryption qos"),
	"volume_group":      audited(&VolumeGroup{}, namedFields+"type volume_types"),
	"volume_group_type": audited(&VolumeGroupType{}, namedFields+"private specs"),
	"qos_spec":          audited(&Qos{}, "name consumer specs"),
	"disk_move":         audited(&DiskMove{}, "server=instance disk from to=to.pool state"),
	"ceph_pool":         audited(&CephPool{}, "name monitors pool user !key namespace data_pool"),
	"storage_pool": audited(&StoragePool{}, "name kind directories wwid=lun.wwid").
		from(func(t *tables, id string) any { return orNil(t.storagePools.Get(id)) }),

	"backup":          audited(&Backup{}, namedFields+"source=source.id target metadata protected_until=protection.until"),
	"backup_schedule": audited(&BackupSchedule{}, "name target of calendar time_zone keep disabled managed options snapshots"),
	"backup_target": audited(&BackupTarget{}, `name default dir s3.url s3.region !s3.access_key !s3.secret_key !s3.ca_cert s3.proxy
		read_only verify_days policy`),

	"network": audited(&Network{}, namedFields+`mtu down shared external port_security tags dns_domain qos_policy unmanaged
		#network_type=type #physical_network=physical #segment`),
	"subnet": audited(&Subnet{}, namedFields+"network cidr gateway pools dns routes dhcp tags address_mode ra_mode"),
	"port": audited(&Port{}, namedFields+`network mac fixed_ips down port_security device device_owner security_groups=groups no_groups
		address_pairs dhcp_options dns_name qos_policy model tags #binding`),
	"router":         audited(&Router{}, namedFields+"down tags interfaces gateway=gateway.network snat=gateway.snat routes"),
	"floating_ip":    audited(&FloatingIP{}, "address description network port=target fixed_address forwardings qos_policy tags dns_name"),
	"security_group": audited(&SecurityGroup{}, namedFields+"stateless tags"),
	"security_group_rule": audited(&auditedRule{}, `direction=is.direction ethertype=is.ethertype protocol port_min=is.port_min
		port_max=is.port_max remote description=is.description security_group=is.group`).from((*tables).auditedRule),
	"address_group": audited(&AddressGroup{}, namedFields+"addresses tags"),
	"subnet_pool":   audited(&SubnetPool{}, namedFields+"prefixes min_bits max_bits default_bits quota shared default scope tags"),
	"address_scope": audited(&AddressScope{}, "name ip_version shared"),
	"rbac_policy":   audited(&RBACPolicy{}, "type object action target"),
	"qos_policy":    audited(&QoSPolicy{}, namedFields+"shared default rules tags"),
	"trunk":         audited(&Trunk{}, namedFields+"locked parent subports tags"),
	"network_log":   audited(&NetworkLog{}, namedFields+"disabled security_group=group port"),

	"load_balancer":        audited(&LoadBalancer{}, balancerFields+"provider flavor network address"),
	"load_balancer_flavor": audited(&BalancerFlavor{}, namedFields+"profile disabled"),
	"listener": audited(&BalancerListener{}, balancerFields+`protocol port pool allowed connection_limit client_timeout member_timeout
		connect_timeout headers !tls`).from((*tables).auditedBalancerPart),
	"pool":        audited(&BalancerPool{}, balancerFields+"protocol algorithm persistent cookie_name").from((*tables).auditedBalancerPart),
	"pool_member": audited(&BalancerMember{}, balancerFields+"pool address port weight backup monitor_address monitor_port").from((*tables).auditedBalancerPart),
	"health_monitor": audited(&BalancerMonitor{}, balancerFields+"pool type delay timeout rise fall method !path codes").
		from((*tables).auditedBalancerPart),
	"l7policy":             audited(&BalancerPolicy{}, balancerFields+"listener action pool url code").from((*tables).auditedBalancerPart),
	"pool.update_members":  auditedBalancerLists,
	"l7policy.add_rule":    auditedBalancerLists,
	"l7policy.set_rule":    auditedBalancerLists,
	"l7policy.remove_rule": auditedBalancerLists,

	"project":                            audited(&Project{}, namedFields+"domain parent disabled tags options"),
	"project.update_quota":               auditedQuotas,
	"project.reset_quota":                auditedQuotas,
	"project.update_default_volume_type": auditedQuotas,
	"project.remove_default_volume_type": auditedQuotas,
	"user":                               audited(&User{}, namedFields+"domain email disabled default_project options !password=password_hash"),
	"group":                              audited(&UserGroup{}, namedFields+"domain"),
	"role":                               audited(&Role{}, namedFields+"domain implies"),
	"domain":                             audited(&Domain{}, namedFields+"disabled"),
	"application_credential":             audited(&Credential{}, namedFields+"project roles expires unrestricted access_rules"),
	"secret":                             audited(&Secret{}, "name type expires !payload !metadata"),
	"secret_container":                   audited(&SecretContainer{}, "name type"),
	"identity_provider":                  auditedProvider,
	"directory":                          auditedProvider,
	"trust": audited(&Trust{}, "trustor trustee project roles impersonation expires").
		from(func(t *tables, id string) any { return orNil(t.trusts.Get(TrustID(id))) }),
	"credential": audited(&UserCredential{}, "user project type !blob").
		from(func(t *tables, id string) any { return orNil(t.userCredentials.Get(id)) }),
	"endpoint": audited(&Endpoint{}, "service region interface url disabled").
		from(func(t *tables, id string) any { return orNil(t.endpoints.Get(id)) }),
	"service": audited(&Service{}, "type name disabled").from(func(t *tables, id string) any { return orNil(t.services.Get(id)) }),
	"region":  audited(&Region{}, "description parent").from(func(t *tables, id string) any { return orNil(t.regions.Get(id)) }),

	"node": audited(&Node{}, `name address zone voter disabled=service.disabled reason=service.reason draining=service.draining
		forced_down=service.forced_down`),
	"node.update_bmc": auditedBMC,
	"node.remove_bmc": auditedBMC,
	"aggregate":       audited(&Aggregate{}, "name hosts metadata"),
	"webhook":         audited(&Webhook{}, "name !url !secret actions format failed_only !headers !ca mail.from mail.to"),
	"join_token": audited(&JoinToken{}, "uses expires zone").
		from(func(t *tables, id string) any { return orNil(t.joinTokens.Get(TokenID(id))) }),
	"cluster.update_settings": audited(&Settings{}, `lease restarts reserve_nodes no_reserve survive_zone survive_host
		guest_overhead_mib pack neutron_defaults api_address tunnel plain_volume_keys
		custom_sizes rebalance cold_start_wait replica_builds scrubs recycle_bin dns_zone`).from(func(t *tables, _ string) any { return new(t.chosen()) }),
	"cluster.offer_devices":    auditedHosts,
	"cluster.withdraw_devices": auditedHosts,
	"compute_service":          auditedHosts,
	"quota_class":              auditedClasses,

	"cluster.update_certificate": auditedCertificate,
	"cluster.remove_certificate": auditedCertificate,
}

// These are for several actions, or need more than one record.
var (
	auditedProvider = audited(&IdentityProvider{}, providerFields).from(func(t *tables, id string) any { return orNil(t.identityProviders.Get(id)) })
	auditedBMC      = audited(&BMC{}, "address user !password !ca fingerprint power_off delay").
			from(func(t *tables, id string) any { return orNil(t.bmcs.Get(NodeID(id))) })
	auditedBalancerLists = audited(&LoadBalancer{}, "members !rules").
				from(func(t *tables, id string) any { return orNil(named(&t.loadBalancersWith, &t.loadBalancers, id)) })
	auditedQuotas  = audited(&auditedLimits{}, "quota default_volume_type").from((*tables).auditedLimits)
	auditedClasses = audited(&auditedLimits{}, "quota").from((*tables).auditedClassLimits)
	auditedHosts   = audited(&auditedNodes{}, "disabled reason forced_down devices").from((*tables).auditedNodes)

	auditedCertificate = audited(&APICertificate{}, "fingerprint expires").
				from(func(t *tables, _ string) any { return orNil(t.apiCertificates.Get("")) })
)

package compute

import (
	"cmp"
	"crypto/rand"
	"maps"
	"math/big"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/osapi"
	"github.com/kilonova/kilonova/httpapi/rest"
)

const (
	// maxTogether is how many servers one request can make. They go into one command.
	maxTogether = 1000

	// ownDescriptions is the microversion from which on a server has the description that it is given. Before, it is its name.
	ownDescriptions version = 19

	passwordLength = 12
	passwordChars  = "23456789ABCDEFGHJKLMNPQRSTUVWXYZabcdefghijkmnopqrstuvwxyz" // none that look alike
	reservedChars  = "abcdefghijklmnopqrstuvwxyz0123456789"
)

// order is a request for servers on its way to a command.
type order struct {
	*call
	body  *createBody
	want  *createServer
	image *cluster.Image
	spec  cluster.Spec
	nics  []nic
	count int
	least int // of them have to find a node, or none is built

	floating bool // each server gets a floating IP
	groups   []cluster.SecurityGroupID
	firmware *cluster.FirmwareState
	template *cluster.Image

	root      *blockDevice    // the volume that the server boots from; nil: it boots from its image
	local     *blockDevice    // the image that it boots from, when the mapping names it
	installer *blockDevice    // the ISO image in the first drive, beside a root volume
	drivers   cluster.ImageID // the ISO image in the second drive
	devices   []*blockDevice
	blanks    []*blockDevice // local disks that begin empty

	check *serverCheck // set in a dry run, whose steps must not propose anything
}

var errNoProject = cluster.Errorf(cluster.Forbidden, "Policy doesn't allow os_compute_api:servers:create to be performed.")

func (c *call) createServer() error {
	if c.Caller.Project == nil {
		return errNoProject
	}
	body, err := c.decodeCreate()
	if err != nil {
		return err
	}
	o := &order{call: c, body: &body, want: &body.Server}
	if err := o.decide(); err != nil {
		return err
	}
	res, err := c.Change(o.command())
	if err != nil {
		return err
	}
	return o.answer(res)
}

// decide checks the request, and works out all that its command needs.
func (o *order) decide() error {
	for _, step := range []func() error{o.refuseUnsupported, o.readTemplate, o.describe, o.readFirmwareState, o.readDevices, o.chooseImage,
		o.takeTemplateHardware, o.overrideImageProperties, o.chooseArchitecture, o.chooseHypervisor, o.chooseFlavor, o.takeTemplateLayout, o.mayReplicate,
		o.chooseKey, o.schedule, o.chooseHardware, o.takeTemplateFirmware, o.chooseDrivers, o.chooseNetworks, o.chooseFloatingNIC,
		o.countServers, o.chooseGroups, o.chooseConfigDrive} {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}

// refuseUnsupported refuses what would otherwise be accepted and ignored.
func (o *order) refuseUnsupported() error {
	if len(o.want.Certificates) > 0 {
		return bad("trusted_image_certificates are not supported.")
	}
	return nil
}

// describe takes over what needs no look at the state.
func (o *order) describe() error {
	w := o.want
	if limit := o.metadataLimit(); limit >= 0 && int64(len(w.Metadata)) > limit {
		return tooMuchMetadata(limit)
	}
	if err := o.checkOwnKeys(nil, w.Metadata); err != nil {
		return err
	}
	o.spec = cluster.Spec{Name: w.Name, Description: w.Description, Metadata: w.Metadata, Tags: sortedTags(w.Tags),
		Access: [2]string{canonicalIP(w.AccessIPv4), canonicalIP(w.AccessIPv6)}, DiskConfig: cmp.Or(w.DiskConfig, "MANUAL"), KeyName: w.KeyName,
		Reservation: "r-" + randomText(8, reservedChars)}
	if o.Version < ownDescriptions {
		o.spec.Description = w.Name
	}
	o.spec.Boot.ConfigDrv = w.ConfigDrive != nil && bool(*w.ConfigDrive)
	if w.AdminPass != nil {
		o.spec.AdminPass = *w.AdminPass
	} else {
		o.spec.AdminPass = randomText(passwordLength, passwordChars)
	}
	data, err := decodeUserData(w.UserData)
	if err != nil {
		return err
	}
	o.spec.UserData = data
	o.spec.Files, err = o.files(w.Personality)
	return err
}

// sortedTags gives the tags in order, which is how they are kept.
func sortedTags(tags []string) []string {
	tags = slices.Clone(tags)
	slices.Sort(tags)
	return slices.Compact(tags)
}

// randomText draws n characters.
func randomText(n int, from string) string {
	b := make([]byte, n)
	for i := range b {
		k, err := rand.Int(rand.Reader, big.NewInt(int64(len(from))))
		if err != nil {
			panic("compute: failed to read random bytes: " + err.Error()) // crypto/rand promises that there is
		}
		b[i] = from[k.Int64()]
	}
	return string(b)
}

// chooseKey takes over the public key, so that the server keeps it when the key pair goes.
func (o *order) chooseKey() error {
	if o.spec.KeyName == "" {
		return nil
	}
	k, ok := o.View.KeyPair(o.Caller.User.ID, o.spec.KeyName)
	if !ok {
		return bad("Invalid key_name provided.")
	}
	o.spec.PublicKey = k.PublicKey
	return nil
}

// schedule takes over where the server is to go.
func (o *order) schedule() error {
	if err := o.View.CheckMachineType(o.spec.Boot.Properties); err != nil {
		return err
	}
	w, s := o.want, &o.spec.Scheduling
	zone, forced, _ := strings.Cut(w.Zone, ":")
	s.Zone = zone
	if forced != "" {
		if err := o.allow("servers:create:forced_host", admin); err != nil {
			return err
		}
		host, node, _ := strings.Cut(forced, ":")
		s.Host, s.Forced = cmp.Or(host, node), true
		if node != "" && node != s.Host {
			return bad("No valid host was found. %s is not the hypervisor of host %s.", node, host)
		}
	}
	if w.Host != "" || w.Hypervisor != "" {
		if err := o.allow("compute:servers:create:requested_destination", admin); err != nil {
			return err
		}
		if s.Forced {
			return bad("Only one of availability_zone with a host and host or hypervisor_hostname can be given.")
		}
		s.Host = cmp.Or(w.Host, w.Hypervisor)
		if w.Hypervisor != "" && w.Hypervisor != s.Host {
			return bad("No valid host was found. %s is not the hypervisor of host %s.", w.Hypervisor, w.Host)
		}
	}
	if s.Host != "" {
		if n, ok := o.View.NodeNamed(s.Host); !ok || n.Witness {
			return bad("Compute host %s could not be found.", s.Host)
		}
	}
	if s.Zone != "" && !slices.Contains(o.zones(), s.Zone) {
		return bad("The requested availability zone is not available")
	}
	return o.readHints()
}

// zones are the availability zones that have a node which takes servers.
func (c *call) zones() []string {
	seen := map[string]bool{}
	for n := range c.View.Hypervisors() {
		if !n.Service.Disabled && !n.Service.Draining {
			seen[c.View.ZoneOf(n)] = true
		}
	}
	return slices.Sorted(maps.Keys(seen))
}

// countServers decides how many servers are made: as many of max_count as the quota has room for, but not fewer than
// min_count.
func (o *order) countServers() error {
	least, most := 1, 1
	if o.want.Min != nil {
		least = int(*o.want.Min)
		most = least
	}
	if o.want.Max != nil {
		most = int(*o.want.Max)
		if o.want.Min == nil {
			least = 1
		}
	}
	switch {
	case least > most:
		return bad("min_count must be <= max_count")
	case most > maxTogether:
		return rest.InvalidField("max_count", "Value: %d. %d is greater than the maximum of %d", most, most, maxTogether).
			Plainly("At most %d servers can be created at once.", maxTogether)
	}
	if most > 1 {
		if o.want.Hostname != "" {
			return bad("Unable to allocate a single hostname to multiple instances")
		}
		if err := o.refuseShared(); err != nil {
			return err
		}
		if err := o.refuseSharedVolumes(); err != nil {
			return err
		}
	}
	o.least, o.count = least, max(least, min(most, o.room()))
	return nil
}

// room is how many servers of the order the quotas of the project and of the user still have room for.
func (o *order) room() int {
	room := int64(maxTogether)
	project := o.Caller.ProjectID()
	for name, each := range map[cluster.QuotaName]int64{
		cluster.QuotaInstances: 1, cluster.QuotaCores: o.spec.Flavor.VCPUs, cluster.QuotaRAM: o.spec.Flavor.MemoryMiB,
	} {
		for _, who := range []quotaOwner{{project: project}, {project, o.Caller.User.ID}} {
			if limit := who.limit(o.View, name); limit >= 0 && each > 0 {
				room = min(room, max(0, limit-who.used(o.View, name))/each)
			}
		}
	}
	return int(room)
}

// command makes the command. Everything random is drawn here.
func (o *order) command() *cluster.CreateInstances {
	op := &cluster.CreateInstances{Request: o.Caller.RequestID, Project: o.Caller.ProjectID(), User: o.Caller.User.ID, Spec: o.spec}
	op.Stopped, op.Firmware, op.Drivers = bool(o.want.Stopped), o.firmware, o.drivers
	if o.installer != nil {
		op.Installer = cluster.ImageID(o.installer.UUID)
	}
	if o.least > 1 {
		op.Least = o.least
	}
	for i := range o.count {
		item := cluster.NewInstance{ID: cluster.InstanceID(rest.NewUUID()), Name: o.spec.Name, Hostname: o.want.Hostname}
		suffix := ""
		if o.count > 1 {
			suffix = "-" + strconv.Itoa(i+1)
			item.Name += suffix
		}
		if item.Hostname == "" {
			item.Hostname = osapi.Hostname(o.spec.Name, suffix, item.ID)
		}
		for _, n := range o.nics {
			item.Ports = append(item.Ports, o.port(n))
		}
		item.Volumes = o.volumes(item.Name)
		op.Items = append(op.Items, item)
		op.FloatingIPs = append(op.FloatingIPs, o.floatingIPs(item.Ports)...)
	}
	op.Spec.Hostname = op.Items[0].Hostname
	return op
}

// answer shows the first of the servers that were made, or the reservation of all.
func (o *order) answer(res cluster.Result) error {
	if len(res.IDs) == 0 {
		return cluster.Errorf(cluster.Internal, "the create command returned no servers")
	}
	id := res.IDs[0]
	in, ok := o.View.Instance(cluster.InstanceID(id))
	if ok { // else it is gone already, and this is a repetition
		o.spec.AdminPass, o.spec.Reservation, o.spec.DiskConfig = in.Spec.AdminPass, in.Spec.Reservation, in.Spec.DiskConfig
	}
	var j writer
	if o.want.Reservation {
		j.open('{').field("reservation_id", o.spec.Reservation).close('}')
		return o.send(http.StatusAccepted, &j)
	}
	self := o.links.self + "/servers/" + id
	j.open('{').key("server").open('{').field("id", id).key("links").open('[')
	writeLink(&j, "self", self)
	writeLink(&j, "bookmark", o.links.bookmark+"/servers/"+id)
	j.close(']').field("OS-DCF:diskConfig", o.spec.DiskConfig).key("security_groups").open('[')
	for _, name := range o.groupNames() {
		j.open('{').field("name", name).close('}')
	}
	j.close(']').field("adminPass", o.spec.AdminPass).close('}').close('}')
	o.W.Header().Set("Location", self)
	return o.send(http.StatusAccepted, &j)
}

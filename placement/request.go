package placement

import (
	"cmp"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/kilonova/kilonova/cluster"
)

// maxHolders limits how many nodes are looked at because they have the image.
const maxHolders = 8

// Request is one instance that looks for a node. Make it with newRequest or ForInstance.
type Request struct {
	Resources cluster.Resources
	Host      string           // only the node of this name; "": any
	Forced    bool             // with Host: every filter but capacity is left out, as for Nova's "zone:host"
	GoesOn    bool             // with Host: the instance goes on there from a copy of its disks, also when the node takes no new ones
	Holders   []cluster.NodeID // nodes that have the image already
	Avoid     []cluster.NodeID // nodes that are ruled out: they were tried, or the instance shall leave them

	Instance cluster.InstanceID // who asks; "": nobody in particular

	// Otherwise is what is asked for when no node will do: the instance's volumes are brought to it. nil: nothing else. Whoever chooses asks
	// again with it.
	Otherwise *Request

	needs  needs
	key    string  // equal for two requests whose needs are
	wishes *wishes // nil: none

	pools  cluster.PoolSpace // in named pools; Resources.DiskGiB is in the default one
	copies bool              // see cluster.NodePools.ForCopies

	hardware *cluster.HardwareNeeds // nil: none
	ifEmpty  bool                   // a node will do that could provide the hardware without its other instances
	failover bool                   // the instance's node is dead; see room
}

// room returns what must be free on a node. A failover that needs no new disk space also fits on a
// node whose disk is overcommitted.
func (r *Request) room() room {
	need := roomFor(r.Resources)
	if r.failover && need.disk == 0 {
		need.disk = math.MinInt32
	}
	return need
}

// needs is what a request demands of a node's facts.
type needs struct {
	zone       string
	notZone    string   // "": none is ruled out
	traits     []string // required; sorted, as are all the lists here
	forbidden  []string
	resources  []string // resource classes beyond vCPU, memory and disk
	capable    []capability
	aggregate  []capability // of the metadata of aggregates
	arch       string       // canonical, or unnamedArch; "": any
	hypervisor string       // lower case; "": any
	version    string       // of the hypervisor, e.g. ">=6.0,<9"; "": any
	mode       string       // lower case; "": any
	bus        string       // see cluster.Capabilities.Bus
	features   []cluster.FeatureNeed
	labels     []string
	free       []string // see cluster.FreeHardware.Labels
	machine    string   // machine type or alias; "": any
	large      largeGuest
	cpu        cluster.CPUFlags
	live       *liveNeeds // nil: the guest does not migrate live
}

// unnamedArch is the architecture of an image that names none. It runs on any host but an arm64 one;
// see cluster.View.WithArchitecture.
const unnamedArch = "unnamed"

// capability is one requirement of ComputeCapabilitiesFilter or AggregateInstanceExtraSpecsFilter.
type capability struct{ path, want string }

// newRequest reads what a specification asks of a node: its flavor's size and extra specs, its image's properties, its
// scheduling wishes. Labels are the provider networks that its ports are on; holders are the nodes that have its image.
func newRequest(spec *cluster.Spec, labels []string, holders []cluster.NodeID) Request {
	r := Request{
		Resources: spec.Resources(),
		Host:      spec.Scheduling.Host,
		Forced:    spec.Scheduling.Forced && spec.Scheduling.Host != "",
		Holders:   holders[:min(len(holders), maxHolders)],
	}
	n := &r.needs
	n.zone = spec.Scheduling.Zone
	n.labels = slices.Compact(slices.Sorted(slices.Values(labels)))
	n.readExtraSpecs(spec.Flavor.ExtraSpecs)
	n.readImage(spec.Boot.Properties)
	n.readHardware(spec)
	n.large = largeGuestOf(spec)
	if r.hardware = spec.HardwareNeeds(); r.hardware != nil {
		n.free = r.hardware.Labels()
	}
	n.sort()
	r.key = n.encode()
	return r
}

// ForInstance makes the request of an instance that waits for a node.
func ForInstance(v *cluster.View, in *cluster.Instance) Request {
	if in.Status.VM == cluster.VMOffloaded { // it comes back to where an operator wants it now, or to any host: the one that it was made for may be gone
		back := *in
		back.Spec.Scheduling.Host, back.Spec.Scheduling.Forced = in.Mode.Host, false
		in = &back
	}
	return withoutVolumes(v, in).withVolumes(v, v.VolumeNeeds(in.ID)).withMachineType(in, false)
}

// ForStandbyCopy makes the request of a standby's server that is to be fetched to another node with its volumes.
// An affinity group follows its first member, and the copy of a dead node leaves a group that has no node left.
func ForStandbyCopy(v *cluster.View, in *cluster.Instance, volumes cluster.VolumeNeeds) Request {
	next := *in
	if g, ok := v.GroupOf(in); ok && (g.Policy == cluster.Affinity || v.DeclaredDead(in.Node)) {
		next.Spec.Scheduling.Group = ""
	}
	r := withoutVolumes(v, &next).withVolumes(v, volumes)
	r.Avoid = append(r.Avoid, in.Node)
	return r
}

// withoutVolumes is ForInstance as if the instance had no volumes.
func withoutVolumes(v *cluster.View, in *cluster.Instance) Request {
	var networks []cluster.NetworkID
	for _, id := range in.Ports {
		if p, ok := v.Port(id); ok && !p.Binding.Direct {
			networks = appendNetworks(networks, v, p)
		}
	}
	r := newRequest(&in.Spec, labelsOf(v, networks), holdersOf(v, in.Spec.Image))
	if n, ok := v.Node(in.Node); ok && r.needs.arch == unnamedArch && n.Host.Arch == cluster.ArchArm64 {
		// Earlier releases recorded no architecture for such an instance.
		r = r.demanding(nil, func(n *needs) { n.arch = cluster.ArchArm64 })
	}
	r.Instance, r.wishes = in.ID, wishesOf(v, in)
	r.needHardware(v.MoveNeeds(in, &in.Spec.Flavor), in.Node != "")
	if in.Refused() {
		for _, one := range in.Mode.Refusals {
			r.Avoid = append(r.Avoid, one.Node)
		}
	}
	return r
}

// ForCommand makes the requests of all items of a command that creates instances. They share what the items share.
func ForCommand(v *cluster.View, c *cluster.CreateInstances) []Request {
	w := wishesOf(v, &cluster.Instance{Project: c.Project, Spec: c.Spec})
	rs := make([]Request, len(c.Items))
	for i := range rs {
		rs[i] = forItem(v, c, i)
		rs[i].wishes = w
	}
	return rs
}

// forItem is forCreate without the wishes.
func forItem(v *cluster.View, c *cluster.CreateInstances, item int) Request {
	var networks []cluster.NetworkID
	var direct []cluster.PortID
	for _, p := range c.Items[item].Ports {
		switch {
		case p.New != nil:
			networks = append(networks, p.New.Network)
		case p.Existing != "":
			if port, ok := v.Port(p.Existing); ok && port.Binding.Direct {
				direct = append(direct, port.ID)
			} else if ok {
				networks = appendNetworks(networks, v, port)
			}
		}
	}
	r := newRequest(&c.Spec, labelsOf(v, networks), holdersOf(v, c.Spec.Image))
	r.Instance = c.Items[item].ID
	if r.hardware != nil || len(direct) > 0 {
		r.needHardware(v.HardwareNeeds(c.Project, &c.Spec, direct), false)
	}
	return r.withVolumes(v, v.NewVolumeNeeds(c.Items[item].Volumes))
}

// appendNetworks appends the network of a port, and those of its subports.
func appendNetworks(networks []cluster.NetworkID, v *cluster.View, p *cluster.Port) []cluster.NetworkID {
	networks = append(networks, p.Network)
	for _, sub := range v.Subports(p.ID) {
		if port, ok := v.Port(sub.Port); ok {
			networks = append(networks, port.Network)
		}
	}
	return networks
}

// labelsOf returns the labels that a node has exactly if cluster.Node.Reaches holds for each network.
func labelsOf(v *cluster.View, networks []cluster.NetworkID) []string {
	var labels []string
	for _, id := range networks {
		n, ok := v.Network(id)
		if ok && n.Physical != "" {
			labels = append(labels, n.Physical)
		}
		if ok && n.NeedsSwitch() {
			labels = append(labels, switchLabel)
		}
	}
	return labels
}

func holdersOf(v *cluster.View, id cluster.ImageID) []cluster.NodeID {
	if img, ok := v.Image(id); ok && img.Data != nil {
		return img.Data.Nodes
	}
	return nil
}

// readExtraSpecs takes from a flavor what Nova's scheduler would. Keys without a scope, and those of the scope
// "capabilities", go to ComputeCapabilitiesFilter, where a key that hosts do not know removes them all. Keys of other
// scopes (hw, quota, ...) are for the hypervisor.
func (n *needs) readExtraSpecs(specs map[string]string) {
	for k, want := range specs {
		scope, name, scoped := strings.Cut(k, ":")
		switch {
		case k == "hide_hypervisor_id", k == "group_policy": // Nova's own keys without a scope
		case k == "resources:"+cluster.AliasVGPU: // It is among the hardware needs.
		case !scoped:
			n.capable = append(n.capable, capability{k, want})
		case scope == "capabilities":
			n.capable = append(n.capable, capability{name, want})
		case scope == "aggregate_instance_extra_specs":
			n.aggregate = append(n.aggregate, capability{name, want})
		case isGroup(scope, "trait") && cluster.ParseWord(want) == "required":
			n.traits = append(n.traits, name)
		case isGroup(scope, "trait") && cluster.ParseWord(want) == "forbidden":
			n.forbidden = append(n.forbidden, name)
		case isGroup(scope, "resources") && !isOwnResource(name) && want != "0":
			n.resources = append(n.resources, name)
		}
	}
}

// isGroup tells whether a scope is a name, or that name with a group suffix such as "trait1" or "trait_ssd".
func isGroup(scope, name string) bool {
	suffix, ok := strings.CutPrefix(scope, name)
	if !ok || suffix == "" || suffix[0] == '_' {
		return ok
	}
	_, err := strconv.ParseUint(suffix, 10, 32)
	return err == nil
}

// isOwnResource tells whether a resource class is one that every node has; the flavor's own figures count for those.
func isOwnResource(class string) bool {
	return class == "VCPU" || class == "MEMORY_MB" || class == "DISK_GB"
}

// readImage takes from an image's properties what ImagePropertiesFilter and the image's traits ask.
func (n *needs) readImage(properties map[string]string) {
	n.arch = cmp.Or(cluster.ImageArchitecture(properties), unnamedArch)
	n.hypervisor = cluster.ImageHypervisor(properties)
	for k, want := range properties {
		if trait, ok := strings.CutPrefix(k, "trait:"); ok && cluster.ParseWord(want) == "required" {
			n.traits = append(n.traits, trait)
		}
	}
	n.version = firstOf(properties, "img_hv_requested_version", "hypervisor_version_requires")
	n.mode, n.bus = cluster.ImageMode(properties), cluster.HostBus(properties)
	n.machine = cluster.ExplicitMachineType(properties)
}

// readHardware asks for the traits that the guest's firmware and devices need.
func (n *needs) readHardware(spec *cluster.Spec) {
	n.cpu, n.features = spec.Hardware().CPU, spec.FeatureNeeds()
	for _, need := range spec.HostNeeds() {
		if need.Forbidden {
			n.forbidden = append(n.forbidden, need.Trait)
		} else {
			n.traits = append(n.traits, need.Trait)
		}
	}
}

func firstOf(m map[string]string, keys ...string) string {
	for _, k := range keys {
		if s := m[k]; s != "" {
			return s
		}
	}
	return ""
}

func (n *needs) sort() {
	for _, list := range []*[]string{&n.traits, &n.forbidden, &n.resources} {
		slices.Sort(*list)
		*list = slices.Compact(*list)
	}
	for _, list := range [][]capability{n.capable, n.aggregate} {
		slices.SortFunc(list, func(a, b capability) int {
			return strings.Compare(a.path+"\x00"+a.want, b.path+"\x00"+b.want)
		})
	}
}

// encode gives the needs as a key for a map.
func (n *needs) encode() string {
	var b strings.Builder
	for _, s := range []string{n.zone, n.notZone, n.arch, n.hypervisor, n.version, n.mode, n.machine, string(n.cpu.Required), string(n.cpu.Granted), n.live.encode()} {
		writePart(&b, s)
	}
	writePart(&b, n.large.encode())
	writePart(&b, n.bus+strconv.Itoa(len(n.features)))
	for _, need := range n.features {
		writePart(&b, need.Option)
	}
	for _, list := range [][]string{n.traits, n.forbidden, n.resources, n.labels, n.free} {
		writePart(&b, strconv.Itoa(len(list)))
		for _, s := range list {
			writePart(&b, s)
		}
	}
	for _, list := range [][]capability{n.capable, n.aggregate} {
		writePart(&b, strconv.Itoa(len(list)))
		for _, c := range list {
			writePart(&b, c.path)
			writePart(&b, c.want)
		}
	}
	return b.String()
}

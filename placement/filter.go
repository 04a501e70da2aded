package placement

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kilonova/kilonova/cluster"
)

// The names of the filters, as explanations show them.
const (
	filterHost         = "requested_host"
	filterAvoid        = "avoided"
	filterState        = "compute_state"
	filterGroup        = "server_group"
	filterSame         = "same_host"
	filterDifferent    = "different_host"
	filterNear         = "near_host"
	filterZone         = "availability_zone"
	filterAggregates   = "aggregate_instance_extra_specs"
	filterTraits       = "traits"
	filterCapabilities = "compute_capabilities"
	filterImage        = "image_properties"
	filterHypervisor   = "hypervisor"
	filterNetworks     = "networks"
	filterMachineType  = "machine_type"
	filterCPUFlags     = "cpu_flags"
	filterLive         = "live_migration"
	filterCapacity     = "capacity"
	filterHardware     = "dedicated_hardware"
	filterPools        = "pool_space"
)

// scope is what a filter looks at, and so when it has to run.
type scope int

const (
	onNode  scope = iota // which node it is: for each node looked at
	onState              // the state of the node: whenever that changes; the node is open or it is not
	onFacts              // the facts of the class: once for each class and key of needs
	onRoom               // the room that is left: the cell set answers
)

// subject is a node as filters see it.
type subject struct {
	node  *cluster.Node
	hint  Hint
	facts *facts
	free  cluster.Resources

	claims   *groupClaims
	hardware *hostHardware
	pools    *hostPools
}

// filter removes nodes. Its why gives the reason in words that follow the node's name ("short of 2 vCPU"), or "" when the
// node may stay.
type filter struct {
	name  string
	scope scope
	why   func(*Request, subject) string
}

// filters is every filter, in the order in which they are counted.
var filters = []filter{
	{filterHost, onNode, whyHost},
	{filterAvoid, onNode, whyAvoid},
	{filterState, onState, whyState},
	{filterZone, onFacts, whyZone},
	{filterHypervisor, onFacts, whyHypervisor},
	{filterAggregates, onFacts, whyAggregates},
	{filterTraits, onFacts, whyTraits},
	{filterCapabilities, onFacts, whyCapabilities},
	{filterImage, onFacts, whyImage},
	{filterNetworks, onFacts, whyNetworks},
	{filterLive, onFacts, whyLive},
	{filterMachineType, onFacts, whyMachineType},
	{filterCPUFlags, onFacts, whyCPUFlags},
	{filterSame, onNode, whySameHost},
	{filterDifferent, onNode, whyDifferentHost},
	{filterNear, onNode, whyNear},
	{filterGroup, onNode, whyGroup},
	{filterHardware, onNode, whyHardware}, // It comes first, because its reasons say more.
	{filterHardware, onFacts, whyNoneFree},
	{filterCapacity, onRoom, whyCapacity},
	{filterPools, onRoom, whyPools},
}

// applies tells whether a filter is asked for a request at all: a forced host only needs the room, and to keep the policy
// of a server group, because applying the command looks at nothing else. It must also be able to run the guest at all.
func (f *filter) applies(r *Request) bool {
	return !r.Forced || f.scope == onRoom || f.name == filterHost || f.name == filterGroup || f.name == filterLive || f.name == filterMachineType ||
		f.name == filterHardware || f.name == filterHypervisor
}

func whyHost(r *Request, s subject) string {
	if r.Host == "" || r.Host == s.node.Name {
		return ""
	}
	return "is not the requested host " + r.Host
}

func whyAvoid(r *Request, s subject) string {
	if slices.Contains(r.Avoid, s.node.ID) {
		return "is excluded for this request"
	}
	return ""
}

// whyState looks at a node for a request; nil: for any.
func whyState(r *Request, s subject) string {
	n, goesOn := s.node, r != nil && r.GoesOn
	switch {
	case n.Witness:
		return "is a witness"
	case n.Lost != nil:
		return "declared dead"
	case n.Service.ForcedDown:
		return "forced down"
	case n.Service.Draining && !goesOn:
		return "draining"
	case n.Service.Disabled && !goesOn && n.Service.Reason != "":
		return "disabled: " + n.Service.Reason
	case n.Service.Disabled && !goesOn:
		return "disabled"
	case s.hint.Silent && s.hint.SilentFor > 0:
		return fmt.Sprintf("silent for %d s", int64(s.hint.SilentFor.Round(time.Second)/time.Second))
	case s.hint.Silent:
		return "silent"
	case !n.Host.Ready && n.Host.Trouble != "":
		return "has no hypervisor: " + n.Host.Trouble
	case !n.Host.Ready:
		return "has no hypervisor"
	case s.hint.DiskFull:
		return "has a full disk"
	}
	return ""
}

func whyZone(r *Request, s subject) string {
	if (r.needs.zone == "" || r.needs.zone == s.facts.zone) && r.needs.notZone != s.facts.zone {
		return ""
	}
	return "is in zone " + s.facts.zone
}

func whyTraits(r *Request, s subject) string {
	for _, t := range r.needs.traits {
		if !has(s.facts.traits, t) {
			if pool, ok := cluster.PoolWithTrait(t); ok {
				return "has no usable pool " + pool
			}
			return "lacks trait " + t
		}
	}
	for _, t := range r.needs.forbidden {
		if has(s.facts.traits, t) {
			return "has forbidden trait " + t
		}
	}
	for _, class := range r.needs.resources {
		return "has no " + class
	}
	return ""
}

func whyCapabilities(r *Request, s subject) string {
	for _, c := range r.needs.capable {
		have, ok := s.facts.capability(c.path)
		if !ok {
			return "does not report capability " + c.path
		}
		if !satisfies(have, c.want) {
			return fmt.Sprintf("has %s %q, not %q", c.path, have, c.want)
		}
	}
	return ""
}

func whyImage(r *Request, s subject) string {
	if a := r.needs.arch; a != "" && !s.facts.runsArch(a) {
		if a == unnamedArch {
			return fmt.Sprintf("runs %s, and the image has no hw_architecture", s.facts.host.Arch)
		}
		return fmt.Sprintf("runs %s, not %s", s.facts.host.Arch, a)
	}
	if h := r.needs.hypervisor; h != "" && !s.facts.runsType(h) {
		return "does not offer " + h
	}
	if m := r.needs.mode; !s.facts.host.Capabilities.Runs(m) {
		return "does not run guests of mode " + m
	}
	if v := r.needs.version; v != "" && !versionMeets(s.facts.host.Version, v) {
		return "has a hypervisor version that does not match " + v
	}
	return ""
}

// Unsuited says why a node cannot run an image that has these properties, in words that follow the node's name; "" when it can. It is for
// an instance that stays where it is and gets another image.
func Unsuited(n *cluster.Node, properties map[string]string) string {
	var r Request
	r.needs.readImage(properties)
	r.needs.sort()
	s := subject{node: n, facts: factsOf(n, nil)}
	return cmp.Or(whyTraits(&r, s), whyImage(&r, s), whyHypervisor(&r, s), whyMachineType(&r, s))
}

func whyNetworks(r *Request, s subject) string {
	for _, l := range r.needs.labels {
		switch {
		case has(s.facts.labels, l):
		case l == switchLabel:
			return "cannot run private or VLAN networks"
		default:
			return "no bridge " + l
		}
	}
	return ""
}

func whyCapacity(r *Request, s subject) string {
	var short []string
	add := func(need, free int64, unit string) {
		if need > free {
			short = append(short, fmt.Sprintf("%d %s", need-free, unit))
		}
	}
	add(r.Resources.VCPUs, s.free.VCPUs, "vCPU")
	add(r.Resources.MemoryMiB, s.free.MemoryMiB, "MiB")
	if r.room().disk >= 0 {
		add(r.Resources.DiskGiB, s.free.DiskGiB, "GiB disk")
	}
	if len(short) == 0 {
		return ""
	}
	return "short of " + strings.Join(short, ", ")
}

package network

import (
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// physical chooses the provider network of a network that shall be made. In Neutron these are the administrators' alone; here an
// operator may open one to members, who do not name it. An administrator need not name it if there is just one.
func physical(v *cluster.View, c *rest.Caller, label string) (string, error) {
	labels, open := provided(v)
	switch {
	case label != "" && slices.Contains(labels, label):
		return label, nil
	case label != "":
		return "", invalid("physical_network '%s' unknown for provider network; the nodes have %v", label, labels)
	case len(labels) == 0:
		return "", invalid("no node has a provider network: start one with --bridge NETWORK=BRIDGE")
	case !c.Admin() && len(open) == 0:
		return "", deniedAttribute("create_network", "provider:physical_network")
	case !c.Admin():
		return open[0], nil
	case len(labels) == 1:
		return labels[0], nil
	}
	return "", invalid("physical_network required: the nodes have %v", labels)
}

// provided gives the labels of the provider networks that there are, and of those that are open to members: every node that
// has one must say so. Both are sorted.
func provided(v *cluster.View) (labels, open []string) {
	closed := map[string]bool{}
	for n := range v.Nodes() {
		for l := range n.Bridges {
			if !slices.Contains(labels, l) {
				labels = append(labels, l)
			}
			closed[l] = closed[l] || !slices.Contains(n.Open, l)
		}
	}
	slices.Sort(labels)
	for _, l := range labels {
		if !closed[l] {
			open = append(open, l)
		}
	}
	return labels, open
}

// segmentAttributes are what a segment says: the same as a network of one segment says of itself.
var segmentAttributes = []string{"provider:network_type", "provider:physical_network", "provider:segmentation_id"}

// onlySegment takes over what a list of one segment says, which is how Terraform's provider names a provider network. Networks of
// several segments are none that we have.
func (a attributes) onlySegment() error {
	var segments []attributes
	if err := read(a, "segments", &segments); err != nil || len(segments) == 0 {
		return err
	}
	if len(segments) > 1 {
		return invalid("only one segment per network is supported")
	}
	for _, key := range segmentAttributes {
		if a.has(key) {
			return &rest.HTTPError{Status: http.StatusBadRequest, Code: cluster.Invalid, Type: "SegmentsSetInConjunctionWithProviders",
				Message: "Segments and provider values cannot both be set."}
		}
	}
	unknown := slices.Sorted(maps.Keys(segments[0]))
	unknown = slices.DeleteFunc(unknown, func(key string) bool { return slices.Contains(segmentAttributes, key) })
	if len(unknown) > 0 {
		return cluster.Errorf(cluster.Invalid, "Unrecognized attribute(s) '%s'", strings.Join(unknown, ", "))
	}
	if s := segments[0]; s.scalar("provider:network_type") == string(cluster.NetworkVXLAN) && s.scalar("provider:physical_network") == "" {
		delete(s, "provider:physical_network") // gophercloud sends an empty one
	}
	maps.Copy(a, segments[0])
	delete(a, "segments") // an update reads its body again when the network was changed meanwhile
	return nil
}

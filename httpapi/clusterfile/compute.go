package clusterfile

import (
	"fmt"
	"maps"
	"net/url"
	"slices"

	"github.com/kilonova/kilonova/cluster"
)

func nodeID(v *cluster.View, name string) string {
	for n := range v.Hypervisors() {
		if n.Name == name {
			return string(n.ID)
		}
	}
	return ""
}

// nodeKind is no section. It resolves the names of hosts.
func nodeKind() *kind {
	return withType(&kind{key: "hosts", noun: "host", names: func(v *cluster.View) map[string]bool {
		return namesOf(v.Hypervisors(), func(n *cluster.Node) (string, bool) { return n.Name, false })
	}}, access[struct{}]{get: func(v *cluster.View, name string) (struct{}, string) { return struct{}{}, nodeID(v, name) }})
}

type aggregate struct {
	Zone       string            `json:"zone" doc:"The availability zone of its hosts."`
	Hosts      []string          `json:"hosts" ref:"hosts"`
	Properties map[string]string `json:"properties"`
}

const aggregatesPath = "/compute/v2.1/os-aggregates"

func aggregateKind() *kind {
	return withType(&kind{
		key: "aggregates", noun: "aggregate", doc: "Host aggregates.", prunesEarly: true,
		names: func(v *cluster.View) map[string]bool {
			return namesOf(v.Aggregates(), func(a *cluster.Aggregate) (string, bool) { return a.Name, true })
		},
		remove: func(c *client, id string) {
			for a := range c.view().Aggregates() {
				if fmt.Sprint(a.Number) == id {
					have, _ := getAggregate(c.view(), a.Name)
					c.putHosts(id, have.Hosts, nil)
				}
			}
			c.do("DELETE", aggregatesPath+"/"+id, nil)
		},
	}, access[aggregate]{get: getAggregate, put: putAggregate, release: releaseHosts})
}

// releaseHosts takes out the hosts that leave an aggregate, or its zone. A host is in one zone only.
func releaseHosts(have, want aggregate) aggregate {
	leaves := func(host string) bool { return have.Zone != want.Zone || !slices.Contains(want.Hosts, host) }
	have.Hosts = slices.DeleteFunc(slices.Clone(have.Hosts), leaves)
	return have
}

func getAggregate(v *cluster.View, name string) (aggregate, string) {
	a, ok := v.AggregateNamed(name)
	if !ok {
		return aggregate{}, ""
	}
	out := aggregate{Zone: a.Metadata[cluster.ZoneKey], Properties: maps.Clone(a.Metadata)}
	delete(out.Properties, cluster.ZoneKey)
	for _, id := range a.Hosts {
		if n, ok := v.Node(id); ok {
			out.Hosts = append(out.Hosts, n.Name)
		}
	}
	out.Hosts = sorted(out.Hosts)
	return out, fmt.Sprint(a.Number)
}

func putAggregate(c *client, name, id string, have, want aggregate) {
	if _, ok := want.Properties[cluster.ZoneKey]; ok {
		c.refuse("Use the key zone in place of the property %s.", cluster.ZoneKey)
	}
	id = c.save("PUT", aggregatesPath, "aggregate", id, object{}, object{"name": name})
	metadata := object{}
	for key := range have.Properties {
		metadata[key] = nil
	}
	for key, value := range want.Properties {
		if old, ok := have.Properties[key]; ok && old == value {
			delete(metadata, key)
		} else {
			metadata[key] = value
		}
	}
	if want.Zone != have.Zone {
		metadata[cluster.ZoneKey] = orNull(want.Zone)
	}
	if len(metadata) > 0 {
		c.do("POST", aggregatesPath+"/"+id+"/action", object{"set_metadata": object{"metadata": metadata}})
	}
	c.putHosts(id, have.Hosts, want.Hosts)
}

func (c *client) putHosts(aggregate string, have, want []string) {
	eachChange(have, want, func(host string, add bool) {
		action := map[bool]string{true: "add_host", false: "remove_host"}[add]
		c.do("POST", aggregatesPath+"/"+aggregate+"/action", object{action: object{"host": host}})
	})
}

func orNull(text string) any {
	if text == "" {
		return nil
	}
	return text
}

type flavor struct {
	VCPUs       int64             `json:"vcpus" rule:"fixed"`
	RAM         int64             `json:"ram" as:"MiB" rule:"fixed" doc:"A size such as 8G, or a number of MiB."`
	Disk        int64             `json:"disk" as:"GiB" rule:"fixed" doc:"A size such as 2T, or a number of GiB."`
	Ephemeral   int64             `json:"ephemeral" as:"GiB" rule:"fixed"`
	Swap        int64             `json:"swap" as:"MiB" rule:"fixed"`
	Private     bool              `json:"private" rule:"fixed" doc:"Only the projects that list the flavor can use it."`
	Description string            `json:"description"`
	Properties  map[string]string `json:"properties" doc:"Extra specs."`
}

const flavorsPath = "/compute/v2.1/flavors"

func flavorID(v *cluster.View, name string) string {
	if f, ok := v.FlavorNamed(name); ok {
		return string(f.ID)
	}
	return ""
}

func flavorKind() *kind {
	return withType(&kind{
		key: "flavors", noun: "flavor", doc: "Flavors. Their sizes cannot be changed.", remove: deleteAt(flavorsPath),
		names: func(v *cluster.View) map[string]bool {
			return namesOf(v.Flavors(), func(f *cluster.Flavor) (string, bool) { return f.Name, true })
		},
	}, access[flavor]{
		get: func(v *cluster.View, name string) (flavor, string) {
			f, ok := v.FlavorNamed(name)
			if !ok {
				return flavor{}, ""
			}
			return flavor{f.VCPUs, f.MemoryMiB, f.DiskGiB, f.Ephemeral, f.SwapMiB, f.Private, f.Description, f.ExtraSpecs}, string(f.ID)
		},
		put: func(c *client, name, id string, have, want flavor) {
			if want.RAM == 0 || want.VCPUs == 0 {
				c.refuse("A flavor needs vcpus and ram.")
			}
			id = c.save("PUT", flavorsPath, "flavor", id, changed(have, want).pick("description"), object{
				"name": name, "vcpus": want.VCPUs, "ram": want.RAM, "disk": want.Disk, "swap": want.Swap,
				"OS-FLV-EXT-DATA:ephemeral": want.Ephemeral, "os-flavor-access:is_public": !want.Private,
			})
			c.putSpecs(flavorsPath+"/"+url.PathEscape(id)+"/os-extra_specs", have.Properties, want.Properties)
		},
	})
}

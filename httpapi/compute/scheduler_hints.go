package compute

import (
	"encoding/json"
	"strconv"
	"strings"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/httpapi/schema"
	"github.com/kilonova/kilonova/internal/lazyregexp"
	"github.com/kilonova/kilonova/internal/usertext"
)

// schemaHints is what os:scheduler_hints takes. Hints that no filter knows are kept and have no effect, as in Nova.
var schemaHints = schema.Loose(map[string]*schema.Schema{
	"group":              {Types: []string{"string", "array"}, Format: formatUUID, Array: &schema.List{Items: schemaUUID, Min: 1, Max: 1}},
	"different_host":     schemaOneOrMoreUUIDs,
	"same_host":          schemaOneOrMoreUUIDs,
	"build_near_host_ip": schema.Text(0, 0).Formatted(formatIP),
	"cidr":               {Types: []string{"string"}, Pattern: lazyregexp.New(`^\/[0-9a-f.:]+$`)},
})

var schemaOneOrMoreUUIDs = &schema.Schema{AnyOf: []*schema.Schema{schemaUUID, schema.ArrayOf(schemaUUID, maxTogether)}}

// readHints keeps scheduler hints as texts; lists are joined with commas. The group is one that the project has.
func (o *order) readHints() error {
	hints := o.body.Hints
	if len(hints) == 0 {
		hints = o.body.OldHints
	}
	for name, raw := range sorted(hints) {
		if o.spec.Scheduling.Hints == nil {
			o.spec.Scheduling.Hints = map[string]string{}
		}
		text := hintText(raw)
		if name == "group" || name == "same_host" || name == "different_host" {
			text = canonicalIDs(text)
		} else if name == "build_near_host_ip" {
			text = canonicalIP(text)
		}
		o.spec.Scheduling.Hints[name] = text
	}
	if host, bits := o.spec.Scheduling.Hints["build_near_host_ip"], o.spec.Scheduling.Hints["cidr"]; host != "" && bits != "" {
		p, err := usertext.CIDR(host + "/" + strings.TrimPrefix(bits, "/"))
		if err != nil {
			return bad("Invalid scheduler hint cidr: %.64s is not a prefix length for %s.", bits, host)
		}
		o.spec.Scheduling.Hints["cidr"] = "/" + strconv.Itoa(p.Bits())
	}
	for _, name := range []string{"same_host", "different_host"} {
		if ids := o.spec.Scheduling.Hints[name]; ids != "" && !o.Caller.Admin() {
			o.spec.Scheduling.Hints[name] = o.ownServers(ids)
		}
	}
	id, ok := o.spec.Scheduling.Hints["group"]
	if !ok {
		return nil
	}
	g, ok := o.View.ServerGroup(cluster.GroupID(id))
	if (!ok || g.Project != o.Caller.ProjectID()) && o.first() {
		return bad("Instance group %s could not be found.", id)
	}
	o.spec.Scheduling.Group = cluster.GroupID(id)
	return nil
}

// canonicalIDs rewrites a list of UUIDs in the form that the state uses.
func canonicalIDs(list string) string {
	ids := strings.Split(list, ",")
	for i, id := range ids {
		ids[i], _ = rest.CanonicalUUID(id)
	}
	return strings.Join(ids, ",")
}

// nobodysServer is the ID of no server.
const nobodysServer = "00000000-0000-0000-0000-000000000000"

// ownServers gives a list of servers in which those of other projects, and those that are not there, are one and the same: where they are decides nothing.
func (o *order) ownServers(ids string) string {
	list := strings.Split(ids, ",")
	for i, id := range list {
		if in, ok := o.View.Instance(cluster.InstanceID(id)); !ok || in.Project != o.Caller.ProjectID() {
			list[i] = nobodysServer
		}
	}
	return strings.Join(list, ",")
}

func hintText(raw json.RawMessage) string {
	var one string
	var many []string
	switch {
	case json.Unmarshal(raw, &one) == nil:
		return one
	case json.Unmarshal(raw, &many) == nil:
		return strings.Join(many, ",")
	}
	return string(raw)
}

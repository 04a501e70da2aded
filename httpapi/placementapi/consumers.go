package placementapi

import (
	"slices"

	"github.com/go-chi/chi/v5"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

func (x *consumer) kind() string {
	if x.migration {
		return "MIGRATION"
	}
	return "INSTANCE"
}

// showAllocations shows what one consumer has. An unknown one has nothing.
func showAllocations(c *call) (object, error) {
	id := rest.FilterID(chi.URLParam(c.Request, "uuid"))
	in, found := c.view.Instance(cluster.InstanceID(id))
	for moving := range c.view.UnderWay() {
		if string(moving.Op.ID) == id {
			in, found = moving, true
		}
	}
	all := object{}
	out := object{"allocations": all}
	if !found {
		return out, nil
	}
	for _, h := range c.view.Holdings(in) {
		x := newConsumer(in, h)
		n, ok := c.view.Node(h.Node)
		if !ok || x.id != id {
			continue
		}
		all[string(n.ID)] = object{"generation": newProvider(c.view, n).generation(), "resources": x.resources}
		if c.minor >= 12 {
			out["project_id"], out["user_id"] = in.Project, in.User
		}
		if c.minor >= 28 {
			out["consumer_generation"] = in.Generation
		}
		if c.minor >= 38 {
			out["consumer_type"] = x.kind()
		}
	}
	return out, nil
}

// showUsages adds up the allocations of a project or of one of its users.
func showUsages(c *call) (object, error) {
	q := c.URL.Query()
	project, user, kind := cluster.ProjectID(q.Get("project_id")), cluster.UserID(q.Get("user_id")), q.Get("consumer_type")
	if project == "" {
		return nil, bad("Invalid query string parameters: 'project_id' is a required property")
	}
	total, byKind := amounts{}, map[string]amounts{}
	for in := range c.view.InstancesOf(project, nil) {
		for _, h := range c.view.Holdings(in) {
			x := newConsumer(in, h)
			group := x.kind()
			if user != "" && in.User != user || !slices.Contains([]string{"", "all", group}, kind) {
				continue
			}
			if kind == "all" {
				group = kind
			}
			if byKind[group] == nil {
				byKind[group] = amounts{}
			}
			total.addAll(x.resources)
			byKind[group].addAll(x.resources)
			byKind[group].add("consumer_count", 1)
		}
	}
	if c.minor >= 38 {
		return object{"usages": byKind}, nil
	}
	return object{"usages": total}, nil
}

package loadbalancer

import (
	"encoding/json"
	"net/http"
	"slices"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// capabilities are the options of a flavor profile.
var capabilities = [][2]string{
	{"loadbalancer_topology", "Only SINGLE: a load balancer runs on one node, and moves when that fails."},
	{"max_connections", "The most connections that the load balancer's HAProxy serves at a time. The default is 20000."},
	{"threads", "The number of threads of the load balancer's HAProxy. The default is 1."},
}

func flavorRoutes() []route {
	return []route{
		{http.MethodGet, "/providers/{provider}/flavor_capabilities", http.StatusOK, listCapabilities("flavor_capabilities", capabilities)},
		{http.MethodGet, "/providers/{provider}/availability_zone_capabilities", http.StatusOK, listCapabilities("availability_zone_capabilities", nil)},
		{http.MethodGet, "/flavors", http.StatusOK, func(c *call) (object, error) {
			return c.list("flavors", renderAll(slices.Collect(c.view.BalancerFlavors()), renderFlavor))
		}},
		{http.MethodGet, "/flavors/{id}", http.StatusOK, func(c *call) (object, error) { return c.showFlavor(c.param("id")) }},
		{http.MethodPost, "/flavors", http.StatusCreated, forAdmins(putFlavor)},
		{http.MethodPut, "/flavors/{id}", http.StatusOK, forAdmins(putFlavor)},
		{http.MethodDelete, "/flavors/{id}", http.StatusNoContent, deleting(func(id string) cluster.Op { return &cluster.DeleteBalancerFlavor{ID: id} })},
		{http.MethodGet, "/flavorprofiles", http.StatusOK, listProfiles},
		{http.MethodGet, "/flavorprofiles/{id}", http.StatusOK, forAdmins(func(c *call) (object, error) { return c.showProfile(c.param("id")) })},
		{http.MethodPost, "/flavorprofiles", http.StatusCreated, forAdmins(putProfile)},
		{http.MethodPut, "/flavorprofiles/{id}", http.StatusOK, forAdmins(putProfile)},
		{http.MethodDelete, "/flavorprofiles/{id}", http.StatusNoContent, deleting(func(id string) cluster.Op { return &cluster.DeleteBalancerProfile{ID: id} })},
	}
}

func forAdmins(serve func(*call) (object, error)) func(*call) (object, error) {
	return func(c *call) (object, error) {
		if !c.caller.Admin() {
			return nil, errForbidden
		}
		return serve(c)
	}
}

func deleting(op func(id string) cluster.Op) func(*call) (object, error) {
	return forAdmins(func(c *call) (object, error) {
		_, err := c.change(func() (cluster.Op, error) { return op(c.param("id")), nil })
		return nil, err
	})
}

func checkProvider(name string) error {
	if !slices.Contains(providers, name) {
		return cluster.Errorf(cluster.Invalid, "Provider '%.64s' is not enabled.", name)
	}
	return nil
}

func listCapabilities(name string, all [][2]string) func(*call) (object, error) {
	return forAdmins(func(c *call) (object, error) {
		if err := checkProvider(c.param("provider")); err != nil {
			return nil, err
		}
		return c.list(name, renderAll(all, func(x [2]string) object { return object{"name": x[0], "description": x[1]} }))
	})
}

func renderFlavor(f *cluster.BalancerFlavor) object {
	return object{"id": f.ID, "name": f.Name, "description": f.Description, "enabled": !f.Disabled, "flavor_profile_id": f.Profile}
}

func renderProfile(p *cluster.BalancerProfile) object {
	return object{"id": p.ID, "name": p.Name, "provider_name": p.Provider, "flavor_data": p.Data}
}

// listProfiles gives others than administrators an empty list, as it did before there were profiles.
func listProfiles(c *call) (object, error) {
	if !c.caller.Admin() {
		return c.list("flavorprofiles", nil)
	}
	return c.list("flavorprofiles", renderAll(slices.Collect(c.view.BalancerProfiles()), renderProfile))
}

func (c *call) showFlavor(id string) (object, error) {
	if f, ok := c.view.BalancerFlavor(id); ok {
		return object{"flavor": c.selectFields(renderFlavor(f))}, nil
	}
	return nil, cluster.Errorf(cluster.NotFound, "Flavor %.64s not found.", id)
}

func (c *call) showProfile(id string) (object, error) {
	if p, ok := c.view.BalancerProfile(id); ok {
		return object{"flavorprofile": c.selectFields(renderProfile(p))}, nil
	}
	return nil, cluster.Errorf(cluster.NotFound, "Flavor Profile %.64s not found.", id)
}

// put serves a creation, or the update of the record in the path.
func (c *call) put(name string, show func(id string) (object, error), decide func(*input) cluster.Op) (object, error) {
	a, err := body[attributes](c, name)
	if err != nil {
		return nil, err
	}
	id, err := c.change(func() (cluster.Op, error) {
		if _, err := show(c.param("id")); err != nil && c.param("id") != "" {
			return nil, err
		}
		in := newInput(a)
		op := decide(in)
		return op, in.done()
	})
	if err != nil {
		return nil, err
	}
	return show(id)
}

func putFlavor(c *call) (object, error) {
	return c.put("flavor", c.showFlavor, func(in *input) cluster.Op {
		f := cluster.BalancerFlavor{ID: rest.NewUUID()}
		if old, ok := c.view.BalancerFlavor(c.param("id")); ok {
			f = *old
		} else {
			in.require("name", "flavor_profile_id")
		}
		enabled := !f.Disabled
		read(in, "name", &f.Name)
		read(in, "description", &f.Description)
		read(in, "flavor_profile_id", &f.Profile)
		readOr(in, "enabled", &enabled, true)
		f.Disabled = !enabled
		return &cluster.PutBalancerFlavor{Flavor: f}
	})
}

func putProfile(c *call) (object, error) {
	return c.put("flavorprofile", c.showProfile, func(in *input) cluster.Op {
		p := cluster.BalancerProfile{ID: rest.NewUUID()}
		if old, ok := c.view.BalancerProfile(c.param("id")); ok {
			p = *old
		} else {
			in.require("name", "provider_name", "flavor_data")
		}
		read(in, "name", &p.Name)
		read(in, "provider_name", &p.Provider)
		read(in, "flavor_data", &p.Data)
		in.fail(checkProvider(p.Provider))
		var a attributes
		if json.Unmarshal([]byte(p.Data), &a) != nil {
			in.fail(invalid("flavor_data must be a JSON object."))
		}
		options := in.nested(a)
		p.Threads, p.MaxConnections = 0, 0
		options.number("threads", &p.Threads, 0)
		options.number("max_connections", &p.MaxConnections, 0)
		options.choice("loadbalancer_topology", new(string), []string{"SINGLE"}, "ACTIVE_STANDBY")
		in.fail(options.done())
		return &cluster.PutBalancerProfile{Profile: p}
	})
}

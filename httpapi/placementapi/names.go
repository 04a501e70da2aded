package placementapi

import (
	"slices"
	"strings"

	"github.com/go-chi/chi/v5"

	"github.com/kilonova/kilonova/cluster"
)

func renderClass(name string) object {
	return object{"name": name, "links": []object{{"rel": "self", "href": path + "/resource_classes/" + name}}}
}

func listClasses(c *call) (object, error) {
	var all []object
	for _, name := range classes(c.view) {
		all = append(all, renderClass(name))
	}
	return object{"resource_classes": all}, nil
}

func showClass(c *call) (object, error) {
	name := chi.URLParam(c.Request, "class")
	if !slices.Contains(classes(c.view), name) {
		return nil, cluster.Errorf(cluster.NotFound, "No such resource class %.64s.", name)
	}
	return renderClass(name), nil
}

// traits returns the traits that any provider has. No others exist.
func traits(v *cluster.View) []string {
	all := []string{}
	for n := range v.Hypervisors() {
		all = append(all, (&provider{Node: n}).traits()...)
	}
	slices.Sort(all)
	return slices.Compact(all)
}

func listTraits(c *call) (object, error) {
	q := c.URL.Query()
	operator, operand, _ := strings.Cut(q.Get("name"), ":")
	associated := strings.ToLower(q.Get("associated"))
	if !slices.Contains([]string{"", "in", "startswith"}, operator) || !slices.Contains([]string{"", "true", "false"}, associated) {
		return nil, bad("Invalid query string parameters: want name=in:A,B or name=startswith:PREFIX, and associated=true or false.")
	}
	return object{"traits": slices.DeleteFunc(traits(c.view), func(trait string) bool {
		return associated == "false" || operator == "startswith" && !strings.HasPrefix(trait, operand) ||
			operator == "in" && !slices.Contains(strings.Split(operand, ","), trait)
	})}, nil
}

func showTrait(c *call) (object, error) {
	if name := chi.URLParam(c.Request, "trait"); !slices.Contains(traits(c.view), name) {
		return nil, cluster.Errorf(cluster.NotFound, "No such trait(s): %.64s", name)
	}
	return nil, nil
}

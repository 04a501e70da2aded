package loadbalancer

import (
	"cmp"
	"slices"

	"github.com/kilonova/kilonova/cluster"
)

// kind is a load balancer or a kind of its parts. It serves the calls that are the same for all of them.
type kind struct {
	title  string // in messages
	name   string // in bodies
	plural string // empty: name with an "s"
	parent *kind  // that its paths name, if any

	has    func(c *call, b *cluster.LoadBalancer, id string) bool
	render func(t tree, id string) object
	all    func(c *call, t tree) []entry
}

// find returns the load balancer that is, or has, the resource with an ID.
func (k *kind) find(c *call, id string) (*cluster.LoadBalancer, error) {
	b, ok := c.view.LoadBalancer(cluster.LoadBalancerID(id))
	if !ok {
		b, ok = c.view.LoadBalancerWith(id)
	}
	if !ok || !c.caller.Sees(b.Project) || !k.has(c, b, id) {
		return nil, cluster.Errorf(cluster.NotFound, "%s %.64s not found.", k.title, id)
	}
	return b, nil
}

func (k *kind) show(c *call) (object, error) { return k.reply(c, c.param("id")) }

func (k *kind) reply(c *call, id string) (object, error) {
	b, err := k.find(c, id)
	if err != nil {
		return nil, err
	}
	return object{k.name: c.selectFields(k.render(tree{b, c.view}, id))}, nil
}

func (k *kind) list(c *call) (object, error) {
	visible := c.view.LoadBalancersOf(c.caller.ProjectID())
	if parent, id := k.parent, c.parentID(); parent != nil {
		b, err := parent.find(c, id)
		if err != nil {
			return nil, err
		}
		visible = slices.Values([]*cluster.LoadBalancer{b})
	} else if c.caller.Admin() {
		visible = c.view.LoadBalancers()
	}
	q := c.URL.Query()
	if key := k.parentFilter(); key != "" && q.Has(key) && !slices.Contains(q[key], c.parentID()) {
		return k.replyPage(c, nil)
	}
	var entries []entry
	for b := range visible {
		entries = append(entries, slices.DeleteFunc(k.all(c, tree{b, c.view}), func(e entry) bool { return e.id != q.Get("marker") && !e.mayMatch(q) })...)
	}
	return k.replyPage(c, entries)
}

// parentFilter returns the filter for the parent's ID, which is not an attribute, or "".
func (k *kind) parentFilter() string {
	if k.parent == nil {
		return ""
	}
	return k.parent.name + "_id"
}

func (c *call) parentID() string { return cmp.Or(c.param("pool"), c.param("policy")) }

// create serves the creation of a part. build adds it to put, and returns its load balancer.
func (k *kind) create(c *call, build func(in *input, put *cluster.BalancerParts) (*cluster.LoadBalancer, error)) (object, error) {
	a, err := body[attributes](c, k.name)
	if err != nil {
		return nil, err
	}
	id, err := c.change(func() (cluster.Op, error) {
		in, op := newInput(a), &cluster.ChangeLoadBalancer{}
		b, err := build(in, &op.Put)
		if err != nil {
			in.fail(err) // an earlier error, such as a missing ID, explains it better
			return nil, in.done()
		}
		op.ID = b.ID
		return op, in.done()
	})
	if err != nil {
		return nil, err
	}
	return k.reply(c, id)
}

// update serves the update of the resource in the path. edit fills in the op.
func (k *kind) update(c *call, edit func(in *input, b *cluster.LoadBalancer, op *cluster.ChangeLoadBalancer)) (object, error) {
	if _, err := k.find(c, c.param("id")); err != nil {
		return nil, err
	}
	a, err := body[attributes](c, k.name)
	if err != nil {
		return nil, err
	}
	if _, err := c.change(func() (cluster.Op, error) {
		b, err := k.find(c, c.param("id"))
		if err != nil {
			return nil, err
		}
		in, op := newInput(a), &cluster.ChangeLoadBalancer{ID: b.ID}
		edit(in, b, op)
		return op, in.done()
	}); err != nil {
		return nil, err
	}
	return k.show(c)
}

func (k *kind) delete(c *call) (object, error) {
	_, err := c.change(func() (cluster.Op, error) {
		id := c.param("id")
		b, err := k.find(c, id)
		if err != nil {
			return nil, err
		}
		if id != string(b.ID) {
			return &cluster.ChangeLoadBalancer{ID: b.ID, Remove: []string{id}}, nil
		}
		cascade, err := c.flag("cascade")
		return &cluster.DeleteLoadBalancer{ID: b.ID, Cascade: cascade}, err
	})
	return nil, err
}

// renderAll renders a list of parts.
func renderAll[T any](parts []T, render func(T) object) []object {
	list := make([]object, 0, len(parts))
	for _, p := range parts {
		list = append(list, render(p))
	}
	return list
}

// first and second return one result of a lookup.
func first[T any](value T, _ bool) T     { return value }
func second[T any](_ T, found bool) bool { return found }

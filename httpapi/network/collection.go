package network

import (
	"cmp"
	"iter"
	"net/http"
	"slices"
	"strings"

	"github.com/go-chi/chi/v5"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// recordHead is what the handlers of a collection need to know of any record.
type recordHead struct {
	id       string
	project  cluster.ProjectID
	revision uint64
}

// collection serves a resource of cluster.NetworkingCommands that one command stores and one deletes.
type collection[T any] struct {
	*server
	path       string   // "/address-groups"
	name       string   // "address_group"
	kind       string   // "AddressGroup", in the types of errors
	attributes []string // that a request may have
	fixed      []string // those of them that an update may not have, besides the project
	words      []wording

	all    func(*cluster.View) iter.Seq[*T]
	get    func(v *cluster.View, id string) (*T, bool)
	head   func(*T) recordHead
	shared func(*cluster.View, cluster.ProjectID, *T) bool // nil: other projects never see a record
	item   func(*cluster.View, *rest.Caller, *T) item
	tags   func(*T) *[]string // nil: it has none

	blank  func(id string, project cluster.ProjectID) *T
	apply  func(*cluster.View, *rest.Caller, attributes, *T) error // must not change a slice in place
	put    func(*T) cluster.Op
	delete func(id string, revision uint64) cluster.Op // at revision 0: at any
}

func (k *collection[T]) routes(r chi.Router) {
	r.Get(k.path, handle(http.StatusOK, k.serveList))
	r.Post(k.path, handle(http.StatusCreated, k.serveCreate))
	r.Get(k.path+"/{id}", handle(http.StatusOK, k.serveShow))
	r.Put(k.path+"/{id}", handle(http.StatusOK, k.serveUpdate))
	r.Delete(k.path+"/{id}", handle(http.StatusNoContent, k.serveDelete))
	if k.tags == nil {
		return
	}
	k.tagRoutes(r, k.path, func(r *http.Request, c *rest.Caller) ([]string, error) {
		_, x, err := k.current(r, c, chi.URLParam(r, "id"))
		if err != nil {
			return nil, err
		}
		return *k.tags(x), nil
	}, func(r *http.Request, c *rest.Caller, change func([]string) []string) error {
		_, err := k.change(r, c, func(_ *cluster.View, x *T) error { *k.tags(x) = change(*k.tags(x)); return nil })
		return err
	})
}

func (k *collection[T]) sees(v *cluster.View, c *rest.Caller, x *T) bool {
	return c.Sees(k.head(x).project) || k.shared != nil && k.shared(v, c.ProjectID(), x)
}

// find finds a record that the caller may see.
func (k *collection[T]) find(v *cluster.View, c *rest.Caller, id string) (*T, error) {
	if x, ok := k.get(v, id); ok && k.sees(v, c, x) {
		return x, nil
	}
	return nil, missing(k.kind, clip(id))
}

// own finds the record of the path if the caller may change it, and checks If-Match.
func (k *collection[T]) own(r *http.Request, v *cluster.View, c *rest.Caller) (*T, error) {
	x, err := k.find(v, c, chi.URLParam(r, "id"))
	if err != nil {
		return nil, err
	}
	if !c.Sees(k.head(x).project) {
		return nil, notOwner(r, k.name)
	}
	if err := requireNetworking(v, k.plural()); err != nil {
		return nil, err
	}
	if k.tags == nil { // as in Neutron, it has none of the standard attributes
		return x, refuseRevision(r, k.name)
	}
	return x, checkRevision(r, v, k.head(x).revision)
}

func (k *collection[T]) plural() string { return strings.ReplaceAll(k.path[1:], "-", "_") }

// current finds a record in the newest view that the request has.
func (k *collection[T]) current(r *http.Request, c *rest.Caller, id string) (*cluster.View, *T, error) {
	v, err := rest.View(r, k.Backend)
	if err != nil {
		return nil, nil, err
	}
	x, err := k.find(v, c, id)
	return v, x, err
}

func (k *collection[T]) body(r *http.Request, c *rest.Caller, id string) (any, error) {
	v, x, err := k.current(r, c, id)
	if err != nil {
		return nil, err
	}
	return k.item(v, c, x).body, nil
}

func (k *collection[T]) serveList(r *http.Request) (any, error) {
	v, c, err := k.reader(r)
	if err != nil {
		return nil, err
	}
	return listRecords(r, k.plural(), records[*T]{
		all:  k.all(v),
		id:   func(x *T) string { return k.head(x).id },
		sees: func(x *T) bool { return k.sees(v, c, x) },
		item: func(x *T) item { return k.item(v, c, x) },
	})
}

func (k *collection[T]) serveShow(r *http.Request) (any, error) {
	v, c, err := k.reader(r)
	if err != nil {
		return nil, err
	}
	x, err := k.find(v, c, chi.URLParam(r, "id"))
	if err != nil {
		return nil, err
	}
	return show(r, k.name, k.item(v, c, x))
}

func (k *collection[T]) read(r *http.Request) (attributes, error) {
	return single(r, k.name, slices.Concat(k.attributes, []string{"tenant_id", "project_id"}))
}

func (k *collection[T]) serveCreate(r *http.Request) (any, error) {
	v, c, err := k.member(r)
	if err != nil {
		return nil, err
	}
	a, err := k.read(r)
	if err != nil {
		return nil, err
	}
	project, err := a.owner(c)
	if err != nil {
		return nil, err
	}
	x := k.blank(rest.NewUUID(), project)
	if err := cmp.Or(requireNetworking(v, k.plural()), k.apply(v, c, a, x)); err != nil {
		return nil, err
	}
	res, err := rest.Change(r, k.Backend, k.put(x))
	if err != nil {
		return nil, worded(err, k.words)
	}
	body, err := k.body(r, c, res.IDs[0])
	return map[string]any{k.name: body}, err
}

func (k *collection[T]) serveUpdate(r *http.Request) (any, error) {
	c, err := mayAct(r)
	if err != nil {
		return nil, err
	}
	a, err := k.read(r)
	if err != nil {
		return nil, err
	}
	if err := cmp.Or(a.readOnly("tenant_id", "project_id"), a.readOnly(k.fixed...)); err != nil {
		return nil, err
	}
	return k.change(r, c, func(v *cluster.View, x *T) error { return k.apply(v, c, a, x) })
}

// change changes the record of the path, and replies with it.
func (k *collection[T]) change(r *http.Request, c *rest.Caller, change func(*cluster.View, *T) error) (any, error) {
	res, err := rest.Update(r, k.Backend, func(v *cluster.View) (cluster.Op, error) {
		x, err := k.own(r, v, c)
		if err != nil {
			return nil, err
		}
		next := *x
		if err := change(v, &next); err != nil {
			return k.put(x), unlessRepeated(r, v, err) // a repeated request gets its first result
		}
		return k.put(&next), nil
	})
	if err != nil {
		return nil, worded(err, k.words)
	}
	body, err := k.body(r, c, res.IDs[0])
	return map[string]any{k.name: body}, err
}

func (k *collection[T]) serveDelete(r *http.Request) (any, error) {
	c, err := mayAct(r)
	if err != nil {
		return nil, err
	}
	_, err = rest.Update(r, k.Backend, func(v *cluster.View) (cluster.Op, error) {
		x, err := k.own(r, v, c)
		if err != nil {
			return nil, unlessRepeated(r, v, err)
		}
		head := k.head(x)
		if _, given, _ := wantedRevision(r); !given {
			head.revision = 0
		}
		return k.delete(head.id, head.revision), nil
	})
	return nil, worded(err, k.words)
}

// ownerBody is the ID and the project of a resource.
type ownerBody struct {
	ID        string            `json:"id"`
	TenantID  cluster.ProjectID `json:"tenant_id"`
	ProjectID cluster.ProjectID `json:"project_id"`
}

func ownerOf[ID ~string](id ID, project cluster.ProjectID) ownerBody {
	return ownerBody{ID: string(id), TenantID: project, ProjectID: project}
}

// standardBody is what Neutron calls the standard attributes.
type standardBody struct {
	Description    string   `json:"description"`
	Tags           []string `json:"tags"`
	CreatedAt      string   `json:"created_at"`
	UpdatedAt      string   `json:"updated_at"`
	RevisionNumber uint64   `json:"revision_number"`
}

// plainItem returns an item whose filters are the attributes of its body.
func plainItem[ID ~string](id ID, body any, tags []string) item {
	return item{id: string(id), body: body, tags: tags, values: map[string][]string{}}
}

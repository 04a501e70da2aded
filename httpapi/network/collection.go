package network

import (
	"cmp"
	"iter"
	"net/http"
	"path"
	"slices"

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

// collection serves a resource that one command stores and one deletes: its list, its creation
// alone or in bulk, and the show, update, delete and tag calls.
type collection[T any] struct {
	*server
	path       string   // "/address-groups"
	name       string   // "address_group"
	kind       string   // "AddressGroup", in the types of errors
	attributes []string // that a request may have
	fixed      []string // those of them that an update may not have, besides the project

	all    func(*cluster.View) iter.Seq[*T] // by ID
	get    func(v *cluster.View, id string) (*T, bool)
	head   func(*T) recordHead
	shared func(*cluster.View, cluster.ProjectID, *T) bool // nil: other projects never see a record
	item   func(*cluster.View, *rest.Caller, *T) item
	tags   func(*T) *[]string // nil: it has none

	blank  func(id string, project cluster.ProjectID) *T
	apply  func(*cluster.View, *rest.Caller, attributes, *T) error // must not change a slice in place, unless clone is set
	put    func(*T) cluster.Op
	delete func(id string, revision uint64) cluster.Op // at revision 0: at any

	overrides[T]
}

// overrides replace single steps of a collection. Each may be nil.
type overrides[T any] struct {
	list    func(*http.Request) (any, error)                             // replaces all
	lookUp  func(v *cluster.View, c *rest.Caller, id string) (*T, error) // replaces get, shared and kind
	clone   func(*T) *T                                                  // replaces the shallow copy before a change
	prepare func(*rest.Caller, attributes) error                         // checks an update before the record is looked up
	refusal func(error) error                                            // names the types of refusals that have no Reason

	// build replaces apply, for a command that holds more than the record.
	build func(r *http.Request, v *cluster.View, c *rest.Caller, a attributes, x *T) (cluster.Op, error)

	// deletion replaces the handler of DELETE. The rollback of a bulk request still uses delete.
	deletion func(*http.Request) (any, error)

	// part is an attribute that creates a further resource with the record. Only the creation of a
	// single record may have it, because the rollback of a bulk request knows nothing of that resource.
	part string

	adminWrites      bool // only administrators create, change and delete records
	hiddenFromWrites bool // an update or deletion of a record that is only shared with the caller gets 404, not 403
}

// policyRule returns the name of the rule for storing a record, which has no revision until it is created.
func policyRule(resource string, revision uint64) string {
	if revision == 0 {
		return "create_" + resource
	}
	return "update_" + resource
}

// command reads the attributes of a request into a record, and returns the command that stores it.
func (k *collection[T]) command(r *http.Request, v *cluster.View, c *rest.Caller, a attributes, x *T) (cluster.Op, error) {
	if k.build != nil {
		return k.build(r, v, c, a, x)
	}
	err := k.apply(v, c, a, x)
	return k.put(x), err
}

func (k *collection[T]) fail(err error) error {
	if k.refusal != nil && err != nil {
		return k.refusal(err)
	}
	return err
}

func (k *collection[T]) routes(r chi.Router) {
	r.Get(k.path, handle(http.StatusOK, k.serveList))
	r.Post(k.path, handle(http.StatusCreated, k.serveCreate))
	r.Get(k.path+"/{id}", handle(http.StatusOK, k.serveShow))
	r.Put(k.path+"/{id}", handle(http.StatusOK, k.serveUpdate))
	r.Delete(k.path+"/{id}", handle(http.StatusNoContent, k.serveDelete))
	if k.tags != nil {
		k.tagRoutesAt(r, k.path)
	}
}

func (k *collection[T]) tagRoutesAt(r chi.Router, at string) {
	k.tagRoutes(r, at, func(r *http.Request, c *rest.Caller) ([]string, error) {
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
	if k.lookUp != nil {
		return k.lookUp(v, c, id)
	}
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
	if head := k.head(x); k.hiddenFromWrites && !c.Sees(head.project) && path.Base(r.URL.Path) == head.id {
		return nil, missing(k.kind, head.id)
	}
	if !c.Sees(k.head(x).project) || k.adminWrites && !c.Admin() {
		return nil, notOwner(r, k.name)
	}
	if k.tags == nil { // as in Neutron, it has none of the standard attributes
		return x, refuseRevision(r, k.name)
	}
	return x, checkRevision(r, v, k.head(x).revision)
}

func (k *collection[T]) plural() string { return plural(k.name) }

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
	if k.list != nil {
		return k.list(r)
	}
	v, c, err := k.reader(r)
	if err != nil {
		return nil, err
	}
	return listRecords(r, k.plural(), records[*T]{
		view: v,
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

func (k *collection[T]) accepted() []string {
	return slices.Concat(k.attributes, []string{"tenant_id", "project_id"})
}

func (k *collection[T]) serveCreate(r *http.Request) (any, error) {
	v, c, err := k.member(r)
	if err != nil {
		return nil, err
	}
	all, many, err := objects(r, k.name, k.accepted())
	for _, a := range all {
		if err = cmp.Or(err, a.checkCommon()); err == nil && many && a.has(k.part) {
			err = invalid("%s cannot be used in a bulk request", k.part)
		}
	}
	if err == nil && k.adminWrites && !c.Admin() {
		err = denied("create_" + k.name)
	}
	if err != nil {
		return nil, err
	}
	puts := make([]cluster.Op, len(all))
	for i, a := range all {
		project, err := a.owner(c)
		if err != nil {
			return nil, err
		}
		if puts[i], err = k.command(r, v, c, a, k.blank(rest.NewUUID(), project)); err != nil {
			return nil, err
		}
	}
	return k.create(r, creation{
		name: k.name, many: many, puts: puts, fail: k.fail,
		undo: func(id string) cluster.Op { return k.delete(id, 0) },
		show: func(id string) (any, error) { return k.body(r, c, id) },
	})
}

func (k *collection[T]) serveUpdate(r *http.Request) (any, error) {
	c, err := mayAct(r)
	if err != nil {
		return nil, err
	}
	a, err := single(r, k.name, k.accepted())
	if err != nil {
		return nil, err
	}
	if err := cmp.Or(a.readOnly("tenant_id", "project_id", k.part), a.readOnly(k.fixed...), a.checkCommon()); err != nil {
		return nil, err
	}
	if k.prepare != nil {
		if err := k.prepare(c, a); err != nil {
			return nil, err
		}
	}
	return k.update(r, c, func(v *cluster.View, x *T) (cluster.Op, error) { return k.command(r, v, c, a, x) })
}

// change changes the record of the path, and replies with it.
func (k *collection[T]) change(r *http.Request, c *rest.Caller, change func(*cluster.View, *T) error) (any, error) {
	return k.update(r, c, func(v *cluster.View, x *T) (cluster.Op, error) {
		err := change(v, x)
		return k.put(x), err
	})
}

// update proposes the command that build makes from a copy of the path's record, and replies with the record.
func (k *collection[T]) update(r *http.Request, c *rest.Caller, build func(*cluster.View, *T) (cluster.Op, error)) (any, error) {
	_, err := rest.Update(r, k.Backend, func(v *cluster.View) (cluster.Op, error) {
		x, err := k.own(r, v, c)
		if err != nil {
			return nil, err
		}
		next := *x
		if k.clone != nil {
			next = *k.clone(x)
		}
		op, err := build(v, &next)
		if err != nil {
			return k.put(x), unlessRepeated(r, v, err) // a repeated request gets its first result
		}
		return op, nil
	})
	if err != nil {
		return nil, k.fail(err)
	}
	body, err := k.body(r, c, chi.URLParam(r, "id"))
	return map[string]any{k.name: body}, err
}

func (k *collection[T]) serveDelete(r *http.Request) (any, error) {
	if k.deletion != nil {
		return k.deletion(r)
	}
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
	return nil, k.fail(err)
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

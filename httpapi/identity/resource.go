package identity

import (
	"cmp"
	"net/http"
	"net/url"
	"slices"

	"github.com/go-chi/chi/v5"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// resource serves a collection of records of type T that only administrators change: regions,
// services, endpoints, endpoint groups and policies.
type resource[T any] struct {
	*server
	kind    string   // the member's name in bodies: "region"
	plural  string   // the collection's name in bodies
	path    string   // below /v3
	public  bool     // every user may read it
	filters []string // the fields that a list can be filtered by

	find    func(r *http.Request, view *cluster.View, id string) (*T, bool)
	all     func(r *http.Request, view *cluster.View) []*T
	fields  func(*T) object // what a reply shows, except for links
	read    func(r *http.Request) (edit[T], error)
	remove  func(id string) cluster.Op
	builtIn func(id string) bool // reports whether the cluster generates the record; may be nil
}

// edit is the body of a request that creates or updates a T.
type edit[T any] interface {
	// op returns the command that creates the record if old is nil, and otherwise updates old.
	op(view *cluster.View, old *T) (cluster.Op, error)
	checkIDStays(id string) error
}

func (c resource[T]) routes(r chi.Router) {
	r.Get(c.path, c.do(c.list))
	r.Post(c.path, c.do(c.create))
	r.Get(c.path+"/{id}", c.do(c.show))
	r.Patch(c.path+"/{id}", c.do(c.update))
	r.Delete(c.path+"/{id}", c.do(c.delete))
}

func (c resource[T]) render(r *http.Request, record *T) object {
	b := c.fields(record)
	b["links"] = selfLink{v3URL(r) + c.path + "/" + url.PathEscape(idOf(b))}
	return b
}

// view returns the request's view if the caller may read the collection.
func (c resource[T]) view(r *http.Request, action string) (*cluster.View, error) {
	if err := requireRead(r, action); err != nil && !c.public {
		return nil, err
	}
	return rest.View(r, c.backend)
}

// named finds the record that a parameter of the path names.
func (c resource[T]) named(r *http.Request, view *cluster.View, param string) (*T, error) {
	id := rest.Param(r, param)
	record, ok := c.find(r, view, id)
	if !ok {
		return nil, missing(c.kind, id)
	}
	return record, nil
}

func (c resource[T]) list(w http.ResponseWriter, r *http.Request) error {
	view, err := c.view(r, "list_"+c.plural)
	if err != nil {
		return err
	}
	return c.replyAll(w, r, c.all(r, view))
}

// replyAll lists those of the records that the query selects.
func (c resource[T]) replyAll(w http.ResponseWriter, r *http.Request, records []*T) error {
	f := filterOf(r)
	var all []object
	for _, record := range records {
		b := c.render(r, record)
		excludes := func(field string) bool {
			text, isText := b[field].(string)
			return !f.named(field, text) || !isText && f.q.Has(field)
		}
		if !slices.ContainsFunc(c.filters, excludes) {
			all = append(all, b)
		}
	}
	slices.SortFunc(all, func(a, b object) int { return cmp.Compare(idOf(a), idOf(b)) })
	return replyList(w, r, c.plural, all, idOf)
}

func (c resource[T]) show(w http.ResponseWriter, r *http.Request) error {
	if _, err := c.view(r, "get_"+c.kind); err != nil {
		return err
	}
	return c.reply(w, r, rest.Param(r, "id"), http.StatusOK)
}

func (c resource[T]) reply(w http.ResponseWriter, r *http.Request, id string, status int) error {
	view, err := rest.View(r, c.backend)
	if err != nil {
		return err
	}
	record, ok := c.find(r, view, id)
	if !ok {
		return missing(c.kind, id)
	}
	rest.Reply(w, status, object{c.kind: c.render(r, record)})
	return nil
}

func (c resource[T]) create(w http.ResponseWriter, r *http.Request) error {
	if err := requireAdmin(r, "create_"+c.kind); err != nil {
		return err
	}
	in, err := c.read(r)
	if err != nil {
		return err
	}
	res, err := rest.Update(r, c.backend, func(view *cluster.View) (cluster.Op, error) { return in.op(view, nil) })
	if err != nil {
		return err
	}
	return c.reply(w, r, made(res, ""), http.StatusCreated)
}

// requireChangeable refuses callers who are not administrators, and records that the cluster generates.
func (c resource[T]) requireChangeable(r *http.Request, action string) error {
	if err := requireAdmin(r, action+"_"+c.kind); err != nil {
		return err
	}
	if c.builtIn != nil && c.builtIn(rest.Param(r, "id")) {
		return cluster.Errorf(cluster.Forbidden, "This %s is built in and cannot be changed: each node generates it with its own address.", c.kind)
	}
	return nil
}

func (c resource[T]) update(w http.ResponseWriter, r *http.Request) error {
	if err := c.requireChangeable(r, "update"); err != nil {
		return err
	}
	in, err := c.read(r)
	if err != nil {
		return err
	}
	id := rest.Param(r, "id")
	_, err = rest.Update(r, c.backend, func(view *cluster.View) (cluster.Op, error) {
		old, err := c.named(r, view, "id")
		if err := cmp.Or(err, in.checkIDStays(id)); err != nil {
			return nil, err
		}
		return in.op(view, old)
	})
	if err != nil {
		return err
	}
	return c.reply(w, r, id, http.StatusOK)
}

func (c resource[T]) delete(w http.ResponseWriter, r *http.Request) error {
	if err := c.requireChangeable(r, "delete"); err != nil {
		return err
	}
	_, err := rest.Update(r, c.backend, func(view *cluster.View) (cluster.Op, error) {
		_, err := c.named(r, view, "id")
		return c.remove(rest.Param(r, "id")), err
	})
	return c.replyDone(w, r, err)
}

// replyDone answers a request that has no result, such as a deletion, with 204.
func (s *server) replyDone(w http.ResponseWriter, r *http.Request, err error) error {
	if err != nil && !s.removedBefore(r, err) {
		return err
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}

// textOrNull is a text that replies show as null when it is empty.
func textOrNull[T ~string](text T) any {
	if text == "" {
		return nil
	}
	return string(text)
}

// checkSent checks the length and characters of a text, if the client sent it.
func checkSent(field string, text *string, shortest, longest int) error {
	if text == nil {
		return nil
	}
	return rest.CheckText(field, *text, shortest, longest)
}

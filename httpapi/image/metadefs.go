package image

import (
	"encoding/json"
	"net/http"
	"slices"
	"strings"

	"github.com/go-chi/chi/v5"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/listing"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// Metadata definitions: administrators write down in namespaces what properties mean, and dashboards show that to people who set some.

func (s *server) metadefRoutes(r chi.Router) {
	const one = "/metadefs/namespaces/{namespace}"
	serve(r, "/metadefs/namespaces", methods{"GET": s.listNamespaces, "POST": s.createNamespace})
	serve(r, one, methods{"GET": s.showNamespace, "PUT": s.updateNamespace, "DELETE": s.deleteNamespace})
	serve(r, "/metadefs/resource_types", methods{"GET": s.listResources})
	for _, d := range definitions {
		all, each := methods{"GET": s.listDefinitions(d), "POST": s.addDefinition(d), "DELETE": s.clearDefinitions(d)},
			methods{"GET": s.showDefinition(d), "PUT": s.changeDefinition(d), "DELETE": s.removeDefinition(d)}
		if d == tagDefinition {
			all["POST"], each["POST"] = s.replaceTags, s.addNamespaceTag
		}
		serve(r, one+"/"+d.path, all)
		serve(r, one+"/"+d.path+"/{name}", each)
	}
}

// seenNamespace finds the namespace of the path: one of the caller's project, or one that is public.
func seenNamespace(r *http.Request, view *cluster.View) (*cluster.Metadefs, error) {
	name := rest.Param(r, "namespace")
	m, ok := view.Metadefs(name)
	if !ok || !seesMetadefs(rest.CallerFrom(r.Context()), m) {
		return nil, cluster.Errorf(cluster.NotFound, "Metadata definition namespace=%s was not found.", clip(name))
	}
	return m, nil
}

func seesMetadefs(c *rest.Caller, m *cluster.Metadefs) bool {
	return m.Public || c.Sees(m.Owner)
}

// readNamespace is seenNamespace for requests that read.
func (s *server) readNamespace(r *http.Request) (*cluster.Metadefs, error) {
	if err := rest.CallerFrom(r.Context()).RequireReader(); err != nil {
		return nil, err
	}
	view, err := rest.View(r, s.Backend)
	if err != nil {
		return nil, err
	}
	return seenNamespace(r, view)
}

// writeMetadefs changes the namespace of the path, and gives what became of it. change works on a copy.
func (s *server) writeMetadefs(r *http.Request, change func(*cluster.Metadefs) error) (*cluster.Metadefs, error) {
	if !rest.CallerFrom(r.Context()).Admin() {
		return nil, denied("modify_metadef_namespace")
	}
	name := ""
	_, err := rest.Update(r, s.Backend, func(view *cluster.View) (cluster.Op, error) {
		old, err := seenNamespace(r, view)
		if err != nil {
			return nil, err
		}
		m := old.Clone()
		if err := change(m); err != nil {
			return nil, err
		}
		op := &cluster.PutMetadefs{Metadefs: *m}
		if name = m.Name; name != old.Name {
			op.Former = old.Name
		}
		return op, nil
	})
	if err != nil {
		return nil, err
	}
	return s.metadefsNamed(r, name)
}

func (s *server) metadefsNamed(r *http.Request, name string) (*cluster.Metadefs, error) {
	view, err := rest.View(r, s.Backend)
	if err != nil {
		return nil, err
	}
	m, ok := view.Metadefs(name)
	if !ok {
		return nil, cluster.Errorf(cluster.NotFound, "Metadata definition namespace=%s was not found.", name)
	}
	return m, nil
}

func visibilityOf(m *cluster.Metadefs) string {
	if m.Public {
		return string(cluster.Public)
	}
	return string(cluster.Private)
}

// renderNamespace shows a namespace; whole, with all that it defines.
func renderNamespace(m *cluster.Metadefs, whole bool) map[string]any {
	out := map[string]any{
		"namespace": m.Name, "visibility": visibilityOf(m), "protected": m.Protected, "owner": m.Owner, "schema": "/v2/schemas/metadefs/namespace",
		"self": namespacePath(m), "created_at": rest.Nova(m.Created), "updated_at": rest.Nova(m.Updated),
		"resource_type_associations": resourceDefinition.renderAll(m),
	}
	for name, text := range map[string]string{"display_name": m.Title, "description": m.Description} {
		if text != "" {
			out[name] = text
		}
	}
	for _, d := range definitions {
		if whole && len(*d.of(m)) > 0 {
			out[d.member] = d.renderAll(m)
		}
	}
	return out
}

func (s *server) listNamespaces(w http.ResponseWriter, r *http.Request) error {
	c, q := rest.CallerFrom(r.Context()), r.URL.Query()
	if err := c.RequireReader(); err != nil {
		return err
	}
	page, err := rest.ParsePage(r, false, "namespace")
	if err != nil {
		return err
	}
	view, err := rest.View(r, s.Backend)
	if err != nil {
		return err
	}
	var all []*cluster.Metadefs
	for m := range view.AllMetadefs() {
		about := func(resource string) bool { _, ok := m.Resources[resource]; return ok }
		if seesMetadefs(c, m) && (q.Get("visibility") == "" || q.Get("visibility") == visibilityOf(m)) &&
			(q.Get("resource_types") == "" || slices.ContainsFunc(strings.Split(q.Get("resource_types"), ","), about)) {
			all = append(all, m)
		}
	}
	if len(page.Sort) > 0 && page.Sort[0].Descending {
		slices.Reverse(all)
	}
	list := listing.Of(slices.Values(all), func(m *cluster.Metadefs) string { return m.Name }, nil)
	return replyPage(w, r, "/v2/metadefs/namespaces", page, list, func(m *cluster.Metadefs) any { return renderNamespace(m, false) })
}

func (s *server) showNamespace(w http.ResponseWriter, r *http.Request) error {
	m, err := s.readNamespace(r)
	if err != nil {
		return err
	}
	rest.Reply(w, http.StatusOK, renderNamespace(m, true))
	return nil
}

func (s *server) createNamespace(w http.ResponseWriter, r *http.Request) error {
	c := rest.CallerFrom(r.Context())
	if !c.Admin() {
		return denied("add_metadef_namespace")
	}
	body, err := rest.Decode[fields](r)
	if err != nil {
		return err
	}
	m := &cluster.Metadefs{Owner: c.ProjectID()}
	if err := body.describe(m); err != nil {
		return err
	}
	for _, d := range definitions {
		if err := d.readAll(m, body[d.member]); err != nil {
			return err
		}
	}
	res, err := rest.Change(r, s.Backend, &cluster.PutMetadefs{Metadefs: *m})
	if err != nil {
		return err
	}
	if m, err = s.metadefsNamed(r, res.IDs[0]); err != nil {
		return err
	}
	w.Header().Set("Location", rest.BaseURL(r)+Path+namespacePath(m))
	rest.Reply(w, http.StatusCreated, renderNamespace(m, true))
	return nil
}

// describe takes over what a body says of the namespace itself.
func (f fields) describe(m *cluster.Metadefs) error {
	if err := f.check(namespaceSchema, "namespace"); err != nil {
		return err
	}
	visibility := visibilityOf(m)
	for name, into := range map[string]any{"namespace": &m.Name, "display_name": &m.Title, "description": &m.Description, "owner": &m.Owner,
		"protected": &m.Protected, "visibility": &visibility} {
		if f[name] == nil {
			continue
		}
		if err := json.Unmarshal(f[name], into); err != nil {
			return malformed(name)
		}
	}
	m.Public = visibility == string(cluster.Public)
	return rest.CheckText("namespace", m.Name, 1, maxDefinitionName)
}

func (s *server) updateNamespace(w http.ResponseWriter, r *http.Request) error {
	body, err := rest.Decode[fields](r)
	if err != nil {
		return err
	}
	m, err := s.writeMetadefs(r, body.describe)
	if err != nil {
		return err
	}
	rest.Reply(w, http.StatusOK, renderNamespace(m, false))
	return nil
}

func (s *server) deleteNamespace(w http.ResponseWriter, r *http.Request) error {
	if !rest.CallerFrom(r.Context()).Admin() {
		return denied("delete_metadef_namespace")
	}
	view, err := rest.View(r, s.Backend)
	if err != nil {
		return err
	}
	if _, err := seenNamespace(r, view); err != nil && !rest.Repeats(r, view) {
		return err
	}
	if _, err := rest.Change(r, s.Backend, &cluster.DeleteMetadefs{Name: rest.Param(r, "namespace")}); err != nil {
		return err
	}
	noContent(w)
	return nil
}

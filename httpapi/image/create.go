package image

import (
	"cmp"
	"encoding/json"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// create makes a record, which waits for its bytes.
func (s *server) create(w http.ResponseWriter, r *http.Request) error {
	body, err := rest.Decode[map[string]json.RawMessage](r)
	if err != nil {
		return err
	}
	i, err := s.createImage(r, body, func(*cluster.Image) error { return nil })
	if err != nil {
		return err
	}
	if all := s.availableMethods(); len(all) > 0 {
		w.Header().Set("OpenStack-image-import-methods", strings.Join(all, ","))
		w.Header().Set("OpenStack-image-store-ids", storeID)
	}
	w.Header().Set("Location", rest.BaseURL(r)+Path+imagePath(i.ID))
	rest.Reply(w, http.StatusCreated, render(i))
	return nil
}

// createImage stores a record with the given attributes and properties, if check accepts it.
func (s *server) createImage(r *http.Request, body map[string]json.RawMessage, check func(*cluster.Image) error) (*cluster.Image, error) {
	c := rest.CallerFrom(r.Context())
	if err := c.RequireMember(); err != nil {
		return nil, denied("add_image")
	}
	e := &edit{caller: c, isNew: true, image: &cluster.Image{
		ID: cluster.ImageID(rest.NewUUID()), Owner: c.ProjectID(), Status: cluster.ImageQueued, Visibility: cluster.Shared,
	}}
	for _, name := range slices.Sorted(maps.Keys(body)) {
		if err := e.set(name, body[name]); err != nil {
			return nil, err
		}
	}
	if err := cmp.Or(e.check(), check(e.image)); err != nil {
		return nil, err
	}
	// Only an administrator can name another owner. As in Glance, that project need not exist.
	anyOwner := e.image.Owner != c.ProjectID()
	res, err := rest.Change(r, s.Backend, &cluster.PutImage{Image: *e.image, AnyOwner: anyOwner})
	if cluster.CodeOf(err) == cluster.Conflict && body["id"] != nil {
		return nil, cluster.Errorf(cluster.Conflict, "Image ID %s already exists!", e.image.ID)
	}
	if err != nil {
		return nil, err
	}
	view, err := rest.View(r, s.Backend)
	if err != nil {
		return nil, err
	}
	id := cluster.ImageID(res.IDs[0]) // not what was proposed, when the client repeats itself
	i, ok := view.Image(id)
	if !ok {
		return nil, missing(string(id))
	}
	return i, nil
}

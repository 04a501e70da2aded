package image

import (
	"net/http"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// storeID names the only store: the nodes' own disks.
const storeID = "kilonova"

// storeHeader chooses the store of an upload or an import.
const storeHeader = "X-Image-Meta-Store"

// checkStores refuses the names of other stores with the given code. An empty name means the default.
func checkStores(code cluster.Code, names ...string) error {
	for _, name := range names {
		if name != "" && name != storeID {
			return cluster.Errorf(code, "Store for identifier %s not found: the only store is %s.", clip(name), storeID)
		}
	}
	return nil
}

// availableMethods returns the import methods that are available.
func (s *server) availableMethods() []string {
	all := []string{}
	if s.Go != nil {
		all = append(all, glanceDirect, glanceDownload)
	}
	if s.Fetch != nil {
		all = append(all, webDownload)
	}
	return all
}

func (s *server) importMethods(w http.ResponseWriter, _ *http.Request) error {
	rest.Reply(w, http.StatusOK, object{
		"import-methods": object{"description": "Import methods available.", "type": "array", "value": s.availableMethods()},
	})
	return nil
}

func listStores(detail bool) handler {
	return func(w http.ResponseWriter, r *http.Request) error {
		store := object{"id": storeID, "description": "Replicated on the nodes of the cluster", "default": "true"}
		if detail {
			if !rest.CallerFrom(r.Context()).Admin() {
				return denied("stores_info_detail")
			}
			store["type"], store["weight"], store["properties"] = "file", 0, object{}
		}
		rest.Reply(w, http.StatusOK, object{"stores": []object{store}})
		return nil
	}
}

// removeFromStore always refuses, as Glance does for the last store that has an image.
func (s *server) removeFromStore(_ http.ResponseWriter, r *http.Request) error {
	view, err := rest.View(r, s.Backend)
	if err != nil {
		return err
	}
	if err := checkStores(cluster.NotFound, rest.Param(r, "store")); err != nil {
		return err
	}
	i, err := findOwn(r, view, "delete_image_location")
	switch {
	case err != nil:
		return err
	case i.Status != cluster.ImageActive:
		return cluster.Errorf(cluster.Conflict, "It's not allowed to remove image data from store if image status is not 'active'")
	}
	return cluster.Errorf(cluster.Forbidden, "Cannot delete image data from the only store containing it. Consider deleting the image instead.")
}

// usage reports what the caller's project stores. Sizes are in MiB, and there are no quotas.
func (s *server) usage(w http.ResponseWriter, r *http.Request) error {
	c := rest.CallerFrom(r.Context())
	if err := c.RequireReader(); err != nil {
		return err
	}
	view, err := rest.View(r, s.Backend)
	if err != nil {
		return err
	}
	var stored, staged, count, uploading int64
	for i := range view.Images() {
		if !owns(c, i) {
			continue
		}
		count, stored = count+1, stored+size(i)
		if i.Staged != nil {
			staged += i.Staged.Size
		}
		if i.Status == cluster.ImageSaving || isStaged(i) {
			uploading++
		}
	}
	unlimited := func(used int64) object { return object{"limit": -1, "usage": used} }
	rest.Reply(w, http.StatusOK, object{"usage": object{
		"image_size_total": unlimited(stored >> 20), "image_stage_total": unlimited(staged >> 20),
		"image_count_total": unlimited(count), "image_count_uploading": unlimited(uploading),
	}})
	return nil
}

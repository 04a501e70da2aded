package volume

import (
	"maps"
	"net/http"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/osapi"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/httpapi/schema"
)

// holder is what has metadata: a volume or a snapshot.
type holder struct {
	find    func(*call, *cluster.View) (meta map[string]string, change changeOp, err error)
	hasETag bool // as in Cinder, only a volume's metadata has one
}

// changeOp makes the command that gives something other metadata, or refuses them.
type changeOp func(map[string]string) (cluster.Op, error)

var ofVolume = holder{hasETag: true, find: func(c *call, view *cluster.View) (map[string]string, changeOp, error) {
	v, err := c.volume(view, c.Param("id"))
	if err != nil {
		return nil, nil, err
	}
	return v.Metadata, func(m map[string]string) (cluster.Op, error) {
		if !rest.Explicit(c.R) {
			cluster.VolumeKeys.Keep(v.Metadata, m)
		}
		return &cluster.UpdateVolume{ID: v.ID, Revision: v.Revision, Metadata: &m}, replicable(view, v, m)
	}, nil
}}

var ofSnapshot = holder{find: func(c *call, view *cluster.View) (map[string]string, changeOp, error) {
	n, err := c.snapshot(view, c.Param("id"))
	if err != nil {
		return nil, nil, err
	}
	return n.Metadata, func(m map[string]string) (cluster.Op, error) {
		return &cluster.UpdateVolumeSnapshot{ID: n.ID, Revision: n.Revision, Metadata: &m}, nil
	}, nil
}}

func (h holder) show(c *call) error {
	meta, _, err := h.find(c, c.View)
	if err != nil {
		return err
	}
	if h.hasETag && c.Version >= etagVersion {
		c.W.Header().Set("Etag", etagOf(meta))
	}
	return c.reply(http.StatusOK, map[string]any{"metadata": orObject(meta)})
}

func (h holder) showItem(c *call) error {
	meta, _, err := h.find(c, c.View)
	if err != nil {
		return err
	}
	key := c.Param("key")
	value, ok := meta[key]
	if !ok {
		return noMetadata(key)
	}
	return c.reply(http.StatusOK, map[string]any{"meta": map[string]string{key: value}})
}

func noMetadata(key string) error {
	return cluster.Errorf(cluster.NotFound, "Metadata item %s was not found", clip(key))
}

// put changes the metadata as by says; replace leaves nothing of what was there.
func (h holder) put(c *call, by map[string]string, replace bool) (map[string]string, error) {
	var now map[string]string
	err := c.Update(func(view *cluster.View) (cluster.Op, error) {
		meta, change, err := h.find(c, view)
		if err != nil {
			return nil, err
		}
		if err := h.checkETag(c, view, meta); err != nil {
			return nil, err
		}
		now = changeMetadata(meta, maps.Clone(by), replace)
		return change(now)
	})
	return now, err
}

func (h holder) change(replace bool) func(*call) error {
	return func(c *call) error {
		body, err := osapi.Decode[struct {
			Metadata map[string]string `json:"metadata"`
		}](c.R, schema.Wrap("metadata", schemaMetadata))
		if err != nil {
			return err
		}
		now, err := h.put(c, orObject(body.Metadata), replace)
		if err != nil {
			return err
		}
		return c.reply(http.StatusOK, map[string]any{"metadata": now})
	}
}

func (h holder) changeItem(c *call) error {
	body, err := osapi.Decode[struct {
		Meta map[string]string `json:"meta"`
	}](c.R, schema.Wrap("meta", schemaMetadata))
	if err != nil {
		return err
	}
	key := c.Param("key")
	if len(body.Meta) != 1 {
		return bad("Request body contains too many items")
	}
	if _, ok := body.Meta[key]; !ok {
		return bad("Request body and URI mismatch")
	}
	if _, err := h.put(c, body.Meta, false); err != nil {
		return err
	}
	return c.reply(http.StatusOK, map[string]any{"meta": body.Meta})
}

func (h holder) removeItem(c *call) error {
	key := c.Param("key")
	err := c.Update(func(view *cluster.View) (cluster.Op, error) {
		meta, change, err := h.find(c, view)
		if err != nil {
			return nil, err
		}
		if err := h.checkETag(c, view, meta); err != nil {
			return nil, err
		}
		if _, ok := meta[key]; !ok {
			return nil, noMetadata(key)
		}
		left := maps.Clone(meta)
		delete(left, key)
		return change(left)
	})
	if err != nil {
		return err
	}
	return c.done(http.StatusOK)
}

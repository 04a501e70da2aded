package volume

import (
	"maps"
	"net/http"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/osapi"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/httpapi/schema"
)

// qosRoutes are bounds for volumes. Some of them change something by GET, as Cinder has it.
func qosRoutes() []route {
	return []route{
		{"GET", "/qos-specs", manager((*call).listQos)},
		{"POST", "/qos-specs", manager((*call).createQos)},
		{"GET", "/qos-specs/{id}", manager((*call).showQos)},
		{"PUT", "/qos-specs/{id}", manager((*call).updateQos)},
		{"DELETE", "/qos-specs/{id}", manager((*call).deleteQos)},
		{"PUT", "/qos-specs/{id}/delete_keys", manager((*call).deleteQosKeys)},
		{"GET", "/qos-specs/{id}/associations", manager((*call).listQosTypes)},
		{"GET", "/qos-specs/{id}/associate", manager((*call).bindQos)},
		{"GET", "/qos-specs/{id}/disassociate", manager((*call).unbindQos)},
		{"GET", "/qos-specs/{id}/disassociate_all", manager((*call).unbindAllQos)},
	}
}

func renderQos(q *cluster.Qos) map[string]any {
	return map[string]any{"id": q.ID, "name": q.Name, "consumer": q.Consumer, "specs": orObject(q.Specs)}
}

func (c *call) qosIn(view *cluster.View) (*cluster.Qos, error) {
	q, ok := view.Qos(c.Param("id"))
	if !ok {
		return nil, cluster.Errorf(cluster.NotFound, "No such QoS spec %s.", clip(c.Param("id")))
	}
	return q, nil
}

func (c *call) listQos() error {
	var items []item
	for q := range c.View.AllQos() {
		items = append(items, item{id: q.ID, born: q.Created, show: func() any { return renderQos(q) },
			values: map[string]string{"id": q.ID, "name": q.Name, "consumer": q.Consumer}})
	}
	return c.list("qos_specs", items)
}

func (c *call) showQos() error {
	q, err := c.qosIn(c.View)
	if err != nil {
		return err
	}
	return c.reply(http.StatusOK, map[string]any{"qos_specs": renderQos(q), "links": c.links("/qos-specs/" + q.ID)})
}

// decodeQos reads specs, among which the name and the consumer stand, too.
func (c *call) decodeQos(must ...string) (map[string]string, error) {
	specs := *schemaSpecs
	members := *specs.Object
	members.Required = must
	specs.Object = &members
	body, err := osapi.Decode[struct {
		Specs map[string]string `json:"qos_specs"`
	}](c.R, schema.Wrap("qos_specs", &specs))
	return body.Specs, err
}

func (c *call) createQos() error {
	specs, err := c.decodeQos("name")
	if err != nil {
		return err
	}
	q := &cluster.Qos{ID: rest.NewUUID(), Name: specs["name"], Consumer: cluster.BackEnd, Specs: map[string]string{}}
	delete(specs, "name")
	if err := setQos(q, specs); err != nil {
		return err
	}
	res, err := c.Change(&cluster.PutQos{Qos: *q})
	if err != nil {
		return err
	}
	made, ok := c.View.Qos(res.IDs[0])
	if !ok {
		return missing("QoS specs", res.IDs[0])
	}
	return c.reply(http.StatusOK, map[string]any{"qos_specs": renderQos(made), "links": c.links("/qos-specs/" + made.ID)})
}

// setQos takes specs over, and refuses bounds that no guest could start with.
func setQos(q *cluster.Qos, specs map[string]string) error {
	if consumer, said := specs["consumer"]; said {
		q.Consumer = consumer
	}
	if q.Specs == nil {
		q.Specs = map[string]string{}
	}
	maps.Copy(q.Specs, specs)
	delete(q.Specs, "consumer")
	_, err := q.Tuning()
	return err
}

func (c *call) changeQos(change func(*cluster.Qos) error) error {
	return c.Update(func(view *cluster.View) (cluster.Op, error) {
		old, err := c.qosIn(view)
		if err != nil {
			return nil, err
		}
		q := old.Clone()
		if err := change(q); err != nil {
			return nil, err
		}
		return &cluster.PutQos{Qos: *q}, nil
	})
}

func (c *call) updateQos() error {
	specs, err := c.decodeQos()
	if err != nil {
		return err
	}
	if err := c.changeQos(func(q *cluster.Qos) error { return setQos(q, specs) }); err != nil {
		return err
	}
	return c.reply(http.StatusOK, map[string]any{"qos_specs": orObject(specs)})
}

func (c *call) deleteQosKeys() error {
	body, err := osapi.Decode[struct {
		Keys []string `json:"keys"`
	}](c.R, schema.Wrap("keys", schema.ArrayOf(schema.Text(1, maxText), maxText)))
	if err != nil {
		return err
	}
	err = c.changeQos(func(q *cluster.Qos) error {
		for _, key := range body.Keys {
			if _, ok := q.Specs[key]; !ok {
				return cluster.Errorf(cluster.NotFound, "QoS spec %s has no spec with key %s.", q.ID, clip(key))
			}
			delete(q.Specs, key)
		}
		return nil
	})
	if err != nil {
		return err
	}
	return c.done(http.StatusAccepted)
}

func (c *call) deleteQos() error {
	if _, err := c.qosIn(c.View); err != nil && !rest.Repeats(c.R, c.View) {
		return err
	}
	force, err := c.flag("force")
	if err != nil {
		return err
	}
	return c.then(&cluster.DeleteQos{ID: c.Param("id"), Force: force}, http.StatusAccepted)
}

func (c *call) listQosTypes() error {
	q, err := c.qosIn(c.View)
	if err != nil {
		return err
	}
	all := []any{}
	for _, t := range c.View.VolumeTypes() {
		if t.Qos == q.ID {
			all = append(all, map[string]any{"association_type": "volume_type", "name": t.Name, "id": t.ID})
		}
	}
	return c.reply(http.StatusOK, map[string]any{"qos_associations": all})
}

func (c *call) bindQos() error {
	return c.setTypeQos(c.R.URL.Query().Get("vol_type_id"), func(t *cluster.VolumeType, q *cluster.Qos) error {
		if t.Qos != "" && t.Qos != q.ID {
			return bad("Invalid volume type: Type %s is already associated with another qos specs: %s", t.ID, t.Qos)
		}
		t.Qos = q.ID
		return nil
	})
}

func (c *call) unbindQos() error {
	return c.setTypeQos(c.R.URL.Query().Get("vol_type_id"), func(t *cluster.VolumeType, q *cluster.Qos) error {
		if t.Qos == q.ID {
			t.Qos = ""
		}
		return nil
	})
}

// setTypeQos changes which bounds a volume type has.
func (c *call) setTypeQos(id string, change func(*cluster.VolumeType, *cluster.Qos) error) error {
	err := c.Update(func(view *cluster.View) (cluster.Op, error) {
		q, err := c.qosIn(view)
		if err != nil {
			return nil, err
		}
		old, ok := view.VolumeType(id)
		if !ok {
			return nil, missing("Volume type", id)
		}
		t := old.Clone()
		if err := change(t, q); err != nil {
			return nil, err
		}
		return &cluster.PutVolumeType{Type: *t}, nil
	})
	if err != nil {
		return err
	}
	return c.done(http.StatusAccepted)
}

func (c *call) unbindAllQos() error {
	q, err := c.qosIn(c.View)
	if err != nil {
		return err
	}
	for _, old := range c.View.VolumeTypes() {
		if old.Qos != q.ID {
			continue
		}
		t := old.Clone()
		t.Qos = ""
		if _, err := c.Change(&cluster.PutVolumeType{Type: *t}); err != nil {
			return err
		}
	}
	return c.done(http.StatusAccepted)
}

package volume

import (
	"encoding/json"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/httpapi/schema"
)

// hintsBody holds the scheduler hints of a new volume. Other hints are ignored, as they are in
// Cinder when no filter reads them.
type hintsBody struct {
	SameHost      json.RawMessage `json:"same_host"`
	DifferentHost json.RawMessage `json:"different_host"`
	Instance      string          `json:"local_to_instance"`
}

var (
	schemaUUID    = schema.Text(0, 0).Formatted(&schema.Format{Name: "uuid", OK: rest.IsUUID})
	schemaVolumes = &schema.Schema{AnyOf: []*schema.Schema{schemaUUID, schema.ArrayOf(schemaUUID, cluster.MaxHintedVolumes)}}
	schemaHints   = schema.Loose(map[string]*schema.Schema{
		"same_host": schemaVolumes, "different_host": schemaVolumes, "local_to_instance": schemaUUID.OrNull(),
	}).OrNull()
)

// creation returns the command that creates a volume with the given hints.
func (c *call) creation(v *cluster.Volume, asked *hintsBody) (cluster.Op, error) {
	op := &cluster.ScheduleVolume{Volume: *v, Request: c.Caller.RequestID}
	var err error
	if op.Hints, err = c.hints(asked); err != nil {
		return nil, err
	}
	if op.Hints.Empty() {
		t, ok := c.View.VolumeType(v.Type)
		if ok && t.MissingCapability() != "" {
			return op, nil
		}
		return &cluster.CreateVolume{Volume: *v}, nil
	}
	for n := range c.View.Hypervisors() {
		if !c.isUp(n) {
			op.Silent = append(op.Silent, n.ID)
		}
	}
	return op, nil
}

// hints resolves the volumes and the server that the hints name. The caller must be able to see them.
func (c *call) hints(asked *hintsBody) (h cluster.VolumeHints, err error) {
	if h.SameHost, err = c.hintedVolumes("same_host", asked.SameHost); err != nil {
		return h, err
	}
	if h.DifferentHost, err = c.hintedVolumes("different_host", asked.DifferentHost); err != nil || asked.Instance == "" {
		return h, err
	}
	id, _ := rest.CanonicalUUID(asked.Instance)
	in, ok := c.View.Instance(cluster.InstanceID(id))
	if !ok || !c.Caller.Sees(in.Project) {
		return h, bad("Invalid scheduler hint local_to_instance: server %s could not be found.", id)
	}
	h.Instance = in.ID
	return h, nil
}

// hintedVolumes reads a hint that is one volume ID or a list of them.
func (c *call) hintedVolumes(hint string, raw json.RawMessage) ([]cluster.VolumeID, error) {
	var refs []string
	if one := ""; json.Unmarshal(raw, &one) == nil {
		refs = []string{one}
	} else if len(raw) > 0 && json.Unmarshal(raw, &refs) != nil {
		return nil, bad("Malformed request body")
	}
	var ids []cluster.VolumeID
	for _, ref := range refs {
		v, err := c.volume(c.View, ref)
		if err != nil {
			return nil, bad("Invalid scheduler hint %s: volume %s could not be found.", hint, clip(ref))
		}
		ids = append(ids, v.ID)
	}
	return ids, nil
}

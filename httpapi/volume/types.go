package volume

import (
	"cmp"
	"maps"
	"net/http"
	"slices"

	"github.com/kilonova/kilonova/cluster"
)

// sees tells whether the caller may know of a type.
func (c *call) sees(t *cluster.VolumeType) bool {
	return c.Caller.Admin() || t.OpenTo(c.Caller.ProjectID())
}

// typeNamed finds a type that the caller may use.
func (c *call) typeNamed(name string) (*cluster.VolumeType, bool) {
	t, ok := c.View.VolumeType(name)
	return t, ok && c.sees(t)
}

// typeBody shows a type.
func (c *call) typeBody(name string) any {
	t, ok := c.View.VolumeType(name)
	if !ok {
		return nil
	}
	return c.renderType(t)
}

const isPublic = "os-volume-type-access:is_public"

func (c *call) renderType(t *cluster.VolumeType) map[string]any {
	body := map[string]any{
		"id": t.ID, "name": t.Name, "is_public": !t.Private, "description": orNull(t.Description), "extra_specs": orObject(c.visibleSpecs(t)),
		isPublic: !t.Private,
	}
	if c.Caller.Admin() {
		body["qos_specs_id"] = orNull(t.Qos)
	}
	return body
}

// publicSpecs are the extra specs that Cinder shows to every user.
var publicSpecs = []string{cluster.SpecMultiattach, "replication_enabled", "RESKEY:availability_zones"}

// visibleSpecs returns the extra specs of a type that the caller may read and filter by.
func (c *call) visibleSpecs(t *cluster.VolumeType) map[string]string {
	specs := maps.Clone(t.Specs)
	maps.DeleteFunc(specs, func(key, _ string) bool { return !c.Caller.Admin() && !slices.Contains(publicSpecs, key) })
	return specs
}

// without leaves out members that a reply of Cinder's does not have.
func without(body map[string]any, names ...string) map[string]any {
	for _, n := range names {
		delete(body, n)
	}
	return body
}

func (c *call) listTypes() error {
	listed, err := c.visibilityFilter()
	if err != nil {
		return err
	}
	var items []item
	types := c.sortedTypes()
	for i, t := range types {
		if c.sees(t) && listed(t.Private) {
			newestFirst := cluster.Time(len(types) - i) // keeps this order unless the query has another
			items = append(items, item{id: t.ID, born: newestFirst, updated: t.Updated, show: func() any { return c.renderType(t) },
				values: map[string]string{"id": t.ID, "name": t.Name}, maps: map[string]map[string]string{"extra_specs": c.visibleSpecs(t)}})
		}
	}
	return c.list("volume_types", items)
}

// sortedTypes are the types that are built in, and then the others, the newest first.
func (c *call) sortedTypes() []*cluster.VolumeType {
	all := c.View.VolumeTypes()
	slices.SortStableFunc(all, func(a, b *cluster.VolumeType) int {
		if a.BuiltIn() || b.BuiltIn() {
			return 0 // they come first already
		}
		return cmp.Compare(b.Created, a.Created)
	})
	return all
}

func (c *call) findType() (*cluster.VolumeType, error) { return c.typeIn(c.View) }

func (c *call) typeIn(view *cluster.View) (*cluster.VolumeType, error) {
	t, ok := view.VolumeType(c.Param("id"))
	if !ok || !c.sees(t) {
		return nil, missing("Volume type", c.Param("id"))
	}
	return t, nil
}

func (c *call) showType() error {
	if c.Param("id") == "default" {
		return c.reply(http.StatusOK, map[string]any{"volume_type": c.typeBody(c.View.DefaultVolumeTypeOf(c.Caller.ProjectID()))})
	}
	t, err := c.findType()
	if err != nil {
		return err
	}
	return c.reply(http.StatusOK, map[string]any{"volume_type": c.renderType(t)})
}

func (c *call) showSpecs() error {
	t, err := c.findType()
	if err != nil {
		return err
	}
	return c.reply(http.StatusOK, map[string]any{"extra_specs": orObject(c.visibleSpecs(t))})
}

func (c *call) showSpec() error {
	t, err := c.findType()
	if err != nil {
		return err
	}
	key := c.Param("key")
	value, ok := c.visibleSpecs(t)[key]
	if !ok {
		return noSpec(t, key)
	}
	return c.reply(http.StatusOK, map[string]string{key: value})
}

func noSpec(t *cluster.VolumeType, key string) error {
	return cluster.Errorf(cluster.NotFound, "Volume Type %s has no extra spec with key %s.", t.ID, clip(key))
}

// showEncryption says how one volume is encrypted, and never with what.
func (c *call) showEncryption() error {
	v, err := c.find()
	if err != nil {
		return err
	}
	out := map[string]any{"encryption_key_id": nil}
	if v.Traits.Encrypted {
		out = map[string]any{"encryption_key_id": v.ID, "provider": cluster.LUKSProvider, "control_location": cluster.FrontEnd,
			"cipher": cluster.LUKSCipher, "key_size": cluster.LUKSKeyBits}
	}
	if key := c.Param("key"); key != "" {
		value, ok := out[key]
		if !ok {
			return missing("Encryption attribute", key)
		}
		return c.reply(http.StatusOK, value)
	}
	return c.reply(http.StatusOK, out)
}

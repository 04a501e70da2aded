package compute

import (
	"maps"
	"strings"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/failover"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// checkOwnKeys checks what new metadata changes about the keys that Kilonova acts on. A mistyped
// value would read as false, and so turn a protection off.
func (c *call) checkOwnKeys(old, next map[string]string) error {
	if err := cluster.ServerKeys.Check(old, next); err != nil {
		return err
	}
	for _, key := range []string{cluster.KeyHA, cluster.KeyDisposable, cluster.KeyHotAdd} {
		if _, ok := cluster.ParseBool(next[key]); !ok && next[key] != "" && next[key] != old[key] {
			return bad("Invalid metadata: %s must be true or false.", key)
		}
	}
	for key, value := range next {
		if cluster.IsLiveLimit(key) && value != old[key] {
			return bad("Invalid metadata: %s has no effect as a server's property. An administrator changes the limit with "+
				"`kilonova server set SERVER --limit %s=NUMBER`.", key, strings.TrimPrefix(key, "quota:"))
		}
	}
	return c.checkPowerSettings(old, next)
}

// completeMetadata turns the metadata that a request asks for into what the server gets, or refuses it.
// Kilonova's own keys stay unless the request is explicit, and HA brings the replica that it needs.
func (c *call) completeMetadata(in *cluster.Instance, asked map[string]string) (map[string]string, error) {
	old, spec := in.Spec.Metadata, in.Spec
	if !rest.Explicit(c.R) {
		cluster.ServerKeys.Keep(old, asked)
	}
	if err := c.checkOwnKeys(old, asked); err != nil {
		return nil, err
	}
	if spec.Metadata = asked; asked[cluster.KeyHA] != old[cluster.KeyHA] {
		failover.AddReplica(c.View, &spec, c.volumesOf(in))
	}
	if limit := c.metadataLimit(); limit >= 0 && int64(len(spec.Metadata)) > limit && len(spec.Metadata) > len(old) {
		return nil, tooMuchMetadata(limit)
	}
	if spec.Metadata[cluster.KeyReplicas] != old[cluster.KeyReplicas] {
		return spec.Metadata, c.replicable(&spec, c.volumesOf(in)...)
	}
	return spec.Metadata, nil
}

// flavorProtections are the keys of a flavor that a resize does not end by leaving them out.
var flavorProtections = cluster.OwnKeys{cluster.KeyHA, cluster.KeyReplicas, cluster.KeyHAPriority, cluster.KeyStartOrder, cluster.KeyStartDelay}

// keepFlavorKeys returns a server's new flavor with the protections that only its present one has, and with the
// replica that the new one's HA needs.
func (c *call) keepFlavorKeys(in *cluster.Instance, f *cluster.Flavor) *cluster.Flavor {
	spec, specs := in.Spec, map[string]string{}
	maps.Copy(specs, f.ExtraSpecs)
	if !rest.Explicit(c.R) {
		flavorProtections.Keep(in.Spec.Flavor.ExtraSpecs, specs)
	}
	spec.Flavor, spec.Metadata = *f, maps.Clone(spec.Metadata)
	if spec.Flavor.ExtraSpecs = specs; specs[cluster.KeyHA] != in.Spec.Flavor.ExtraSpecs[cluster.KeyHA] {
		failover.AddReplica(c.View, &spec, c.volumesOf(in))
	}
	if added := spec.Metadata[cluster.KeyReplicas]; added != in.Spec.Metadata[cluster.KeyReplicas] {
		specs[cluster.KeyReplicas] = added
	}
	if len(specs) == len(f.ExtraSpecs) {
		return f
	}
	return &spec.Flavor
}

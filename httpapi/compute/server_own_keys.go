package compute

import (
	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/internal/failover"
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

package compute

import (
	"sync"

	"github.com/kilonova/kilonova/httpapi/schema"
)

var createSchemas = versionedSchema{build: createSchema}

// versionedSchema builds a request's schema once for each microversion.
type versionedSchema struct {
	build func(version) *schema.Schema
	built sync.Map
}

func (c *versionedSchema) of(v version) *schema.Schema {
	s, ok := c.built.Load(v)
	if !ok {
		s, _ = c.built.LoadOrStore(v, c.build(v))
	}
	return s.(*schema.Schema)
}

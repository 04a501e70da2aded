package osapi

import (
	"encoding/json"
	"net/http"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/httpapi/schema"
)

// Call is the state of one authenticated request. A service embeds it in its own request type.
type Call struct {
	W       http.ResponseWriter
	R       *http.Request
	Caller  *rest.Caller
	View    *cluster.View // nil until LoadView; Change and Update replace it
	Version Microversion  // set by the service after negotiation

	backend rest.Backend
}

// NewCall returns the state of a request that has passed rest.Authenticate.
func NewCall(w http.ResponseWriter, r *http.Request, backend rest.Backend) Call {
	return Call{W: w, R: r, Caller: rest.CallerFrom(r.Context()), backend: backend}
}

// LoadView sets View to the request's view of the cluster state.
func (c *Call) LoadView() (err error) {
	c.View, err = rest.View(c.R, c.backend)
	return err
}

// Param returns a path parameter, unescaped.
func (c *Call) Param(name string) string { return rest.Param(c.R, name) }

// Change proposes an operation. On success, View includes the change.
func (c *Call) Change(op cluster.Op) (cluster.Result, error) {
	res, err := rest.Change(c.R, c.backend, op)
	if err != nil {
		return res, err
	}
	return res, c.LoadView()
}

// Update proposes the operation that decide returns, and calls decide again if the record changed
// concurrently. On success, View includes the change.
func (c *Call) Update(decide func(*cluster.View) (cluster.Op, error)) error {
	if _, err := rest.Update(c.R, c.backend, decide); err != nil {
		return err
	}
	return c.LoadView()
}

// Decode validates the request body against a schema and unmarshals it into a T.
func Decode[T any](r *http.Request, s *schema.Schema) (T, error) {
	raw, err := rest.Decode[json.RawMessage](r)
	if err != nil {
		var zero T
		return zero, err
	}
	return schema.Into[T](raw, s)
}

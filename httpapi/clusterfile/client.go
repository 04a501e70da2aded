package clusterfile

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"strings"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// object is a JSON object.
type object map[string]any

// client sends the requests for one object to the handlers of a cluster or of its fork. After the first
// failure, it sends nothing more.
type client struct {
	r        *http.Request // whose caller the requests are from
	handlers http.Handler
	backend  rest.Backend
	root     bool

	err   error
	notes []string // sentences for the plan
}

func (c *client) view() *cluster.View { return c.backend.Local() }

func (c *client) do(method, path string, body any) { c.call(method, path, body, nil) }

func (c *client) call(method, path string, body, reply any) {
	if c.err == nil {
		c.err = rest.Subrequest(c.r, c.handlers, method, path, body, reply)
	}
}

// save creates an object from fields and initial, or changes its fields if there are any. It returns the ID.
func (c *client) save(update, collection, member, id string, fields, initial object) string {
	if id != "" {
		if len(fields) > 0 {
			c.do(update, collection+"/"+url.PathEscape(id), object{member: fields})
		}
		return id
	}
	maps.Copy(fields, initial)
	var reply map[string]struct{ ID json.RawMessage } // An aggregate's is a number.
	c.call("POST", collection, object{member: fields}, &reply)
	return strings.Trim(string(reply[member].ID), `"`)
}

// id returns the ID that find gives for a name, and fails if there is none.
func (c *client) id(find func(*cluster.View, string) string, name string) string {
	id := find(c.view(), name)
	if id == "" {
		c.refuse("%.64q does not exist.", name)
	}
	return id
}

func (c *client) refuse(format string, args ...any) {
	if c.err == nil {
		c.err = cluster.Errorf(cluster.Conflict, format, args...)
	}
}

func (c *client) note(format string, args ...any) {
	c.notes = append(c.notes, fmt.Sprintf(format, args...))
}

// putOrDelete returns the method that adds or removes a member of a set.
func putOrDelete(add bool) string {
	if add {
		return "PUT"
	}
	return "DELETE"
}

package loadbalancer

import (
	"bytes"
	"encoding/json"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/internal/usertext"
)

// attributes are the members of a JSON object in a request.
type attributes map[string]json.RawMessage

// body reads the request's body, which is an object with one member.
func body[T any](c *call, name string) (value T, err error) {
	all, err := rest.Decode[attributes](c.Request)
	if err != nil {
		return value, err
	}
	in := newInput(all)
	in.require(name)
	read(in, name, &value)
	return value, in.done()
}

// input reads the attributes of one object. An absent attribute leaves its destination alone, and
// null resets it. The first error is kept, so that callers check once, with done.
type input struct {
	unread attributes
	first  *error // shared with the inputs of nested objects
}

func newInput(a attributes) *input { return &input{unread: maps.Clone(a), first: new(error)} }

// nested returns the input of an object inside this one.
func (in *input) nested(a attributes) *input { return &input{unread: maps.Clone(a), first: in.first} }

func (in *input) fail(err error) {
	if *in.first == nil {
		*in.first = err
	}
}

// done refuses the attributes that were not read, and returns the first error.
func (in *input) done() error {
	if len(in.unread) > 0 {
		in.fail(cluster.Errorf(cluster.Invalid, "Unknown or read-only attribute: %.200s", strings.Join(slices.Sorted(maps.Keys(in.unread)), ", ")))
	}
	return *in.first
}

// has reports whether an attribute that was not read yet has a value.
func (in *input) has(name string) bool {
	raw, ok := in.unread[name]
	return ok && string(raw) != "null"
}

func (in *input) require(names ...string) {
	for _, name := range names {
		if !in.has(name) {
			in.fail(cluster.Errorf(cluster.Invalid, "Invalid input for field/attribute %s. Value: 'None'. Mandatory field missing.", name))
		}
	}
}

func (in *input) reject(name string, value []byte, reason string) {
	in.fail(invalidValue(name, value, reason))
}

// rejectAddress is reject for a text that is not an IP address or a range.
func (in *input) rejectAddress(name, text, reason string) {
	in.fail(invalidValue(name, []byte(text), reason).Plainly("'%.100s' is not an address or a range.", text))
}

func invalidValue(name string, value []byte, reason string) *cluster.Error {
	return rest.InvalidField(name, "Value: '%.100s'. %s", bytes.Trim(value, `"`), reason)
}

// read decodes an attribute, and reports whether it was given.
func read[T any](in *input, name string, into *T) bool {
	var none T
	return readOr(in, name, into, none)
}

// readOr is read for an attribute whose default is not the zero value.
func readOr[T any](in *input, name string, into *T, value T) bool {
	raw, given := in.unread[name]
	if !given {
		return false
	}
	delete(in.unread, name)
	if json.Unmarshal(raw, &value) != nil {
		in.reject(name, raw, "Wrong type.")
	}
	*into = value
	return true
}

// number reads an integer, which Octavia also takes as a string.
func (in *input) number(name string, into *int, byDefault int) {
	var text json.Number
	if !readOr(in, name, &text, json.Number(strconv.Itoa(byDefault))) {
		return
	}
	n, err := strconv.Atoi(text.String())
	if err != nil {
		in.reject(name, []byte(text), "Value should be an integer.")
	}
	*into = n
}

// address reads an IP address, and stores it in canonical form. It returns the address as it was
// written if that differs, and whether the attribute was given.
func (in *input) address(name string, into *string) (written string, given bool) {
	if given = read(in, name, into); !given || *into == "" {
		return "", given
	}
	written = strings.Trim(strings.TrimSpace(*into), "[]")
	a, err := usertext.Addr(*into)
	if err != nil {
		in.rejectAddress(name, *into, "Value should be IPv4 or IPv6 format.")
	}
	if *into = a.Unmap().String(); written == *into {
		return "", true
	}
	return written, true
}

// choice reads one of the supported values. known are Octavia's other values.
func (in *input) choice(name string, into *string, supported []string, known ...string) {
	switch {
	case !read(in, name, into) || slices.Contains(supported, *into):
	case slices.Contains(known, *into):
		in.fail(unsupported(name + " " + *into + ". Use one of " + strings.Join(supported, ", ") + "."))
	default:
		in.reject(name, []byte(*into), "Value should be one of: "+strings.Join(supported, ", "))
	}
}

// refuse refuses attributes of features that do not exist here, unless their values ask for nothing.
func (in *input) refuse(names ...string) {
	for _, name := range names {
		var value any
		read(in, name, &value)
		text, _ := json.Marshal(value)
		if !slices.Contains([]string{`null`, `""`, `[]`, `{}`, `false`, `0`, `"NONE"`}, string(text)) {
			in.fail(unsupported(name))
		}
	}
}

// common reads the attributes that every resource has.
func (in *input) common(a *cluster.BalancerAttributes) {
	read(in, "name", &a.Name)
	up := !a.Down
	readOr(in, "admin_state_up", &up, true)
	a.Down = !up
	if read(in, "tags", &a.Tags) {
		a.Tags = slices.Compact(slices.Sorted(slices.Values(a.Tags)))
	}
}

// newPart begins a new part. As in Octavia, it belongs to the project of its load balancer whatever
// the request says.
func (in *input) newPart() cluster.BalancerPart {
	delete(in.unread, "project_id")
	delete(in.unread, "tenant_id")
	return cluster.BalancerPart{ID: rest.NewUUID()}
}

// each calls f for every object in a list.
func (in *input) each(name string, f func(*input)) {
	var list []attributes
	read(in, name, &list)
	for _, a := range list {
		if *in.first != nil {
			return
		}
		child := in.nested(a)
		f(child)
		in.fail(child.done())
	}
}

// child calls f for a nested object, if it is given.
func (in *input) child(name string, f func(*input)) {
	var a attributes
	if read(in, name, &a); len(a) > 0 {
		child := in.nested(a)
		f(child)
		in.fail(child.done())
	}
}

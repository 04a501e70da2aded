package identity

import (
	"encoding/json"
	"errors"
	"maps"
	"net/http"
	"reflect"
	"slices"
	"strings"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// sent is embedded in the input type of each resource. It keeps what the type's fields cannot say:
// which members were null, and the extra attributes.
type sent struct {
	all   map[string]json.RawMessage
	extra map[string]json.RawMessage // the members that have no field
}

// read fills the struct that into points to from a JSON object. Members named in ignored are not
// extra attributes, and neither are those that only replies have.
func (s *sent) read(data []byte, into any, ignored ...string) error {
	if err := json.Unmarshal(data, into); err != nil {
		return err
	}
	if err := json.Unmarshal(data, &s.all); err != nil {
		return err
	}
	known := append([]string{"id", "links", "extra"}, ignored...)
	for field := range reflect.TypeOf(into).Elem().Fields() {
		if name := field.Tag.Get("json"); name != "" {
			known = append(known, name)
		}
	}
	// encoding/json matches fields in any case, so "Password" must not be kept as an attribute.
	s.extra = maps.Clone(s.all)
	maps.DeleteFunc(s.extra, func(name string, _ json.RawMessage) bool {
		return slices.ContainsFunc(known, func(k string) bool { return strings.EqualFold(k, name) })
	})
	return nil
}

// input is a pointer to a struct that embeds sent.
type input[T any] interface {
	*T
	read(data []byte, into any, ignored ...string) error
}

// readInput reads a request body of the form {"<kind>": {...}}.
func readInput[T any, P input[T]](r *http.Request, kind string, ignored ...string) (*T, error) {
	body, err := rest.Decode[map[string]json.RawMessage](r)
	if err != nil {
		return nil, err
	}
	if data := body[kind]; len(data) == 0 || data[0] != '{' {
		return nil, expecting(kind, "request body")
	}
	in := P(new(T))
	err = in.read(body[kind], in, ignored...)
	if wrong := (*json.UnmarshalTypeError)(nil); errors.As(err, &wrong) {
		got, _, _ := strings.Cut(wrong.Value, " ")
		return nil, invalid(wrong.Field, "It cannot be this JSON %s", got)
	}
	return in, err
}

// null reports whether the client sent the member as null.
func (s *sent) null(name string) bool { return string(s.all[name]) == "null" }

// putNullable sets a text that the client sent, and clears it if the client sent null.
func (s *sent) putNullable(name string, to, from *string) {
	if put(to, from); s.null(name) {
		*to = ""
	}
}

// require refuses a request that lacks one of the members, or has null for it.
func (s *sent) require(kind string, names ...string) error {
	for _, name := range names {
		if s.all[name] == nil || s.null(name) {
			return expecting(name, kind)
		}
	}
	return nil
}

// checkIDStays refuses an update that names another ID than the path does.
func (s *sent) checkIDStays(id string) error {
	named := id
	if raw, ok := s.all["id"]; ok && (json.Unmarshal(raw, &named) != nil || named != id) {
		return invalid("id", "The ID cannot be changed")
	}
	return nil
}

// mergeExtra adds the extra attributes to stored ones. Null removes an attribute.
func (s *sent) mergeExtra(to *cluster.Attributes) error { return s.mergeExtraTexts(nil, to) }

// mergeExtraTexts is mergeExtra for users and projects, which store strings apart from other
// values.
func (s *sent) mergeExtraTexts(texts *map[string]string, others *cluster.Attributes) error {
	if len(s.extra) == 0 {
		return nil
	}
	plain, values := map[string]string{}, membersOf(*others)
	if texts != nil {
		maps.Copy(plain, *texts)
	}
	for name, raw := range s.extra {
		if err := rest.CheckText("property", name, 1, maxName); err != nil {
			return err
		}
		delete(plain, name)
		delete(values, name)
		var text string
		switch {
		case s.null(name):
		case texts == nil || json.Unmarshal(raw, &text) != nil:
			values[name] = raw
		default:
			if err := rest.CheckText(name, text, 0, maxText); err != nil {
				return err
			}
			plain[name] = text
		}
	}
	if len(plain)+len(values) > maxExtra {
		return cluster.Errorf(cluster.Invalid, "A resource can have at most %d extra properties.", maxExtra)
	}
	if *others = attributesOf(values); texts != nil {
		*texts = plain
	}
	return nil
}

// object is a resource as a reply shows it.
type object = map[string]any

// membersOf reads stored attributes. The values stay JSON text, so that numbers keep every digit.
func membersOf(a cluster.Attributes) object {
	var raw map[string]json.RawMessage
	if a != "" {
		_ = json.Unmarshal([]byte(a), &raw) // cannot fail: Apply checked it
	}
	all := make(object, len(raw))
	for name, value := range raw {
		all[name] = value
	}
	return all
}

// attributesOf is the reverse of membersOf.
func attributesOf(members object) cluster.Attributes {
	if len(members) == 0 {
		return ""
	}
	text, _ := json.Marshal(members) // cannot fail: the values came from JSON
	return cluster.Attributes(text)
}

// withExtra adds stored attributes to the fields of a resource.
func withExtra(a cluster.Attributes, fields object) object {
	if a == "" {
		return fields
	}
	all := membersOf(a)
	maps.Copy(all, fields)
	return all
}

// extraOf returns all extra attributes of a user or project.
func extraOf(texts map[string]string, others cluster.Attributes) object {
	all := membersOf(others)
	for name, text := range texts {
		all[name] = text
	}
	return all
}

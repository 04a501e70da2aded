package clusterapi_test

import (
	"cmp"
	_ "embed"
	"encoding/json"
	"fmt"
	"net/http"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// These describe bodies that have no Go type of their own.
type (
	object    = map[string]any // a JSON object, all of whose keys are required
	anyOf     []any
	arrayOf   struct{ item any }
	mediaType string // a body that is not JSON
)

// These are the values of x-access.
const (
	admin  = "administrator"
	member = "member"
	reader = "reader"
	socket = "local socket"
)

// openAPI is an OpenAPI 3.0 document.
type openAPI struct {
	OpenAPI    string
	Info       object
	Servers    []object
	Security   []object
	Paths      map[string]object
	Components object
}

const apiIntro = `Kilonova's own API, for what OpenStack does not cover. cluster-api.md has further rules.
Later releases may add keys to a response, and values to an enumeration.

x-access names the least role that may call an operation. Members and readers see only their own
project. The routes are also served without a token on each node's local socket, which only root can
open, and those with the access "local socket" are served only there.`

func describeAPI() openAPI {
	s := schemas{}
	paths := map[string]object{}
	for _, op := range clusterapi.Operations() {
		if paths[op.Path] == nil {
			paths[op.Path] = object{}
		}
		paths[op.Path][strings.ToLower(op.Method)] = s.operation(op)
	}
	s.describeFields()
	type Fault struct {
		Code    int    `json:"code"`
		Message string `json:"message"`
		Title   string `json:"title,omitempty"`
	}
	header := func(name, about string, schema object) object {
		return object{"name": name, "in": "header", "description": about, "schema": schema}
	}
	return openAPI{
		OpenAPI:  "3.0.3",
		Info:     object{"title": "Kilonova cluster API", "version": "1", "description": apiIntro},
		Servers:  []object{{"url": "https://{host}:8774" + clusterapi.Path, "variables": object{"host": object{"default": "localhost"}}}},
		Security: []object{{"token": []string{}}},
		Paths:    paths,
		Components: object{
			"securitySchemes": object{"token": object{"type": "apiKey", "in": "header", "name": rest.TokenHeader}},
			"parameters": object{
				"Consistency": header("X-Kilonova-Consistency", "Read the node's own copy of the state, which needs no quorum.",
					object{"type": "string", "enum": []string{"stale"}}),
				"IdempotencyKey": header("Idempotency-Key", "Send the same key with a request and its retries.", object{"type": "string"}),
			},
			"responses": object{"Error": object{
				"description": "An error in Nova's format, whose one key names the kind, such as itemNotFound. A 413 has another format.",
				"content":     s.content(map[string]Fault{}),
			}},
			"schemas": s,
		},
	}
}

var (
	pathParameter = regexp.MustCompile(`\{(\w+)\}`)
	pathWord      = regexp.MustCompile(`\{?\w+`)
)

// schemas are the named schemas that the description has referred to.
type schemas map[string]object

// bodyOf returns a value that stands for a declared body, or nil if there is no body. A pointer
// stands for what it points to.
func bodyOf(t reflect.Type, media string) any {
	switch {
	case t == reflect.TypeFor[clusterapi.None]():
		return nil
	case t == reflect.TypeFor[clusterapi.Bytes]():
		return mediaType(cmp.Or(media, "application/octet-stream"))
	case t.Kind() == reflect.Pointer:
		t = t.Elem()
	}
	return reflect.Zero(t).Interface()
}

func wrapped(key string, body any) any {
	if key == "" {
		return body
	}
	return object{key: body}
}

func (s schemas) operation(op clusterapi.Operation) object {
	method, path, query := op.Method, op.Path, op.Query
	request, reply := bodyOf(op.In, op.Media), bodyOf(op.Out, op.Media)
	if other, ok := otherReplies[method+" "+path]; ok {
		reply = other
	}
	shared := "IdempotencyKey"
	if method == http.MethodGet {
		shared = "Consistency"
	}
	parameters := []object{{"$ref": "#/components/parameters/" + shared}}
	add := func(name, in string) {
		schema := parameterSchemas[path+" "+name]
		if schema == nil {
			schema = parameterSchemas[name]
		}
		if schema == nil {
			schema = object{"type": "string"}
		}
		parameters = append(parameters, object{"name": name, "in": in, "required": in == "path", "schema": schema})
	}
	for _, m := range pathParameter.FindAllStringSubmatch(path, -1) {
		add(m[1], "path")
	}
	for _, name := range query {
		add(name, "query")
	}
	success := object{"description": http.StatusText(op.Status)}
	if reply != nil {
		content := s.content(wrapped(op.ReplyKey, reply))
		if slices.Contains(query, "follow") {
			content["text/event-stream"] = object{"schema": object{"type": "string", "description": "With follow=true. The data of each message is an Event."}}
		}
		success["content"] = content
	}
	id := strings.ToLower(method)
	for _, word := range pathWord.FindAllString(strings.Replace(path+" ", "/ ", "cluster", 1), -1) {
		if word, isParameter := strings.CutPrefix(word, "{"); isParameter {
			id += "By" + strings.ToUpper(word[:1]) + word[1:]
		} else {
			id += strings.ToUpper(word[:1]) + word[1:]
		}
	}
	out := object{
		"operationId": id, "summary": op.Summary, "x-access": op.Access, "parameters": parameters,
		"responses": object{fmt.Sprint(op.Status): success, "default": object{"$ref": "#/components/responses/Error"}},
	}
	if request != nil {
		_, optional := request.(clusterapi.DrainRequest)
		out["requestBody"] = object{"required": !optional, "content": s.content(wrapped(op.BodyKey, request))}
	}
	if op.Access == socket {
		out["security"] = []object{}
	}
	if strings.HasPrefix(op.Doc, "#") {
		op.Doc = "cluster-api.md" + op.Doc
	}
	if op.Doc != "" {
		out["externalDocs"] = object{"url": op.Doc}
	}
	return out
}

func (s schemas) content(body any) object {
	if name, ok := body.(mediaType); ok {
		return object{string(name): object{"schema": object{"type": "string", "format": "binary"}}}
	}
	return object{"application/json": object{"schema": s.ofValue(body)}}
}

func (s schemas) ofValue(v any) object {
	switch v := v.(type) {
	case object:
		properties, required := object{}, []string{}
		for key, value := range v {
			properties[key], required = s.ofValue(value), append(required, key)
		}
		slices.Sort(required)
		return object{"type": "object", "properties": properties, "required": required}
	case anyOf:
		var each []object
		for _, value := range v {
			each = append(each, s.ofValue(value))
		}
		return object{"anyOf": each}
	case arrayOf:
		return object{"type": "array", "items": s.ofValue(v.item)}
	}
	return s.ofType(reflect.TypeOf(v))
}

// ofType describes what encoding/json makes of a type.
func (s schemas) ofType(t reflect.Type) object {
	switch t {
	case reflect.TypeFor[time.Time]():
		return object{"type": "string", "format": "date-time"}
	case reflect.TypeFor[json.RawMessage]():
		return object{"type": "object"}
	case reflect.TypeFor[[]byte]():
		return object{"type": "string", "format": "byte"}
	case reflect.TypeFor[clusterapi.RestoreNetwork]():
		return object{"anyOf": []object{{"type": "string"}, s.ofStruct(t, "")}}
	}
	switch t.Kind() {
	case reflect.String:
		return object{"type": "string"}
	case reflect.Bool:
		return object{"type": "boolean"}
	case reflect.Int, reflect.Int64, reflect.Uint64:
		return object{"type": "integer", "format": "int64"}
	case reflect.Float64:
		return object{"type": "number"}
	case reflect.Slice:
		return object{"type": "array", "items": s.ofType(t.Elem())}
	case reflect.Map:
		return object{"type": "object", "additionalProperties": s.ofType(t.Elem())}
	case reflect.Pointer:
		if t.Elem().Kind() == reflect.Struct && t.Elem() != reflect.TypeFor[time.Time]() {
			// In OpenAPI 3.0, nullable needs a type beside it, and has no effect on a reference.
			return object{"anyOf": []object{s.ofType(t.Elem()), {"type": "object", "nullable": true, "enum": []any{nil}}}}
		}
		schema := s.ofType(t.Elem())
		schema["nullable"] = true
		return schema
	case reflect.Struct:
		name := cmp.Or(schemaNames[t.Name()], t.Name())
		schema := s.ofStruct(t, name)
		if name == "" {
			return schema
		}
		if old, ok := s[name]; ok && !reflect.DeepEqual(old, schema) {
			panic("two types are named " + name + ": add one to schemaNames")
		}
		s[name] = schema
		return object{"$ref": "#/components/schemas/" + name}
	}
	panic("no schema for the type " + t.String())
}

func (s schemas) ofStruct(t reflect.Type, name string) object {
	properties, required := object{}, []string{}
	fields := reflect.VisibleFields(t)
	slices.SortStableFunc(fields, func(a, b reflect.StructField) int { return len(a.Index) - len(b.Index) }) // An outer field hides an embedded one.
	for _, f := range fields {
		key, options, _ := strings.Cut(f.Tag.Get("json"), ",")
		if f.Anonymous && key == "" || !f.IsExported() || key == "-" || properties[key] != nil {
			continue
		}
		if omitted := strings.Contains(options, "omit"); omitted && f.Type.Kind() == reflect.Pointer {
			f.Type = f.Type.Elem()
		} else if !omitted && !slices.Contains(allOptional, name) {
			required = append(required, key)
		}
		schema := s.ofType(f.Type)
		if values := enums[name+"."+key]; values != nil {
			schema["enum"] = values
		}
		if slices.Contains(nullLists, name+"."+key) {
			schema["nullable"] = true
		}
		properties[key] = schema
	}
	out := object{"type": "object", "properties": properties}
	if len(required) > 0 {
		out["required"] = required
	}
	return out
}

//go:embed testdata/fields.yaml
var fieldDescriptions []byte

// describeFields adds the texts of testdata/fields.yaml to the schemas' properties.
func (s schemas) describeFields() {
	var texts map[string]map[string]string
	if err := yaml.Unmarshal(fieldDescriptions, &texts); err != nil {
		panic(err)
	}
	for name, fields := range texts {
		properties, _ := s[name]["properties"].(object)
		for key, text := range fields {
			property, ok := properties[key].(object)
			if !ok {
				panic("testdata/fields.yaml describes " + name + "." + key + ", which does not exist")
			}
			if property["$ref"] != nil { // OpenAPI 3.0 ignores the keys beside a reference.
				property = object{"allOf": []object{property}}
			}
			property["description"] = text
			properties[key] = property
		}
	}
}

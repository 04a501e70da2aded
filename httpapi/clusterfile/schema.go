package clusterfile

import (
	"reflect"
	"strings"
)

// Schema returns the JSON Schema of the file, as a value to encode.
func Schema() map[string]any {
	sections := object{}
	for _, k := range allKinds() {
		s := schemaOf(k.typ, "")
		if !k.single {
			s = object{"type": []string{"object", "null"}, "additionalProperties": s}
		}
		s["description"], sections[k.key] = k.doc, s
	}
	return object{
		"$schema": "http://json-schema.org/draft-07/schema#", "title": "Kilonova cluster",
		"type": "object", "properties": sections, "additionalProperties": false,
	}
}

// schemaOf admits numbers for texts, because the reader takes each value as it was typed.
func schemaOf(t reflect.Type, tag reflect.StructTag) object {
	switch {
	case t.Kind() == reflect.Pointer:
		return schemaOf(t.Elem(), tag)
	case isSecret(t):
		return object{"type": []string{"string", "null"}, "description": "The path of a file with the secret, relative to this file."}
	case t.Kind() == reflect.Struct:
		properties := object{}
		for _, f := range fieldsOf(t) {
			s := schemaOf(t.FieldByIndex(f.index).Type, f.tag)
			if properties[f.key] = s; f.tag.Get("doc") != "" {
				s["description"] = f.tag.Get("doc")
			}
		}
		return object{"type": []string{"object", "null"}, "properties": properties, "additionalProperties": false}
	case t.Kind() == reflect.Map:
		return object{"type": []string{"object", "null"}, "additionalProperties": schemaOf(t.Elem(), tag)}
	case t.Kind() == reflect.Slice:
		return object{"type": []string{"array", "string", "number", "null"}, "items": schemaOf(t.Elem(), tag)}
	case tag.Get("of") != "":
		return object{"enum": strings.Fields(tag.Get("of"))}
	case t.Kind() == reflect.Bool:
		return object{"enum": []any{true, false, "yes", "no", "on", "off"}}
	case t.Kind() == reflect.String:
		return object{"type": []string{"string", "number", "boolean", "null"}}
	case tag.Get("as") != "" || tag.Get("quota") != "":
		return object{"type": []string{"integer", "string"}}
	}
	return object{"type": "integer"}
}

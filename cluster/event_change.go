package cluster

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/kilonova/kilonova/internal/lazyregexp"
)

// This file compares an object before and after a request. Apply stores the result, so any change to
// the texts needs a version gate.

const (
	// maxChangeBytes limits the changes of one event. Further ones are only counted.
	maxChangeBytes = 2 << 10

	hiddenValue = "(hidden)"
)

// EventChanges are the changes of one event. Events hold them by a pointer, and so stay comparable.
type EventChanges []EventChange

// EventChange is one field that a request has changed. A value is empty if the field or its object
// did not exist. A secret appears as "(hidden)", and a long list only with the elements that differ.
type EventChange struct {
	Field string `json:"field"`
	Old   string `json:"old,omitempty"`
	New   string `json:"new,omitempty"`
}

// String returns the changes in one line, such as "name: a -> b; tags: (none) -> web". It accepts nil.
func (c *EventChanges) String() string {
	if c == nil {
		return ""
	}
	parts := make([]string, len(*c))
	for i, change := range *c {
		parts[i] = change.Field + ": " + cmp.Or(change.Old, "(none)") + " -> " + cmp.Or(change.New, "(none)")
	}
	return strings.Join(parts, "; ")
}

// auditedValue is one field of an object at one moment.
type auditedValue struct {
	name   string
	text   string
	items  []string // of a list
	unset  bool     // it is false, zero or empty, which only matters beside another value
	secret bool     // text is only for the comparison
}

// changesBetween returns the fields that differ, or nil.
func changesBetween(before, after []auditedValue) *EventChanges {
	var changes EventChanges
	size, omitted := 0, 0
	add := func(was, is auditedValue) {
		if was.text == is.text || was.unset && is.unset {
			return
		}
		c := EventChange{Field: eventText(cmp.Or(was.name, is.name), maxName), Old: was.shown(is), New: is.shown(was)}
		if size += len(c.Field) + len(c.Old) + len(c.New); size > maxChangeBytes {
			omitted++
		} else {
			changes = append(changes, c)
		}
	}
	absent, old := auditedValue{unset: true}, make(map[string]auditedValue, len(before))
	for _, was := range before {
		old[was.name] = was
	}
	for _, is := range after {
		was, existed := old[is.name]
		if delete(old, is.name); !existed {
			was = absent
		}
		add(was, is)
	}
	for _, was := range before {
		if _, gone := old[was.name]; gone {
			add(was, absent)
		}
	}
	if omitted > 0 {
		changes = append(changes, EventChange{Field: "(further fields)", New: fmt.Sprint(omitted)})
	}
	if changes == nil {
		return nil
	}
	return &changes
}

// urlCredentials matches the user and the password in a URL. It ends at the last @, because users do not always
// escape a password.
var urlCredentials = lazyregexp.New(`(?s)://.*@`)

// shown returns the text that an event stores for a value, which replaces other or is replaced by it.
func (v auditedValue) shown(other auditedValue) string {
	text := v.text
	switch {
	case v.secret && v.unset:
		return ""
	case v.secret:
		return hiddenValue
	case v.items != nil && other.items != nil && max(len(v.text), len(other.text)) > maxName:
		common := idsOf(other.items, func(item string) string { return item })
		own := slices.DeleteFunc(slices.Clone(v.items), func(item string) bool { return common[item] })
		text = strings.Join(append(own, fmt.Sprintf("(%d unchanged)", len(v.items)-len(own))), ", ")
	}
	if strings.Contains(text, "@") {
		text = urlCredentials.ReplaceAllString(text, "://"+hiddenValue+"@")
	}
	return eventText(text, maxName)
}

// secretKey matches the keys of metadata and properties whose values may be secrets.
var secretKey = lazyregexp.New(`(?i)pass|pwd|secret|token|credential|private|auth|key|psk|cookie|signature|user.?data`)

// settingKey matches the keys of metadata and properties that are settings of the cloud or of a guest's hardware.
var settingKey = lazyregexp.New(`^(kilonova:|hw_|os_(type|distro|version)$|availability_zone$)`)

// mayBeSecret reports whether the value of a key in the map with a name is hidden. Users put connection
// strings and passwords under any key of their own.
func mayBeSecret(name, key string) bool {
	freeForm := name == "metadata" || name == "image_metadata" || name == "properties"
	return secretKey.MatchString(key) || freeForm && !settingKey.MatchString(key)
}

// flattenValue appends a value, or each entry of a map and each field of a struct.
func flattenValue(all []auditedValue, name string, v reflect.Value, secret bool) []auditedValue {
	switch v.Kind() {
	case reflect.Pointer:
		if v.IsNil() {
			return all
		}
		if v = v.Elem(); v.Kind() == reflect.Struct {
			return flattenValue(all, name, v, secret)
		}
		return append(all, auditedValue{name: name, text: valueText(v), secret: secret})
	case reflect.Map:
		keys := v.MapKeys()
		slices.SortFunc(keys, func(a, b reflect.Value) int { return strings.Compare(a.String(), b.String()) })
		for _, k := range keys {
			entry := v.MapIndex(k)
			hide := secret || entry.Kind() == reflect.String && mayBeSecret(name, k.String())
			all = append(all, auditedValue{name: name + "." + k.String(), text: cmp.Or(valueText(entry), `""`), secret: hide})
		}
		return all
	case reflect.Struct:
		eachField(v, func(field string, x reflect.Value) { all = flattenValue(all, name+"."+field, x, secret) })
		return all
	}
	value := auditedValue{name: name, unset: v.IsZero(), secret: secret}
	if v.Kind() == reflect.Slice && v.Type().Elem().Kind() != reflect.Uint8 {
		value.items = itemTexts(v)
		value.text, value.unset = strings.Join(value.items, ", "), v.Len() == 0
	} else {
		value.text = valueText(v)
	}
	return append(all, value)
}

// bookkeeping are the JSON names of fields that say nothing to an auditor.
var bookkeeping = []string{"", "-", "id", "revision", "created", "updated"}

func eachField(v reflect.Value, visit func(name string, x reflect.Value)) {
	for _, f := range reflect.VisibleFields(v.Type()) {
		if name := jsonName(f); !slices.Contains(bookkeeping, name) {
			visit(name, v.FieldByIndex(f.Index))
		}
	}
}

func jsonName(f reflect.StructField) string {
	name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
	return name
}

func itemTexts(v reflect.Value) []string {
	items := make([]string, v.Len())
	for i := range items {
		items[i] = valueText(v.Index(i))
	}
	return items
}

// valueText writes a value in one line. A struct has only the fields that are set.
func valueText(v reflect.Value) string {
	switch kind := v.Kind(); {
	case kind == reflect.String:
		return v.String()
	case v.Type() == reflect.TypeFor[Time]() && !v.IsZero():
		return Time(v.Int()).Std().Format(time.RFC3339)
	case kind == reflect.Slice && v.Type().Elem().Kind() == reflect.Uint8:
		return string(v.Bytes())
	case kind == reflect.Slice:
		return strings.Join(itemTexts(v), ",")
	case kind == reflect.Struct, kind == reflect.Pointer, kind == reflect.Map:
		var parts []string
		for _, field := range flattenValue(nil, "", v, false) {
			if !field.unset && field.secret {
				parts = append(parts, strings.TrimPrefix(field.name, ".")+"="+hiddenValue)
			} else if !field.unset {
				parts = append(parts, strings.TrimPrefix(field.name, ".")+"="+field.text)
			}
		}
		return strings.Join(parts, " ")
	}
	return fmt.Sprint(v.Interface())
}

package clusterfile

import (
	"cmp"
	"fmt"
	"iter"
	"maps"
	"reflect"
	"slices"
	"strings"
	"sync"
)

// field is a key of the file. Its Go field has these tags, of which all but the first are optional:
//
//	json  the key
//	as    the format of the value; see readScalar
//	of    the words that the value can be
//	ref   the section whose objects the value names
//	keys  for a map, the same as ref about its keys; keys_as is their format
//	rule  "stays": --prune leaves it as it is; "fixed": nothing can change it; "unexported": see secret
//	doc   what editors show
//	flag  another name that the command line has for it
//
// The tag export is "always" for a key that an export states even with its default, because another value
// protects less and a check for drift must find it. It is "exact" for a key that only tells how to read
// the others; see exactRoles.
//
// The tags as, of and ref of a list or a map are about its items.
type field struct {
	key   string
	index []int
	tag   reflect.StructTag
}

// secret is a value that the file gives as the path of another file. --prune leaves it as it is. An
// export makes up a path for it, unless its rule is "unexported".
type secret struct {
	value string
	given bool // it was read from its file, and not from the cluster
}

var fieldCache sync.Map // of []field, by reflect.Type

// fieldsOf returns the keys of a struct, with those of embedded structs.
func fieldsOf(t reflect.Type) []field {
	if cached, ok := fieldCache.Load(t); ok {
		return cached.([]field)
	}
	var all []field
	for _, f := range reflect.VisibleFields(t) {
		if key := f.Tag.Get("json"); key != "" {
			all = append(all, field{key, f.Index, f.Tag})
		}
	}
	fieldCache.Store(t, all)
	return all
}

func isSecret(t reflect.Type) bool { return t == reflect.TypeFor[secret]() }

// entries yields the items of a map with text keys, in their order.
func entries(m reflect.Value) iter.Seq2[string, reflect.Value] {
	return func(yield func(string, reflect.Value) bool) {
		for _, key := range slices.SortedFunc(m.Seq(), func(a, b reflect.Value) int { return cmp.Compare(a.String(), b.String()) }) {
			if !yield(key.String(), m.MapIndex(key)) {
				return
			}
		}
	}
}

// keysOfBoth returns the keys that either map has, in their order.
func keysOfBoth[V any](a, b map[string]V) []string {
	return sorted(slices.AppendSeq(slices.Collect(maps.Keys(a)), maps.Keys(b)))
}

// pruned returns an object with the defaults in all keys that --prune resets.
func pruned(have, defaults reflect.Value) reflect.Value {
	out := reflect.New(have.Type()).Elem()
	out.Set(defaults)
	for _, f := range fieldsOf(have.Type()) {
		if old := have.FieldByIndex(f.index); f.tag.Get("rule") != "" || isSecret(old.Type()) {
			out.FieldByIndex(f.index).Set(old)
		}
	}
	return out
}

// difference is a key whose value differs between two objects.
type difference struct {
	path, from, to string
	rule           string // of its field
}

// differences compares two values of one type. The result shows no secret.
func differences(a, b reflect.Value, path string, tag reflect.StructTag) (all []difference) {
	below := func(key string) string { return strings.TrimPrefix(path+"."+key, ".") }
	switch t := a.Type(); {
	case isSecret(t):
		if from, to := a.Interface().(secret).value, b.Interface().(secret).value; from != to {
			all = append(all, difference{path: path, from: hidden(from, "old secret"), to: hidden(to, "new secret")})
		}
	case t.Kind() == reflect.Struct:
		for _, f := range fieldsOf(t) {
			if f.tag.Get("export") != "exact" {
				all = append(all, differences(a.FieldByIndex(f.index), b.FieldByIndex(f.index), below(f.key), f.tag)...)
			}
		}
	case t.Kind() == reflect.Map:
		as, bs := maps.Collect(entries(a)), maps.Collect(entries(b))
		for _, key := range keysOfBoth(as, bs) {
			zero := reflect.Zero(t.Elem())
			found := differences(cmp.Or(as[key], zero), cmp.Or(bs[key], zero), below(key), tag)
			if len(found) == 0 && as[key].IsValid() != bs[key].IsValid() && t.Elem().Kind() != reflect.Slice {
				shown := map[bool]string{true: `""`, false: none}
				found = []difference{{path: below(key), from: shown[as[key].IsValid()], to: shown[bs[key].IsValid()]}}
			}
			all = append(all, found...)
		}
	case !reflect.DeepEqual(a.Interface(), b.Interface()) && (t.Kind() != reflect.Slice || a.Len()+b.Len() > 0):
		all = append(all, difference{path, brief(a, tag), brief(b, tag), tag.Get("rule")})
	}
	return all
}

// none stands for an absent value in a plan.
const none = "(none)"

func hidden(value, name string) string {
	if value == "" {
		return none
	}
	return "(" + name + ")"
}

// brief returns a value or a list as a plan shows it.
func brief(v reflect.Value, tag reflect.StructTag) string {
	const longest = 80
	switch {
	case v.Kind() == reflect.Pointer && v.IsNil():
		return "(default)"
	case v.Kind() == reflect.Slice:
		var items []string
		for _, item := range v.Seq2() {
			items = append(items, brief(item, tag))
		}
		return "[" + strings.Join(items, ", ") + "]"
	}
	text := showScalar(reflect.Indirect(v), tag)
	if len(text) > longest || strings.ContainsAny(text, "\n,;") {
		return fmt.Sprintf("%.*q", longest, text)
	}
	return cmp.Or(text, none)
}

// changed returns the top-level values of want that differ from those of have, by their keys.
func changed[T any](have, want T) object {
	out, a, b := object{}, reflect.ValueOf(have), reflect.ValueOf(want)
	for _, f := range fieldsOf(a.Type()) {
		if value := b.FieldByIndex(f.index); len(differences(a.FieldByIndex(f.index), value, "", "")) > 0 {
			out[f.key] = value.Interface()
		}
	}
	return out
}

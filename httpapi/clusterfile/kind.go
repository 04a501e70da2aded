package clusterfile

import (
	"cmp"
	"iter"
	"maps"
	"net/url"
	"reflect"
	"slices"
	"strings"

	"github.com/kilonova/kilonova/cluster"
)

// kind is a section of the file.
type kind struct {
	key, noun, doc string
	single         bool // the section is one object without a name

	// names returns the objects that can be named, each with whether an export lists it and --prune may delete it.
	names func(*cluster.View) map[string]bool

	// remove deletes an object, or calls c.refuse if that holds data.
	remove func(c *client, id string)

	// prunesEarly lets --prune delete objects before it adds one that they may be in the way of. It
	// is only for objects that hold no data.
	prunesEarly bool

	omitted func(*cluster.View) []string // sentences about objects that an export cannot list; may be nil
	render  SettingsRenderer             // only the settings use it

	// withType sets the rest.
	typ      reflect.Type
	read     func(*cluster.View, string) (have reflect.Value, id string)
	defaults func(*cluster.View) reflect.Value
	put      func(c *client, name, id string, have, want reflect.Value)
	needs    func(want reflect.Value) []string
	release  func(have, want reflect.Value) reflect.Value // may be nil
}

// access has the functions of a kind whose objects are of type T.
type access[T any] struct {
	// get returns an object with its ID in the API's paths, which is empty if there is none of that name.
	get func(v *cluster.View, name string) (T, string)

	// put sends the requests that turn have into want. Without an ID, it creates the object, and have is the defaults.
	put func(c *client, name, id string, have, want T)

	defaults func(*cluster.View) T // nil: the zero value
	needs    func(T) []string      // the objects of the same kind to put first; may be nil

	// release returns have without what want gives up and another object may be waiting for. It may be nil.
	release func(have, want T) T
}

func withType[T any](k *kind, a access[T]) *kind {
	k.typ = reflect.TypeFor[T]()
	k.read = func(v *cluster.View, name string) (reflect.Value, string) {
		have, id := a.get(v, name)
		return reflect.ValueOf(have), id
	}
	k.defaults = func(v *cluster.View) reflect.Value {
		if a.defaults == nil {
			return reflect.Zero(k.typ)
		}
		return reflect.ValueOf(a.defaults(v))
	}
	k.put = func(c *client, name, id string, have, want reflect.Value) {
		a.put(c, name, id, have.Interface().(T), want.Interface().(T))
	}
	k.needs = func(want reflect.Value) []string {
		if a.needs == nil {
			return nil
		}
		return a.needs(want.Interface().(T))
	}
	if a.release != nil {
		k.release = func(have, want reflect.Value) reflect.Value {
			return reflect.ValueOf(a.release(have.Interface().(T), want.Interface().(T)))
		}
	}
	return k
}

// allKinds returns the sections in the order of the file. An object refers only to earlier sections and its own.
func allKinds() []*kind {
	return []*kind{
		settingsKind(), aggregateKind(), flavorKind(), poolKind(), cephPoolKind(), volumeTypeKind(), defaultQuotaKind(),
		domainKind(), projectKind(), roleKind(), groupKind(), userKind(), directoryKind(), providerKind(), networkKind(),
		mailKind(), webhookKind(), targetKind(), scheduleKind(false), scheduleKind(true),
	}
}

// title names an object at the start of a sentence.
func (k *kind) title(name string) string {
	return strings.ToUpper(k.noun[:1]) + k.label(name)[1:]
}

func (k *kind) label(name string) string {
	return strings.TrimSpace(k.noun + " " + cluster.OneLine(name))
}

func theOnlyOne(*cluster.View) map[string]bool { return map[string]bool{"": true} }

// namesOf makes the result of kind.names.
func namesOf[R any](records iter.Seq[R], name func(R) (name string, listed bool)) map[string]bool {
	names := map[string]bool{}
	for r := range records {
		if text, listed := name(r); text != "" {
			names[text] = listed
		}
	}
	return names
}

// deleteAt returns a kind.remove that leaves it to the handler to refuse what is in use.
func deleteAt(collection string) func(*client, string) {
	return func(c *client, id string) { c.do("DELETE", collection+"/"+url.PathEscape(id), nil) }
}

// eachChange calls do for the items that only one of two sets has, first for the added ones.
func eachChange(have, want []string, do func(item string, add bool)) {
	for _, item := range want {
		if !slices.Contains(have, item) {
			do(item, true)
		}
	}
	for _, item := range have {
		if !slices.Contains(want, item) {
			do(item, false)
		}
	}
}

// putSpecs changes the extra specs at a path.
func (c *client) putSpecs(path string, have, want map[string]string) {
	for _, key := range slices.Sorted(maps.Keys(have)) {
		if _, ok := want[key]; !ok {
			c.do("DELETE", path+"/"+url.PathEscape(key), nil)
		}
	}
	set := maps.Clone(want)
	maps.DeleteFunc(set, func(key, value string) bool { old, ok := have[key]; return ok && old == value })
	if len(set) > 0 {
		c.do("POST", path, object{"extra_specs": set})
	}
}

// pick returns those of an object's keys that are listed. "a=b" takes the key a and renames it to b.
// The values of secrets replace them, and the key disabled becomes enabled.
func (o object) pick(keys string) object {
	out := object{}
	for key := range strings.FieldsSeq(keys) {
		from, to, _ := strings.Cut(key, "=")
		value, ok := o[from]
		switch s, isSecret := value.(secret); {
		case !ok:
		case from == "disabled":
			out["enabled"] = value == false
		case isSecret:
			out[to] = s.value
		default:
			out[cmp.Or(to, from)] = value
		}
		if list, isList := value.([]string); isList && list == nil {
			out[cmp.Or(to, from)] = []string{}
		}
	}
	return out
}

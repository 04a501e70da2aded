package clusterfile

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

// pair is a key of a YAML mapping with its value.
type pair struct{ key, value *yaml.Node }

// decoder reads YAML nodes onto values, so that what a node omits stays as it is. It writes to no map
// and through no pointer that the value had before.
type decoder struct {
	mistakes []Mistake

	// These two are nil while a file is only parsed.
	secrets  map[string]string                // the contents of files, by path
	checkRef func(section, name string) error // reports a name that cannot be used

	unread []string // the paths of secrets without contents
	merges int      // the merge keys around the present node
}

// defaultWord is the value of a key whose default no other value stands for.
const defaultWord = "default"

// maxMerges limits the nesting of merge keys, because each level copies the keys of those below it.
const maxMerges = 16

func (d *decoder) fail(n *yaml.Node, format string, args ...any) {
	if len(d.mistakes) < maxMistakes {
		d.mistakes = append(d.mistakes, Mistake{n.Line, fmt.Sprintf(format, args...)})
	}
}

func target(n *yaml.Node) *yaml.Node {
	if n.Kind == yaml.AliasNode {
		return n.Alias
	}
	return n
}

func isNull(n *yaml.Node) bool { return n.Kind == yaml.ScalarNode && n.ShortTag() == "!!null" }

// pairs returns the content of a mapping, followed by what its merge keys add.
func (d *decoder) pairs(n *yaml.Node, what string) (all []pair) {
	if n = target(n); n.Kind != yaml.MappingNode {
		if !isNull(n) {
			d.fail(n, "%s needs lines of the form \"name: value\", without dashes.", what)
		}
		return nil
	}
	lines := map[string]int{}
	var merged []*yaml.Node
	for both := range slices.Chunk(n.Content, 2) {
		switch key, value := target(both[0]), target(both[1]); {
		case key.ShortTag() == "!!merge" && value.Kind == yaml.SequenceNode:
			merged = append(merged, value.Content...)
		case key.ShortTag() == "!!merge":
			merged = append(merged, value)
		case key.Kind != yaml.ScalarNode || key.Value == "":
			d.fail(key, "%s has a key that is not a name.", what)
		case lines[key.Value] != 0:
			d.fail(key, "%.64q is already in line %d.", key.Value, lines[key.Value])
		default:
			lines[key.Value], all = key.Line, append(all, pair{key, value})
		}
	}
	if len(merged) > 0 && d.merges == maxMerges {
		d.fail(n, "Merge keys are nested more than %d levels deep.", maxMerges)
		return nil
	}
	d.merges++
	defer func() { d.merges-- }()
	for _, m := range merged {
		for _, p := range d.pairs(m, "A merge key") {
			if lines[p.key.Value] == 0 {
				lines[p.key.Value], all = p.key.Line, append(all, p)
			}
		}
	}
	return all
}

// value reads a node onto v. what names it in mistakes.
func (d *decoder) value(n *yaml.Node, v reflect.Value, tag reflect.StructTag, what string) {
	switch n = target(n); {
	case len(d.mistakes) >= maxMistakes:
	case n.Style&yaml.TaggedStyle != 0 && n.Tag != "!!str":
		d.fail(n, "%s begins with a YAML tag. If that is part of the value, put it in quotes.", what)
	case v.Kind() == reflect.Struct && !isSecret(v.Type()):
		d.object(n, v, what)
	case v.Kind() == reflect.Map:
		d.mapping(n, v, tag, what)
	case v.Kind() == reflect.Slice:
		d.list(n, v, tag, what)
	case n.Kind != yaml.ScalarNode:
		d.fail(n, "%s takes one value.", what)
	case isSecret(v.Type()):
		d.secret(n, v.Addr().Interface().(*secret), what)
	case tag.Get("as") == "gateway" && n.Value == "":
		d.fail(n, "%s has no value. Give an address, or %s.", what, noGateway)
	case tag.Get("as") == "gateway" && isNull(n): // as in Neutron
		v.SetString(noGateway)
	case isNull(n) && (v.Kind() != reflect.String || tag.Get("of") != "" || tag.Get("as") == "duration"):
		d.fail(n, "%s has no value.", what)
	case isNull(n), v.Kind() == reflect.Pointer && n.Value == defaultWord:
		v.SetZero()
	case v.Kind() == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		d.value(n, v.Elem(), tag, what)
	default:
		if err := readScalar(n.Value, v, tag); err != nil {
			d.fail(n, "%s: %v", what, err)
		} else if n.Value != "" {
			d.reference(n, tag.Get("ref"))
		}
	}
}

func (d *decoder) reference(n *yaml.Node, section string) {
	if section == "" || d.checkRef == nil || len(d.mistakes) >= maxMistakes {
		return
	}
	if err := d.checkRef(section, n.Value); err != nil {
		d.fail(n, "%v", err)
	}
}

func (d *decoder) object(n *yaml.Node, v reflect.Value, what string) {
	fields := fieldsOf(v.Type())
	for _, p := range d.pairs(n, what) {
		if i := slices.IndexFunc(fields, func(f field) bool { return f.key == p.key.Value }); i >= 0 {
			d.value(p.value, v.FieldByIndex(fields[i].index), fields[i].tag, p.key.Value)
			continue
		}
		var keys []string
		for _, f := range fields {
			keys = append(keys, f.key)
		}
		if i := slices.IndexFunc(fields, func(f field) bool { return f.tag.Get("flag") == p.key.Value }); i >= 0 {
			d.fail(p.key, "%s has no key %q. Did you mean %q?", what, p.key.Value, fields[i].key)
		} else if slices.Contains(keys, p.key.Value+"_file") {
			d.fail(p.key, "%s has no key %q. Put the secret into a file, and name that with %[2]s_file.", what, p.key.Value)
		} else if len(d.mistakes) < maxMistakes {
			d.fail(p.key, "%s has no key %.64q.%s", what, p.key.Value, suggestion(p.key.Value, keys))
		}
	}
}

func (d *decoder) mapping(n *yaml.Node, v reflect.Value, tag reflect.StructTag, what string) {
	merged := reflect.MakeMap(v.Type())
	for key, item := range v.Seq2() {
		merged.SetMapIndex(key, item)
	}
	lines := map[string]int{} // Two spellings can mean one key.
	for _, p := range d.pairs(n, what) {
		name, err := readText(p.key.Value, tag.Get("keys_as"))
		if err != nil {
			d.fail(p.key, "%s: %.200s.", what, err)
			continue
		}
		if item := v.Type().Elem(); isNull(p.value) && (item.Kind() == reflect.String || isSecret(item)) {
			d.fail(p.key, `%s: %.64q has no value. Put a value that has a comma in quotes, and write "" for an empty one.`, what, name)
			continue
		} else if line, twice := lines[name]; twice {
			d.fail(p.key, "%.64q is already in line %d.", name, line)
			continue
		}
		lines[name] = p.key.Line
		d.reference(p.key, tag.Get("keys"))
		key, item := reflect.ValueOf(name), reflect.New(v.Type().Elem()).Elem()
		if old := merged.MapIndex(key); old.IsValid() {
			item.Set(old)
		}
		d.value(p.value, item, tag, fmt.Sprintf("%.64s", name))
		merged.SetMapIndex(key, item)
	}
	v.Set(merged)
}

// list also takes a single value. A list of references is a set.
func (d *decoder) list(n *yaml.Node, v reflect.Value, tag reflect.StructTag, what string) {
	items := n.Content
	if n.Kind != yaml.SequenceNode && !isNull(n) {
		items = []*yaml.Node{n}
	}
	v.Set(reflect.MakeSlice(v.Type(), len(items), len(items)))
	for i, item := range items {
		if item = target(item); item.Kind == yaml.ScalarNode && (isNull(item) || item.Value == "") {
			d.fail(item, "%s has an empty item.", what)
		}
		d.value(item, v.Index(i), tag, "An item of "+what)
	}
	if tag.Get("ref") != "" {
		v.Set(reflect.ValueOf(sorted(v.Interface().([]string))))
	}
}

// secret keeps a secret that the cluster has if its file is missing, so that a check for drift needs none.
func (d *decoder) secret(n *yaml.Node, s *secret, what string) {
	switch content, ok := d.secrets[n.Value]; {
	case isNull(n) || strings.TrimSpace(n.Value) == "":
		*s = secret{given: true}
	case ok:
		*s = secret{content, true}
	case d.secrets != nil && s.value == "":
		d.fail(n, "%s: the file %.200s does not exist.", what, n.Value)
	default:
		d.unread = append(d.unread, n.Value)
	}
}

func sorted(names []string) []string { return slices.Compact(slices.Sorted(slices.Values(names))) }

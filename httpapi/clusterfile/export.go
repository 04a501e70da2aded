package clusterfile

import (
	"bytes"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"unicode"

	"go.yaml.in/yaml/v3"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/usertext"
)

const exportHeader = "# The configuration of a Kilonova cluster, for `kilonova cluster apply`. It has no secrets, and only the defaults that protect.\n"

// Export returns the file of a cluster. Equal configurations give equal texts.
func Export(view *cluster.View, render SettingsRenderer) (string, error) {
	var out bytes.Buffer
	out.WriteString(exportHeader)
	for _, k := range allKinds() {
		k.render = render
		section := &yaml.Node{Kind: yaml.MappingNode}
		for _, name := range k.listed(view) {
			have, _ := k.read(view, name)
			n := encode(have, k.defaults(view), "", strings.TrimSuffix("secrets/"+k.key+"/"+fileName(name), "/"))
			if k.single {
				section = n
			} else {
				section.Content = append(section.Content, textNode(name), n)
			}
		}
		out.WriteByte('\n')
		if k.omitted != nil {
			for _, note := range k.omitted(view) {
				fmt.Fprintf(&out, "# %s\n", note)
			}
		}
		encoder := yaml.NewEncoder(&out)
		encoder.SetIndent(2)
		if err := encoder.Encode(&yaml.Node{Kind: yaml.MappingNode, Content: []*yaml.Node{textNode(k.key), section}}); err != nil {
			return "", fmt.Errorf("write the section %s: %w", k.key, err)
		}
		if err := encoder.Close(); err != nil {
			return "", fmt.Errorf("write the section %s: %w", k.key, err)
		}
	}
	return out.String(), nil
}

// listed returns the names of the objects that an export has, in their order.
func (k *kind) listed(view *cluster.View) []string {
	names := k.names(view)
	maps.DeleteFunc(names, func(_ string, listed bool) bool { return !listed })
	return slices.Sorted(maps.Keys(names))
}

// encode returns the node of a value, without the keys that have their defaults and need not be stated. path is that of its secret.
func encode(v, defaults reflect.Value, tag reflect.StructTag, path string) *yaml.Node {
	n := &yaml.Node{Kind: yaml.MappingNode}
	switch {
	case isSecret(v.Type()):
		return textNode(strings.TrimSuffix(path, "_file"))
	case tag.Get("export") == "exact":
		return &yaml.Node{Kind: yaml.ScalarNode, Value: "true"}
	case v.Kind() == reflect.Pointer && v.IsNil():
		return textNode(defaultWord)
	case v.Kind() == reflect.Struct:
		for _, f := range fieldsOf(v.Type()) {
			value, usual := v.FieldByIndex(f.index), defaults.FieldByIndex(f.index)
			stated := f.tag.Get("export") != "" || tag.Get("export") != "" && v.IsZero() // An empty mapping would state nothing.
			if stated || f.tag.Get("rule") != "unexported" && len(differences(value, usual, "", "")) > 0 {
				n.Content = append(n.Content, textNode(f.key), encode(value, usual, f.tag, path+"."+f.key))
			}
		}
	case v.Kind() == reflect.Map:
		for key, item := range entries(v) {
			n.Content = append(n.Content, textNode(key), encode(item, reflect.Zero(item.Type()), tag, path+"."+fileName(key)))
		}
	case v.Kind() == reflect.Slice:
		n.Kind, n.Style = yaml.SequenceNode, yaml.FlowStyle
		for _, item := range v.Seq2() {
			n.Content = append(n.Content, encode(item, item, tag, path))
		}
	case v.Kind() == reflect.String:
		return textNode(showScalar(v, tag))
	default:
		return &yaml.Node{Kind: yaml.ScalarNode, Value: showScalar(reflect.Indirect(v), tag)}
	}
	return n
}

// textNode also quotes what only readers of YAML 1.1 take for something else, such as no and 02:30.
func textNode(text string) *yaml.Node {
	n := &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: text}
	_, notBool := usertext.Bool(text)
	base60 := strings.Contains(text, ":") && strings.Trim(text, "0123456789:") == ""
	if notBool == nil || base60 || text == "<<" || strings.ContainsFunc(text, unicode.IsControl) && !strings.HasPrefix(text, "-----BEGIN") {
		n.Style = yaml.DoubleQuotedStyle
	}
	return n
}

// fileName returns a name that is one part of a path, and differs for different names.
func fileName(name string) string {
	var b strings.Builder
	for _, r := range name {
		if unicode.IsLetter(r) || unicode.IsDigit(r) || r == '-' || r == '_' {
			b.WriteRune(r)
		} else {
			fmt.Fprintf(&b, "%%%X", string(r))
		}
	}
	return b.String()
}

package clusterfile

import (
	"bytes"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"unicode"

	"go.yaml.in/yaml/v3"

	"github.com/kilonova/kilonova/internal/usertext"
)

// MaxSize is the size in bytes of the largest file, also after its aliases are expanded.
const MaxSize = 16 << 20

// maxWords limits the words of a file, and its values after its aliases are expanded. A value takes
// hundreds of bytes while the file is read, so MaxSize alone would admit gigabytes.
const maxWords = 500_000

// maxMistakes is the number of mistakes after which a file is not read further.
const maxMistakes = 20

// File is a file whose keys and values are well-formed.
type File struct {
	// SecretFiles are the paths that the file names for its secrets.
	SecretFiles []string

	sections map[string][]pair // the objects in the order of their names, by the key of their section
}

// Mistake is something that is wrong with a file.
type Mistake struct {
	Line int // 0 if it has none, or if Text names it
	Text string
}

// Parse reads a file, and checks all that needs no cluster. The File is nil if there are mistakes.
func Parse(text []byte) (*File, []Mistake) {
	if len(text) > MaxSize {
		return nil, []Mistake{{Text: fmt.Sprintf("The file is larger than %d MiB.", MaxSize>>20)}}
	}
	if countWords(text) > maxWords {
		return nil, []Mistake{{Text: fmt.Sprintf("The file has more than %d words.", maxWords)}}
	}
	root, err := usertext.YAMLMapping(text)
	switch {
	case err != nil:
		return nil, []Mistake{{Text: fmt.Sprintf("The file cannot be read: %v. YAML is indented with spaces, and has a space after each key's colon.", err)}}
	case root == nil:
		return nil, []Mistake{{Text: "The file is empty."}}
	case expandedSize(root, map[*yaml.Node]int{}, func(n *yaml.Node) int { return len(n.Value) + 1 }) > MaxSize:
		return nil, []Mistake{{Text: fmt.Sprintf("The file's aliases expand to more than %d MiB.", MaxSize>>20)}}
	case expandedSize(root, map[*yaml.Node]int{}, func(*yaml.Node) int { return 1 }) > maxWords:
		return nil, []Mistake{{Text: fmt.Sprintf("The file has more than %d values once its aliases are expanded.", maxWords)}}
	}
	f, d, kinds := &File{sections: map[string][]pair{}}, &decoder{}, allKinds()
	var keys []string
	for _, k := range kinds {
		keys = append(keys, k.key)
	}
	for _, section := range d.pairs(root, "The file") {
		i := slices.Index(keys, section.key.Value)
		if strings.HasPrefix(section.key.Value, "x-") { // It only holds anchors, as in Docker Compose.
			continue
		} else if i < 0 {
			d.fail(section.key, "There is no section %.64q.%s", section.key.Value, suggestion(section.key.Value, keys))
			continue
		}
		objects := []pair{{&yaml.Node{Line: section.key.Line}, section.value}}
		if !kinds[i].single {
			objects = d.pairs(section.value, keys[i])
		}
		for _, o := range objects {
			d.value(o.value, reflect.New(kinds[i].typ).Elem(), "", kinds[i].title(o.key.Value))
		}
		slices.SortFunc(objects, func(a, b pair) int { return strings.Compare(a.key.Value, b.key.Value) })
		f.sections[keys[i]] = objects
	}
	if len(d.mistakes) > 0 {
		return nil, d.mistakes
	}
	f.SecretFiles = sorted(d.unread)
	return f, nil
}

// countWords counts the words and the opening brackets of a text. YAML makes at most three nodes of each.
func countWords(text []byte) (words int) {
	for range bytes.FieldsFuncSeq(text, func(r rune) bool { return unicode.IsSpace(r) || r == ',' }) {
		words++
	}
	return words + bytes.Count(text, []byte("[")) + bytes.Count(text, []byte("{"))
}

// expandedSize sums up the sizes of a node and its children without aliases. It stops counting above MaxSize.
func expandedSize(n *yaml.Node, anchors map[*yaml.Node]int, sizeOf func(*yaml.Node) int) int {
	if n.Kind == yaml.AliasNode {
		if size, ok := anchors[n.Alias]; ok {
			return size
		}
		return MaxSize + 1 // The alias is inside its own anchor.
	}
	size := sizeOf(n)
	for _, child := range n.Content {
		if size += expandedSize(child, anchors, sizeOf); size > MaxSize {
			return size
		}
	}
	if n.Anchor != "" {
		anchors[n] = size
	}
	return size
}

// suggestion returns a sentence, after a space, with the known name that is nearest to a wrong one.
func suggestion(wrong string, known []string) string {
	const longest = 128 // The comparison takes quadratic time.
	if len(known) == 0 || len(wrong) > longest {
		return ""
	}
	nearest, distance := usertext.Nearest(wrong, known)
	if distance > max(2, len(wrong)/2) {
		return fmt.Sprintf(" The nearest name is %q.", nearest)
	}
	return fmt.Sprintf(" Did you mean %q?", nearest)
}

package usertext

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"sort"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/kilonova/kilonova/internal/lazyregexp"
)

// MaxFileSize is the size in bytes of the largest file that ReadYAML accepts.
const MaxFileSize = 1 << 20

// Duplicates says what happens when a mapping has the same key twice.
type Duplicates int

// The ways to treat duplicate keys.
const (
	RefuseDuplicates  Duplicates = iota
	LastDuplicateWins            // as Python's YAML reader does
)

// ReadYAML reads a YAML or JSON file that holds one mapping. Each value in the result is nil, a
// string exactly as typed, a []any or a map[string]any. An empty file gives a nil map.
// secrets are the keys of passwords, which are refused if YAML would read a part of them as syntax.
func ReadYAML(path string, duplicates Duplicates, secrets ...string) (map[string]any, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	b, err := io.ReadAll(io.LimitReader(f, MaxFileSize+1))
	if err != nil {
		return nil, err
	}
	if len(b) > MaxFileSize {
		return nil, fmt.Errorf("%s is larger than %d MiB", path, MaxFileSize>>20)
	}
	m, err := mappingOf(b, duplicates, secrets...)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return m, nil
}

func mappingOf(text []byte, duplicates Duplicates, secrets ...string) (m map[string]any, err error) {
	root, err := YAMLMapping(text)
	if root == nil {
		return nil, err
	}
	if err := checkQuoting(root, secrets); err != nil {
		return nil, err
	}
	keepText(root, duplicates)
	err = root.Decode(&m)
	return m, err
}

// syntaxError is a mistake that the YAML library has found.
type syntaxError struct{ error }

// libraryPrefix matches what the YAML library puts before a mistake.
var libraryPrefix = lazyregexp.New(`^yaml: (line \d+: )?`)

// YAMLMapping parses YAML or JSON that holds one mapping, and expands no alias. An empty text gives nil.
func YAMLMapping(text []byte) (*yaml.Node, error) {
	root, err := parseMapping(text)
	if _, ok := errors.AsType[syntaxError](err); !ok || len(text) > MaxFileSize {
		return root, err
	}
	// The library names the line at which the surrounding block begins. The mistake is in the last
	// line of the shortest beginning of the text that has it.
	lines := slices.Collect(bytes.Lines(text))
	line := 1 + sort.Search(len(lines), func(i int) bool {
		_, other := parseMapping(slices.Concat(lines[:i+1]...))
		return other != nil && other.Error() == err.Error()
	})
	return nil, fmt.Errorf("line %d: %s", line, libraryPrefix.ReplaceAllString(err.Error(), ""))
}

func parseMapping(text []byte) (*yaml.Node, error) {
	if json.Valid(text) {
		// JSON may escape a slash, which the YAML library refuses.
		text = []byte(strings.NewReplacer(`\\`, `\\`, `\/`, `/`).Replace(string(text)))
	}
	var root *yaml.Node
	for documents := yaml.NewDecoder(bytes.NewReader(text)); ; {
		var doc yaml.Node
		switch err := documents.Decode(&doc); {
		case errors.Is(err, io.EOF):
			return root, nil
		case err != nil && strings.Contains(err.Error(), "unknown anchor"): // The error would show the value.
			return nil, syntaxError{errors.New("a value begins with *, but names no anchor: put it in single quotes")}
		case err != nil:
			return nil, syntaxError{err}
		case len(doc.Content) == 0 || doc.Content[0].ShortTag() == "!!null":
		case root != nil:
			return nil, fmt.Errorf("line %d begins a second YAML document: remove the --- before it", doc.Content[0].Line)
		case doc.Content[0].Kind != yaml.MappingNode:
			return nil, fmt.Errorf("line %d is not of the form \"name: value\"", doc.Content[0].Line)
		default:
			root = doc.Content[0]
		}
	}
}

// checkQuoting refuses a value that would be lost because YAML reads it as a tag, as in "!Secret". It
// also refuses a secret that begins like a tag or an anchor, or that may continue in a comment.
func checkQuoting(n *yaml.Node, secrets []string) error {
	for i, value := range n.Content {
		tagged := value.Style&yaml.TaggedStyle != 0 && value.Tag != "!!str" && value.Tag != "!!null"
		lost := tagged && value.Value == ""
		if n.Kind == yaml.MappingNode && i%2 == 1 && slices.Contains(secrets, n.Content[i-1].Value) {
			comment := strings.TrimPrefix(n.Content[i-1].LineComment+value.LineComment, "#")
			cut := comment != "" && (comment[0] != ' ' || strings.Contains(value.Value, " ")) && value.Style&(yaml.SingleQuotedStyle|yaml.DoubleQuotedStyle) == 0
			lost = tagged || value.Anchor != "" || cut
		}
		if lost && value.Kind == yaml.ScalarNode {
			return fmt.Errorf("the value in line %d has a character that has a meaning in YAML: put it in single quotes", value.Line)
		}
		if err := checkQuoting(value, secrets); err != nil {
			return err
		}
	}
	return nil
}

// keepText marks every scalar below n as a string, except for null values and merge keys.
func keepText(n *yaml.Node, duplicates Duplicates) {
	if n.Kind == yaml.ScalarNode && n.ShortTag() != "!!null" && n.ShortTag() != "!!merge" {
		n.Tag = "!!str"
	}
	for _, child := range n.Content {
		keepText(child, duplicates)
	}
	if n.Kind != yaml.MappingNode || duplicates == RefuseDuplicates {
		return
	}
	var pairs []*yaml.Node
	position := map[string]int{}
	for i := 0; i+1 < len(n.Content); i += 2 {
		key, value := n.Content[i], n.Content[i+1]
		switch at, seen := position[key.Value]; {
		case !seen:
			position[key.Value] = len(pairs)
			pairs = append(pairs, key, value)
		case key.ShortTag() == "!!merge": // All are merged. In a list of merges, the first wins.
			pairs[at+1] = &yaml.Node{Kind: yaml.SequenceNode, Content: slices.Concat(itemsOf(value), itemsOf(pairs[at+1]))}
		default:
			pairs[at+1] = value
		}
	}
	n.Content = pairs
}

// itemsOf returns the items of a list, or else the node itself.
func itemsOf(n *yaml.Node) []*yaml.Node {
	if n.Kind == yaml.SequenceNode {
		return n.Content
	}
	return []*yaml.Node{n}
}

package cluster

import (
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/internal/release"
)

// recordedEntry is a log entry and what an older build made of it; see testdata/replay/README.md.
type recordedEntry struct {
	Index  uint64 `json:"index"`
	Entry  []byte `json:"entry"`
	Digest []byte `json:"digest"` // a prefix of SHA-256(state hash, encoded results)
}

// Each release applied its logs. This build must reach the same state hash and return the same
// results after every entry, or nodes would diverge during a rolling upgrade.
func TestApply_ReproducesTheStatesOfEachRelease(t *testing.T) {
	for _, r := range release.All {
		t.Run(r.Number, func(t *testing.T) { replay(t, r.Commands) })
	}
}

// recordedLogs returns the logs of the release with the given version of the command set.
func recordedLogs(t *testing.T, version uint32) [][]recordedEntry {
	packed := must(os.ReadFile(filepath.Join("testdata", "replay", fmt.Sprintf("v%d.cbor.gz", version))))
	var logs [][]recordedEntry
	if err := decode(must(io.ReadAll(must(gzip.NewReader(bytes.NewReader(packed))))), &logs); err != nil {
		t.Fatal(err)
	}
	if len(logs) == 0 {
		t.Fatal("the fixture has no logs")
	}
	return logs
}

func replay(t *testing.T, version uint32) {
	for i, log := range recordedLogs(t, version) {
		s := newState()
		for _, e := range log {
			commands := must(DecodeEntry(e.Entry))
			results := must(s.Apply(e.Index, commands))
			if s.t.nodes.Len() > 0 && s.View().AllKnow(version+1) {
				break // The last old node was removed, and the others may use what later versions added.
			}
			hash := s.View().Hash()
			sum := sha256.Sum256(append(hash[:], must(encoding.Marshal(results))...))
			if !bytes.Equal(sum[:4], e.Digest) {
				t.Errorf("log %d diverges at index %d: %s (last refusal: %v)",
					i, e.Index, describe(commands), results[len(results)-1].Err)
				break
			}
		}
	}
}

// The wording follows the oldest node, whether it is upgraded, joins late or is removed. A state
// that is read from a snapshot makes the same choice.
func TestWording_IsLegacyWhileAnOlderNodeIsInTheCluster(t *testing.T) {
	const current, legacy = "Source and target node must differ", "A node takes nothing over from itself"
	w := newTestCluster(t)
	expect := func(message string) {
		t.Helper()
		w.refuse(&ReassignVolumes{From: first, To: first}, Invalid, message)
		var b bytes.Buffer
		must(w.s.View().WriteTo(&b))
		w.s = must(readState(&b))
		w.refuse(&ReassignVolumes{From: first, To: first}, Invalid, message)
	}
	expect(current)

	old := someNode("n2", "192.0.2.2")
	old.Commands = PlainMessageCommands - 1
	w.do(&PutJoinToken{Token: JoinToken{ID: "t", Hash: Hash{9}, Uses: 1, Expires: w.now.Add(Day)}})
	w.do(&EnrolNode{Token: "t", Secret: Hash{9}, Node: old})
	expect(legacy)

	w.do(&UpdateNode{Node: someNode("n2", "192.0.2.2")})
	expect(current)

	w.do(&UpdateNode{Node: old})
	expect(legacy)
	w.do(&RemoveNode{ID: old.ID})
	expect(current)
}

func TestWording_IsLegacyBeforeTheFirstNode(t *testing.T) {
	results := must(newState().Apply(1, []Command{{Op: &PutImage{Image: Image{
		ID: disk, Owner: home, Status: ImageActive, Visibility: Public, Data: &ImageData{},
	}}}}))
	if err := results[0].Err; err == nil || err.Message != "The image's data has no root or a negative size" {
		t.Errorf("got %v, want the legacy message", err)
	}
}

// A message that is edited in the source but not in legacyMessages, or that bypasses the methods of
// wording, would be stored with its current text while older nodes store the legacy text.
func TestLegacyMessages_MatchTheSource(t *testing.T) {
	used := make(map[string]bool)
	for _, name := range must(filepath.Glob("*.go")) {
		if strings.HasSuffix(name, "_test.go") || name == "legacy_messages.go" || name == "state_wording.go" {
			continue
		}
		ast.Inspect(must(parser.ParseFile(token.NewFileSet(), name, nil, 0)), func(n ast.Node) bool {
			if arg := wordingMessage(n); arg != nil {
				text, _ := constantText(arg)
				if _, ok := legacyMessages[text]; !ok {
					t.Errorf("%s: %q is not a key of legacyMessages", name, text)
				}
				used[text] = true
				return false
			}
			if text, ok := constantText(n); ok && legacyMessages[text] != "" {
				t.Errorf("%s: %q must be formatted by a method of wording", name, text)
			}
			return true
		})
	}
	verb := regexp.MustCompile(`%[^a-zA-Z]*[a-zA-Z]`)
	for current, legacy := range legacyMessages {
		if !used[current] {
			t.Errorf("%q is no longer in the source", current)
		}
		if !slices.Equal(verb.FindAllString(current, -1), verb.FindAllString(legacy, -1)) {
			t.Errorf("%q and %q have different verbs", current, legacy)
		}
	}
}

// wordingMessage returns the message argument if n calls a method of a value named w or wording.
func wordingMessage(n ast.Node) ast.Expr {
	call, ok := n.(*ast.CallExpr)
	if !ok {
		return nil
	}
	method, ok := call.Fun.(*ast.SelectorExpr)
	if !ok {
		return nil
	}
	receiver := method.X
	if field, ok := receiver.(*ast.SelectorExpr); ok {
		receiver = field.Sel
	}
	name, ok := receiver.(*ast.Ident)
	at, formats := map[string]int{"text": 0, "sprintf": 0, "invalidVolume": 0, "errorf": 1}[method.Sel.Name]
	if !ok || !formats || name.Name != "w" && name.Name != "wording" {
		return nil
	}
	return call.Args[at]
}

// constantText returns the value of a string literal or of a concatenation of literals.
func constantText(n ast.Node) (string, bool) {
	switch n := n.(type) {
	case *ast.BasicLit:
		text, err := strconv.Unquote(n.Value)
		return text, err == nil
	case *ast.BinaryExpr:
		x, okX := constantText(n.X)
		y, okY := constantText(n.Y)
		return x + y, okX && okY
	}
	return "", false
}

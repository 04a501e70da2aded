package cluster

import (
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"fmt"
	"hash"
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/fxamacker/cbor/v2"

	"github.com/kilonova/kilonova/internal/release"
)

// recordedEntry is a log entry and what a release made of it; see testdata/replay/README.md.
type recordedEntry struct {
	Index  uint64 `json:"index"`
	Entry  []byte `json:"entry"`
	Blind  []byte `json:"blind"`            // see blindDigest
	Digest []byte `json:"digest,omitempty"` // see exactDigest; only the last release needs it
}

// Each release applied its logs. This build must reach the same records and results after every
// entry, or a node that replays its log would diverge. Sentences may differ, except in a cluster
// that can still have nodes of the last release, with which this build compares its state hash.
func TestApply_ReproducesTheStatesOfEachRelease(t *testing.T) {
	for _, r := range release.All {
		t.Run(r.Number, func(t *testing.T) {
			for i, log := range recordedLogs(t, r.Commands) {
				if err := replay(log, r.Commands); err != nil {
					t.Errorf("log %d: %v", i, err)
				}
			}
		})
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

func replay(log []recordedEntry, version uint32) error {
	s, exact := newState(), version >= MinCommandVersion
	for _, e := range log {
		commands := must(DecodeEntry(e.Entry))
		results := must(s.Apply(e.Index, commands))
		v := s.View()
		if !v.AllKnow(release.All[0].Commands) {
			return nil // No release wrote such a node's record.
		}
		if v.CountNodes() > 0 && v.AllKnow(version+1) {
			return nil // The last old node was removed, and the others may use what later versions added.
		}
		exact = exact && v.CountNodes() > 0 && v.AllKnow(MinCommandVersion)
		if exact && !bytes.Equal(exactDigest(v, results), e.Digest) || !exact && !bytes.Equal(blindDigest(v, results), e.Blind) {
			return fmt.Errorf("diverges at index %d: %s (sentences count: %v; last refusal: %v)",
				e.Index, describe(commands), exact, results[len(results)-1].Err)
		}
	}
	return nil
}

// exactDigest covers every byte of the state and of the results.
func exactDigest(v *View, results []Result) []byte {
	state := v.Hash()
	sum := sha256.Sum256(append(state[:], must(encoding.Marshal(results))...))
	return sum[:4]
}

// blindDigest is like exactDigest, but covers of each sentence only whether there is one.
func blindDigest(v *View, results []Result) []byte {
	sum := sha256.New()
	for _, sec := range schema.sections {
		sec.each(tablesOf(v), func(record any) bool {
			sum.Write([]byte{sec.id})
			writeBlind(sum, record)
			return true
		})
	}
	writeBlind(sum, results)
	return sum.Sum(nil)[:4]
}

// sentenceFields are the names of the fields that hold sentences.
var sentenceFields = []string{"message", "fault", "note", "details"}

// writeBlind writes the encoding of a value, with one word in place of each sentence.
func writeBlind(sum hash.Hash, value any) {
	rest := must(encoding.Marshal(value))
	for _, name := range sentenceFields {
		key := append([]byte{0x60 + byte(len(name))}, name...) // a short text string in CBOR
		var done []byte
		for before, after, found := bytes.Cut(rest, key); found; before, after, found = bytes.Cut(rest, key) {
			done, rest = append(append(done, before...), key...), after
			var text string
			if tail, err := cbor.UnmarshalFirst(after, &text); err == nil && text != "" {
				done, rest = append(done, "sentence"...), tail
			}
		}
		rest = append(done, rest...)
	}
	sum.Write(rest)
}

package repository

import (
	"bytes"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"
	"unicode/utf16"
)

var newFixture = flag.Bool("new-fixture", false, "write the fixture of the current format, if it does not exist")

// fixtureDisk has a compressed chunk, zeros, a repeated chunk and a short one that is stored raw.
func fixtureDisk(text string) []byte {
	data := content(300, 0, 0, 0)
	copy(data, strings.Repeat(text, 100))
	copy(data[2*ChunkSize:], strings.Repeat(text, 100))
	return data
}

var fixtureBackups = []Info{
	{ID: "second", Project: "p", Kind: "server", Name: "wéb", Time: time.Date(2026, 1, 2, 0, 0, 0, 0, time.UTC), Description: json.RawMessage(`{"a":1}`)},
	{ID: "first", Project: "p", Kind: "volume", Name: "data", Time: time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)},
}

func writeFixture(t *testing.T, dir string) {
	check(t, os.MkdirAll(dir, 0o755))
	r := newRepo(t, dirStore(t, dir))
	check(t, os.WriteFile(dir+".key", []byte(r.key.Text()+"\n"), 0o644))
	for _, info := range fixtureBackups {
		w, err := r.Begin(t.Context(), info)
		check(t, err)
		_, err = w.WriteDisk(t.Context(), source(fixtureDisk(info.ID)))
		check(t, err)
		_, err = w.Commit(t.Context())
		check(t, err)
	}
}

// The fixture was written when format 1 was released, and must never be written again. A copy of it
// is listed, restored, verified and continued.
func TestFormat1_FixtureRestores(t *testing.T) {
	ctx, dir := t.Context(), t.TempDir()
	if *newFixture {
		path, _ := os.Getwd()
		writeFixture(t, fmt.Sprintf("%s/testdata/format%d", path, format))
	}
	check(t, os.CopyFS(dir, os.DirFS("testdata/format1")))
	text, err := os.ReadFile("testdata/format1.key")
	check(t, err)
	key, err := ParseKey(string(text))
	check(t, err)
	r, err := Open(ctx, dirStore(t, dir), key, testOwner)
	check(t, err)
	list, _, err := r.List(ctx)
	if err != nil || len(list) != len(fixtureBackups) {
		t.Fatalf("the list is %v, %v", list, err)
	}
	for i, want := range fixtureBackups {
		if fmt.Sprint(list[i].Info) != fmt.Sprint(want) {
			t.Errorf("backup %d is %v, want %v", i, list[i].Info, want)
		}
		wantRestore(t, r, want.ID, fixtureDisk(want.ID))
	}
	if m := backup(t, r, "third", source(fixtureDisk("first"))); m.UploadedBytes != 0 {
		t.Errorf("a backup of the same content uploads %d bytes", m.UploadedBytes)
	}
	if report, err := r.Verify(ctx, VerifyOptions{}); err != nil || len(report.Intact) != 3 {
		t.Errorf("the verification gives %+v, %v", report, err)
	}
}

func TestParseKey_ReadsAKeyAsPeopleSaveIt(t *testing.T) {
	key := Key{0, 0, 8, 66, 200}
	text := key.Text()
	wide := []byte{0xff, 0xfe}
	for _, u := range utf16.Encode([]rune(text + "\r\n")) {
		wide = append(wide, byte(u), byte(u>>8))
	}
	for _, saved := range []string{
		text, "\ufeff" + text + "\r\n\r\n", strings.ToLower(text), strings.ReplaceAll(text, "-", " \n"), string(wide),
		strings.ReplaceAll(text, "-", "\u2013"), strings.NewReplacer("0", "O", "1", "l").Replace(text),
		"# target nas\nRecovery key: " + text + "\nKeep it safe.\n", `{"recovery_key":"` + text + `"}`, text + "\n" + text,
	} {
		if got, err := ParseKey(saved); err != nil || got != key {
			t.Errorf("%q is not read as the key: %v", saved, err)
		}
	}
	for saved, want := range map[string]string{
		"": "not a recovery key", text[:40]: "incomplete", strings.Replace(text, "-0", "-7", 1): "checksum",
		text + " " + NewKey().Text(): "several", strings.Repeat(" ", MaxKeyText) + text: "too long",
	} {
		if _, err := ParseKey(saved); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), text[6:13]) {
			t.Errorf("got %v, want an error with %q and without the key", err, want)
		}
	}
	if got := fmt.Sprintf("%v %x %#v", key, key, &key); got != "[recovery key] [recovery key] [recovery key]" {
		t.Errorf("formatting a key gives %s", got)
	}
}

func FuzzParseKey(f *testing.F) {
	f.Add(Key{1}.Text())
	f.Fuzz(func(t *testing.T, text string) {
		if key, err := ParseKey(text); err == nil {
			if again, err := ParseKey(key.Text()); err != nil || again != key {
				t.Errorf("the key of %q is not read back: %v", text, err)
			}
		}
	})
}

func FuzzDecodeRecords(f *testing.F) {
	manifest, _ := encodeManifest(&Manifest{Info: Info{ID: "a"}, Disks: []Disk{{"vda", 1 << 33, 1, []segment{{1, ref{1}, 1}}}}})
	f.Add(manifest)
	f.Add([]byte(`{"format":1,"key_check":"00"}`))
	f.Add(encodeSegment([]entry{{1, ref{1}}, {2, ref{2}}}))
	f.Fuzz(func(t *testing.T, data []byte) {
		decodeConfig(data)
		decodeTombstones(data, map[uint64]bool{})
		refOf(string(data))
		leaseOf(string(data))
		if entries, err := decodeSegment(data, 1, 1<<33); err == nil && !bytes.Equal(encodeSegment(entries), data) {
			t.Error("an index is not written as it was read")
		}
		if m, err := decodeManifest(data); err == nil {
			for _, d := range m.Disks {
				check(t, checkDisk(d.Name, d.Size))
			}
		}
	})
}

func FuzzUnsealObject(f *testing.F) {
	s := newSealer(make([]byte, 32))
	f.Add([]byte("short"), 3)
	f.Add(bytes.Repeat([]byte("long"), 100), 0)
	f.Fuzz(func(t *testing.T, data []byte, at int) {
		sealed := s.seal(nil, "name", data)
		if got, err := s.unseal(nil, "name", bytes.Clone(sealed)); err != nil || !bytes.Equal(got, data) {
			t.Fatalf("the content is not read back: %v", err)
		}
		sealed[uint(at)%uint(len(sealed))] ^= 3
		if _, err := s.unseal(nil, "name", sealed); err == nil {
			t.Error("an altered object is accepted")
		}
		s.unseal(nil, "name", bytes.Clone(data))
	})
}

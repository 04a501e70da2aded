package unpack

import (
	"archive/tar"
	"bytes"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/iotest"
	"time"
)

func archive(headers ...tar.Header) []byte {
	var b bytes.Buffer
	w := tar.NewWriter(&b)
	for _, h := range headers {
		if err := w.WriteHeader(&h); err != nil {
			panic(err)
		}
		_, _ = w.Write(make([]byte, h.Size))
	}
	w.Close()
	return b.Bytes()
}

func file(name string) tar.Header { return tar.Header{Name: name, Size: 5, Mode: 0o6755} }

func link(name, target string) tar.Header {
	return tar.Header{Typeflag: tar.TypeSymlink, Name: name, Linkname: target}
}

// contents lists everything below dir, and fails on what an archive must not be able to create.
func contents(t *testing.T, dir string) string {
	var names []string
	err := filepath.Walk(dir, func(path string, info fs.FileInfo, err error) error {
		if err != nil || path == dir {
			return err
		}
		if info.Mode()&(fs.ModeSetuid|fs.ModeDevice) != 0 {
			t.Errorf("%s has the mode %v", path, info.Mode())
		}
		if target, err := filepath.EvalSymlinks(path); err == nil && !strings.HasPrefix(target+"/", dir+"/out/") {
			t.Errorf("%s leads to %s", path, target)
		}
		names = append(names, path[len(dir)+1:])
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return strings.Join(names, " ")
}

var mixed = archive(file("./d/f"), link("d/in", "../d/f"), link("d/up", ".."), link("abs", "/etc"), link("rel", "../x"),
	link("chain", "d/up/.."), tar.Header{Typeflag: tar.TypeChar, Name: "null"},
	tar.Header{Typeflag: tar.TypeLink, Name: "hard", Linkname: "./d/f"}, tar.Header{Typeflag: tar.TypeLink, Name: "stolen", Linkname: "/etc/passwd"})

func TestFolder_LeavesOutWhatIsUnsafe(t *testing.T) {
	dir := t.TempDir()
	skipped, err := Folder(dir, "out", bytes.NewReader(mixed))
	if got := contents(t, dir); err != nil || len(skipped) != 5 || got != "out out/d out/d/f out/d/in out/d/up out/hard" {
		t.Errorf("saved %q and skipped %q: %v", got, skipped, err)
	}
}

func TestFolder_LeavesNothingAfterAnError(t *testing.T) {
	good := archive(file("a"), file("b"))
	for name, r := range map[string]io.Reader{
		"a parent":            bytes.NewReader(archive(file("../x"))),
		"an absolute name":    bytes.NewReader(archive(file("/x"))),
		"a duplicate":         bytes.NewReader(archive(file("a"), file("a"))),
		"a file below a link": bytes.NewReader(archive(link("a", "."), file("a/b"))),
		"cut in a file":       bytes.NewReader(good[:514]),
		"cut between files":   bytes.NewReader(good[:1024]),
		"broken after it":     io.MultiReader(bytes.NewReader(good), iotest.ErrReader(errors.New("reset"))),
	} {
		dir := t.TempDir()
		if _, err := Folder(dir, "out", r); err == nil || contents(t, dir) != "" {
			t.Errorf("%s: the error is %v, and %q is left", name, err, contents(t, dir))
		}
	}
}

func TestFile_ReplacesNothing(t *testing.T) {
	dir := t.TempDir()
	for i, name := range []string{"out", "out", "../x", "a/b", ".", ""} {
		if err := File(dir, name, time.Time{}, strings.NewReader(strings.Repeat("x", i+1))); (err == nil) != (i == 0) {
			t.Errorf("%q: %v", name, err)
		}
	}
	if err := File(dir, "short", time.Time{}, iotest.ErrReader(io.ErrUnexpectedEOF)); err == nil {
		t.Error("a download that broke off was saved")
	}
	if got, _ := os.ReadFile(dir + "/out"); string(got) != "x" || contents(t, dir) != "out" {
		t.Errorf("the file holds %q, among %q", got, contents(t, dir))
	}
}

func FuzzFolder(f *testing.F) {
	f.Add(mixed)
	f.Fuzz(func(t *testing.T, data []byte) {
		dir := t.TempDir()
		if _, err := Folder(dir, "out", bytes.NewReader(data)); (err == nil) != (contents(t, dir) != "") {
			t.Errorf("the error is %v, and %q is left", err, contents(t, dir))
		}
	})
}

// ntfs-3g shows a file that it cannot read as a link. That is reported, and not taken for the file.
func TestPlaceholders_AreReported(t *testing.T) {
	dir, data := t.TempDir(), archive(file("a"), link("report.docx", "unsupported reparse tag 0x80000013"))
	skipped, err := Folder(dir, "out", bytes.NewReader(data))
	if err != nil || len(skipped) != 1 || !strings.Contains(skipped[0], "report.docx") || strings.Contains(contents(t, dir), "report") {
		t.Errorf("the folder has %s, without %q: %v", contents(t, dir), skipped, err)
	}
	var copied bytes.Buffer
	if found, err := Copy(&copied, bytes.NewReader(data)); err != nil || len(found) != 1 || !bytes.Equal(copied.Bytes(), data) {
		t.Errorf("the copy has %d of %d bytes and the placeholders %q: %v", copied.Len(), len(data), found, err)
	}
}

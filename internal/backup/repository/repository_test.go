package repository

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"testing"

	"github.com/kilonova/kilonova/internal/backup/store"
)

var testOwner = Owner{Cluster: "cluster-a", Token: "token-a"}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func wantError(t *testing.T, err, want error) {
	t.Helper()
	if !errors.Is(err, want) {
		t.Fatalf("got the error %v, want %v", err, want)
	}
}

func dirStore(t testing.TB, dir string) store.Store {
	st, err := store.Open(store.Config{Dir: dir})
	check(t, err)
	return st
}

func newRepo(t *testing.T, st store.Store) *Repository {
	t.Helper()
	r, err := Init(t.Context(), st, NewKey(), testOwner)
	check(t, err)
	return r
}

// content returns a disk with one chunk for each seed, and a tail. Seed 0 gives zeros.
func content(tail int, seeds ...byte) []byte {
	data := make([]byte, len(seeds)*ChunkSize+tail)
	for i, seed := range seeds {
		if seed != 0 {
			rand.NewChaCha8([32]byte{seed}).Read(data[i*ChunkSize:][:512])
		}
	}
	rand.NewChaCha8([32]byte{}).Read(data[len(seeds)*ChunkSize:])
	return data
}

func source(data []byte) Source {
	return Source{Name: "vda", Reader: bytes.NewReader(data), Size: int64(len(data))}
}

func tryBackup(t *testing.T, r *Repository, id string, src Source) (*Manifest, error) {
	w, err := r.Begin(t.Context(), Info{ID: id, Project: "p", Kind: "volume"})
	if err != nil {
		return nil, err
	}
	defer w.Close()
	if _, err := w.WriteDisk(t.Context(), src); err != nil {
		return nil, err
	}
	return w.Commit(t.Context())
}

func backup(t *testing.T, r *Repository, id string, src Source) *Manifest {
	t.Helper()
	m, err := tryBackup(t, r, id, src)
	check(t, err)
	return m
}

type sliceWriter []byte

func (s sliceWriter) WriteAt(p []byte, offset int64) (int, error) { return copy(s[offset:], p), nil }

func tryRestore(t *testing.T, r *Repository, id string) ([]byte, error) {
	m, err := r.Manifest(t.Context(), id)
	if err != nil {
		return nil, err
	}
	d, err := r.OpenDisk(t.Context(), m, "vda")
	if err != nil {
		return nil, err
	}
	defer d.Close()
	out := make(sliceWriter, d.Size())
	return out, d.CopyTo(t.Context(), out, nil)
}

func wantRestore(t *testing.T, r *Repository, id string, want []byte) {
	t.Helper()
	got, err := tryRestore(t, r, id)
	if err != nil || !bytes.Equal(got, want) {
		t.Fatalf("backup %s does not restore to its source: %v", id, err)
	}
}

// A backup in a directory is listed, read in both ways, continued by an increment, and deleted.
func TestRepository_BackupsInADirectoryRestoreByThemselves(t *testing.T) {
	ctx, dir := t.Context(), t.TempDir()
	r := newRepo(t, dirStore(t, dir))
	first := content(1000, 1, 0, 2, 1)
	m := backup(t, r, "first", source(first))
	wantRestore(t, r, "first", first)
	if files, _ := filepath.Glob(dir + "/chunks/*/*/*"); len(files) != 4 {
		t.Errorf("%d chunks are stored, want three distinct ones and the index", len(files))
	}

	d, err := r.OpenDisk(ctx, m, "vda")
	check(t, err)
	defer d.Close()
	if got, err := io.ReadAll(io.NewSectionReader(d, 5, d.Size())); err != nil || !bytes.Equal(got, first[5:]) {
		t.Errorf("ReadAt returns other bytes than were saved: %v", err)
	}
	ranges, err := d.Ranges(ctx)
	if want := []Range{{0, ChunkSize}, {2 * ChunkSize, 2*ChunkSize + 1000}}; err != nil || !reflect.DeepEqual(ranges, want) {
		t.Errorf("the data ranges are %v, %v; want %v", ranges, err, want)
	}

	second := content(1000, 1, 3, 2, 1)
	src := source(second)
	src.Parent, src.Changed = "first", []Range{{ChunkSize + 7, 100}}
	if m := backup(t, r, "second", src); m.ReadBytes != ChunkSize {
		t.Errorf("the increment read %d bytes, want one chunk", m.ReadBytes)
	}
	check(t, r.Delete(ctx, "first"))
	report, err := r.Collect(ctx, CollectOptions{})
	if err != nil || report.DeletedChunks != 1 {
		t.Errorf("the collection gives %+v, %v; want only the first index deleted", report, err)
	}

	reader, err := Open(ctx, dirStore(t, dir), r.key, Owner{})
	check(t, err)
	wantRestore(t, reader, "second", second)
	if list, _, err := reader.List(ctx); err != nil || len(list) != 1 || list[0].ID != "second" {
		t.Errorf("the list is %v, %v", list, err)
	}
	if v, err := reader.Verify(ctx, VerifyOptions{}); err != nil || len(v.Intact) != 1 || v.Chunks != 4 {
		t.Errorf("the verification gives %+v, %v", v, err)
	}
	wantError(t, reader.Delete(ctx, "second"), ErrNotOwner)
}

func TestOpen_SaysWhatIsWrongWithTheTarget(t *testing.T) {
	ctx, dir := t.Context(), t.TempDir()
	st := dirStore(t, dir)
	_, err := Open(ctx, st, NewKey(), testOwner)
	wantError(t, err, ErrNoRepository)
	_, err = Init(ctx, dirStore(t, dir+"/missing"), NewKey(), testOwner)
	wantError(t, err, store.ErrUnavailable)

	check(t, os.WriteFile(dir+"/notes.txt", nil, 0o600))
	_, err = Init(ctx, st, NewKey(), testOwner)
	wantError(t, err, errNotEmpty)
	check(t, os.Remove(dir+"/notes.txt"))
	check(t, os.Mkdir(dir+"/lost+found", 0o700))
	check(t, newRepo(t, st).RemoveIfEmpty(ctx))

	r := newRepo(t, st)
	_, err = Init(ctx, st, NewKey(), testOwner)
	wantError(t, err, ErrExists)
	_, err = Open(ctx, st, NewKey(), testOwner)
	wantError(t, err, ErrWrongKey)
	for text, want := range map[string]error{`{"format":2,"owner":7}`: ErrNewerFormat, `{"form`: ErrDamaged} {
		check(t, st.Put(ctx, store.Marker, []byte(text)))
		_, err = Open(ctx, st, r.key, testOwner)
		wantError(t, err, want)
	}
}

package store

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"
)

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

func open(t *testing.T, c Config) Store {
	t.Helper()
	s, err := Open(c)
	check(t, err)
	t.Cleanup(func() { s.Close() })
	return s
}

func names(t *testing.T, s Store, prefix string) (all []string) {
	t.Helper()
	check(t, s.List(t.Context(), prefix, func(o Object) error {
		all = append(all, o.Name)
		return nil
	}))
	slices.Sort(all)
	return all
}

// conform runs what every store must pass. The store is empty, and many is the size of a batch.
func conform(t *testing.T, s Store, many int) {
	_, err := s.Get(t.Context(), Marker, nil, 100)
	wantError(t, err, ErrNotFound)
	if got := names(t, s, ""); len(got) != 0 {
		t.Fatalf("the empty store lists %q", got)
	}
	check(t, s.Put(t.Context(), Marker, []byte("{}")))
	t.Run("objects", func(t *testing.T) { conformObjects(t, s) })
	t.Run("lists", func(t *testing.T) { conformLists(t, s) })
	t.Run("batches", func(t *testing.T) { conformBatches(t, s, many) })
	t.Run("cancelled", func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		wantError(t, s.Put(ctx, "a/cancelled", nil), context.Canceled)
		wantError(t, s.List(ctx, "", func(Object) error { return nil }), context.Canceled)
	})
}

func conformObjects(t *testing.T, s Store) {
	ctx, name := t.Context(), "one/two/three"
	for _, want := range [][]byte{bytes.Repeat([]byte("large"), 300_000), {}, []byte("small")} {
		check(t, s.Put(ctx, name, want))
		got, err := s.Get(ctx, name, make([]byte, 16), len(want))
		if err != nil || !bytes.Equal(got, want) {
			t.Fatalf("read %d bytes (%v), want the %d that were written last", len(got), err, len(want))
		}
	}
	o, err := s.Stat(ctx, name)
	if err != nil || o.Name != name || o.Size != 5 || time.Since(o.Modified).Abs() > time.Hour {
		t.Errorf("Stat = %+v, %v", o, err)
	}
	_, err = s.Get(ctx, name, nil, 4)
	wantError(t, err, ErrCorrupt)

	for _, name := range []string{name, name, "never/written"} {
		check(t, s.Delete(ctx, name))
		_, err = s.Get(ctx, name, nil, 5)
		wantError(t, err, ErrNotFound)
		_, err = s.Stat(ctx, name)
		wantError(t, err, ErrNotFound)
	}
	for _, name := range []string{"", "../outside", "/absolute", "a//b"} {
		if s.Put(ctx, name, nil) == nil {
			t.Errorf("the name %q is accepted", name)
		}
	}
}

func conformLists(t *testing.T, s Store) {
	all := []string{"list/a.1", "list/a.2", "list/ab/deep/er", "list/b"}
	for _, name := range append(all, "listing/x") {
		check(t, s.Put(t.Context(), name, []byte(name)))
	}
	for prefix, want := range map[string][]string{
		"list/": all, "list/a": all[:3], "list/a.": all[:2], "list/b": all[3:], "list/c": nil, "none/": nil,
	} {
		if got := names(t, s, prefix); !slices.Equal(got, want) {
			t.Errorf("the prefix %q lists %q, want %q", prefix, got, want)
		}
	}
	stop := errors.New("stop")
	wantError(t, s.List(t.Context(), "list/", func(o Object) error {
		if o.Size != int64(len(o.Name)) || o.Modified.IsZero() {
			t.Errorf("the list has %+v", o)
		}
		return stop
	}), stop)
}

func conformBatches(t *testing.T, s Store, many int) {
	ctx, batch := t.Context(), s.NewBatch()
	defer batch.Discard(ctx)
	var want []string
	var g errgroup.Group
	g.SetLimit(16)
	for i := range many {
		name := fmt.Sprintf("batch/%05d", i)
		want = append(want, name)
		g.Go(func() error {
			if err := batch.Put(ctx, name, []byte(name)); err != nil {
				return err
			}
			if size, err := batch.Size(ctx, name); err != nil || size != int64(len(name)) {
				return fmt.Errorf("the batch gives %s the size %d: %v", name, size, err)
			}
			return nil
		})
	}
	check(t, g.Wait())
	_, err := batch.Size(ctx, "batch/none")
	wantError(t, err, ErrNotFound)
	check(t, batch.Flush(ctx))
	if got := names(t, s, "batch/"); !slices.Equal(got, want) {
		t.Errorf("the list has %d objects of the batch, want %d", len(got), len(want))
	}
}

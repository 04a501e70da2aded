package repository

import (
	"bytes"
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/kilonova/kilonova/internal/backup/store"
)

// memory holds the objects that several clients share.
type memory struct {
	mu      sync.Mutex
	objects map[string]memoryObject
	now     time.Time

	oldLeases bool // every lease has timed out as soon as it is written
}

type memoryObject struct {
	data     []byte
	modified time.Time
}

// memStore is one client of a memory. It has no conditional writes.
type memStore struct {
	*memory
	before   func(op, name string) error // runs before each operation, and may block or fail it
	unlisted func(name string) bool      // chooses the objects that lists omit; may be nil
}

func newMemStore() *memStore {
	return &memStore{memory: &memory{objects: map[string]memoryObject{}, now: time.Unix(1e9, 0)}}
}

func (s *memStore) clone() *memStore {
	return &memStore{memory: &memory{objects: maps.Clone(s.objects), now: s.now}}
}

// as returns the repository as a client with a hook sees it.
func (s *memStore) as(r *Repository, before func(op, name string) error) *Repository {
	client := *r
	client.store = &memStore{memory: s.memory, before: before}
	return &client
}

func (s *memStore) do(op, name string, f func() error) error {
	if s.before != nil {
		if err := s.before(op, name); err != nil {
			return err
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return f()
}

// names returns the objects with a prefix, except the empty lists of tombstones, which always stay.
func (s *memStore) names(prefix string) (names []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for name := range s.objects {
		if strings.HasPrefix(name, prefix) && !strings.HasSuffix(name, "/"+emptyTombstones) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

func (s *memStore) flipBit(name string) {
	data := bytes.Clone(s.objects[name].data)
	data[len(data)/2] ^= 1
	s.objects[name] = memoryObject{data, s.now}
}

func (s *memStore) Put(_ context.Context, name string, data []byte) error {
	return s.do("put", name, func() error {
		modified := s.now
		if s.oldLeases && strings.HasPrefix(name, leasePrefix) {
			modified = modified.Add(-leaseTimeout)
		}
		s.objects[name] = memoryObject{bytes.Clone(data), modified}
		return nil
	})
}

func (s *memStore) find(op, name string) (o memoryObject, err error) {
	err = s.do(op, name, func() error {
		var ok bool
		if o, ok = s.objects[name]; !ok {
			return store.ErrNotFound
		}
		return nil
	})
	return o, err
}

func (s *memStore) Get(_ context.Context, name string, buf []byte, _ int) ([]byte, error) {
	o, err := s.find("get", name)
	return append(buf[:0], o.data...), err
}

func (s *memStore) Stat(_ context.Context, name string) (store.Object, error) {
	o, err := s.find("stat", name)
	return store.Object{Name: name, Size: int64(len(o.data)), Modified: o.modified}, err
}

func (s *memStore) List(_ context.Context, prefix string, each func(store.Object) error) error {
	var found []store.Object
	err := s.do("list", prefix, func() error {
		for name, o := range s.objects {
			if strings.HasPrefix(name, prefix) && (s.unlisted == nil || !s.unlisted(name)) {
				found = append(found, store.Object{Name: name, Size: int64(len(o.data)), Modified: o.modified})
			}
		}
		return nil
	})
	for i := 0; err == nil && i < len(found); i++ {
		err = each(found[i])
	}
	return err
}

func (s *memStore) Delete(_ context.Context, name string) error {
	return s.do("delete", name, func() error {
		delete(s.objects, name)
		return nil
	})
}

func (s *memStore) Size(ctx context.Context, name string) (int64, error) {
	o, err := s.Stat(ctx, name)
	return o.Size, err
}

func (s *memStore) NewBatch() store.Batch       { return s }
func (s *memStore) Flush(context.Context) error { return nil }
func (s *memStore) Discard(context.Context)     {}
func (s *memStore) Close() error                { return nil }
func (s *memStore) String() string              { return "memory" }

package main

import (
	"context"
	"crypto/rand"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kilonova/kilonova/internal/backup/store"
)

const modelDeleted = 7 * scanServers * scanBackupsPerDay

// measureModelScan compares scans of two buckets in which each request takes the same time.
func measureModelScan(ctx context.Context, b *bench) error {
	var requests atomic.Int64
	var buckets [2]scannedBucket
	for i, deleted := range []int{0, modelDeleted} {
		dir, err := os.MkdirTemp(b.dir, "kn-scan")
		if err != nil {
			return err
		}
		defer os.RemoveAll(dir)
		files, err := store.Open(store.Config{Dir: dir})
		if err != nil {
			return err
		}
		defer files.Close()
		model := &modelBucket{Store: files, requests: &requests}
		for n := range deleted {
			model.hidden = append(model.hidden, fmt.Sprintf("backups/%s.%032x", rand.Text(), n))
		}
		slices.Sort(model.hidden)
		buckets[i].direct, buckets[i].delayed = model, model
		if err := buckets[i].fill(ctx, 0); err != nil {
			return err
		}
	}
	return b.compareScans(ctx, "modelled bucket", modelDeleted, &buckets, &requests)
}

// modelBucket is a bucket with Object Lock whose server has an index: a list costs one request for each page that it
// returns. Its current objects are in a directory. None is locked, and each has one version.
type modelBucket struct {
	store.Store
	requests *atomic.Int64

	mu     sync.Mutex
	hidden []string // the sorted names of the deleted objects
}

// request takes the time of a request that returns some entries of a list.
func (m *modelBucket) request(entries int) {
	pages := entries/listPage + 1
	m.requests.Add(int64(pages))
	time.Sleep(time.Duration(pages) * scanLatency)
}

func (m *modelBucket) Delete(ctx context.Context, name string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	i, _ := slices.BinarySearch(m.hidden, name)
	m.hidden = slices.Insert(m.hidden, i, name)
	return m.Store.Delete(ctx, name)
}

func (m *modelBucket) List(ctx context.Context, prefix string, each func(store.Object) error) error {
	entries := 0
	defer func() { m.request(entries) }()
	return m.Store.List(ctx, prefix, func(o store.Object) error { entries++; return each(o) })
}

func (m *modelBucket) Versions(ctx context.Context, prefix string) (all []store.Version, err error) {
	m.mu.Lock()
	for i, _ := slices.BinarySearch(m.hidden, prefix); i < len(m.hidden) && strings.HasPrefix(m.hidden[i], prefix); i++ {
		all = append(all, store.Version{Object: store.Object{Name: m.hidden[i]}})
	}
	m.mu.Unlock()
	markers := len(all)
	err = m.Store.List(ctx, prefix, func(o store.Object) error {
		all = append(all, store.Version{Object: o, Current: true})
		return nil
	})
	m.request(len(all) + markers)
	return all, err
}

func (m *modelBucket) GetVersion(ctx context.Context, v store.Version, buf []byte, limit int) ([]byte, error) {
	m.request(0)
	return m.Get(ctx, v.Name, buf, limit)
}

func (m *modelBucket) HasObjectLock(context.Context) (bool, error) {
	m.request(0)
	return true, nil
}

func (m *modelBucket) LockedUntil(context.Context, store.Version) (time.Time, error) {
	m.request(0)
	return time.Time{}, nil
}

func (m *modelBucket) Lock(context.Context, string, time.Time) error { return store.ErrDenied }

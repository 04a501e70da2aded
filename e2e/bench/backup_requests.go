package main

import (
	"context"
	"encoding/binary"
	"fmt"
	"os"
	"sync/atomic"
	"time"

	"github.com/kilonova/kilonova/internal/backup/repository"
	"github.com/kilonova/kilonova/internal/backup/store"
)

const (
	maxRequestGrowth = 1.5
	listPage         = 1000 // objects that S3 lists in one request
)

// requestChunks are the amounts of data, in chunks. Each takes 16 MiB of a sparse disk.
var requestChunks = [2]int64{512, 5120}

// measureBackupRequests counts the requests of backups without changes, with the code that a node uses.
func measureBackupRequests(ctx context.Context, b *bench) error {
	var trusting, checking [2]float64
	for i, chunks := range requestChunks {
		counts, err := countRequests(ctx, b.dir, chunks)
		if err != nil {
			return err
		}
		trusting[i], checking[i] = counts[1], counts[2]
		name := fmt.Sprintf("unchanged backup of %d MiB, requests", chunks)
		b.add(figure{Name: name, Values: trusting[i : i+1]}, figure{Name: name + " with the hourly check of its chunks", Values: checking[i : i+1]})
	}
	b.add(figure{Name: "unchanged backup, requests with ten times the data", Values: []float64{trusting[1] / trusting[0]}, Limit: maxRequestGrowth})
	return nil
}

// countRequests returns the requests of a full backup, of one that trusts it, and of one that checks it.
func countRequests(ctx context.Context, parent string, chunks int64) (counts []float64, err error) {
	dir, err := os.MkdirTemp(parent, "kn-requests")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	st, err := store.Open(store.Config{Dir: dir})
	if err != nil {
		return nil, err
	}
	defer st.Close()
	counter := countingStore{st, new(atomic.Int64)}
	repo, err := repository.Init(ctx, counter, repository.NewKey(), repository.Owner{Token: "bench"})
	if err != nil {
		return nil, err
	}
	const stride = 16 * repository.ChunkSize
	src := repository.Source{Name: "disk", Reader: numberedDisk{}, Size: chunks * stride}
	for i := range chunks {
		src.Data = append(src.Data, repository.Range{Offset: i * stride, Length: repository.ChunkSize})
	}
	for i, trust := range []time.Duration{0, time.Hour, 0} {
		counter.requests.Store(0)
		w, err := repo.Begin(ctx, repository.Info{ID: fmt.Sprint(i), Kind: "volume"})
		if err != nil {
			return nil, err
		}
		src.TrustParent = trust
		if _, err = w.WriteDisk(ctx, src); err == nil {
			_, err = w.Commit(ctx)
		}
		if w.Close(); err != nil {
			return nil, err
		}
		counts = append(counts, float64(counter.requests.Load()))
		src.Parent, src.Changed = fmt.Sprint(i), []repository.Range{}
	}
	return counts, nil
}

// numberedDisk has chunks that all differ, and compress to almost nothing.
type numberedDisk struct{}

func (numberedDisk) ReadAt(p []byte, offset int64) (int, error) {
	clear(p)
	binary.BigEndian.PutUint64(p, uint64(offset)+1)
	return len(p), nil
}

// countingStore counts the requests that the calls would make to S3.
type countingStore struct {
	store.Store
	requests *atomic.Int64
}

func (s countingStore) Put(ctx context.Context, name string, data []byte) error {
	s.requests.Add(1)
	return s.Store.Put(ctx, name, data)
}

func (s countingStore) Get(ctx context.Context, name string, buf []byte, limit int) ([]byte, error) {
	s.requests.Add(1)
	return s.Store.Get(ctx, name, buf, limit)
}

func (s countingStore) Stat(ctx context.Context, name string) (store.Object, error) {
	s.requests.Add(1)
	return s.Store.Stat(ctx, name)
}

func (s countingStore) Delete(ctx context.Context, name string) error {
	s.requests.Add(1)
	return s.Store.Delete(ctx, name)
}

func (s countingStore) List(ctx context.Context, prefix string, each func(store.Object) error) error {
	var listed int64
	defer func() { s.requests.Add(1 + listed/listPage) }()
	return s.Store.List(ctx, prefix, func(o store.Object) error {
		listed++
		return each(o)
	})
}

func (s countingStore) NewBatch() store.Batch { return countingBatch{s.Store.NewBatch(), s.requests} }

type countingBatch struct {
	store.Batch
	requests *atomic.Int64
}

func (b countingBatch) Put(ctx context.Context, name string, data []byte) error {
	b.requests.Add(1)
	return b.Batch.Put(ctx, name, data)
}

func (b countingBatch) Size(ctx context.Context, name string) (int64, error) {
	b.requests.Add(1)
	return b.Batch.Size(ctx, name)
}

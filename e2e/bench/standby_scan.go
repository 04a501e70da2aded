package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/kilonova/kilonova/internal/backup/repository"
	"github.com/kilonova/kilonova/internal/backup/store"
)

const (
	scanServers  = 50
	scanKept     = 12 + 24 + 7 // backups of each server
	scanChanges  = 2           // backups that are made, and that are deleted, in the 10 s between two scans
	scanLatency  = 20 * time.Millisecond
	maxScanRatio = 2
)

// scannedBucket is a repository that one site writes to, and that the other scans as a node does.
type scannedBucket struct {
	direct, delayed store.Store
	key             repository.Key
	owner           *repository.Repository
	locks           repository.LockCache
	known           map[string]bool // the IDs in the reader's catalog
	oldest          []string        // the names of the manifests that are deleted next
}

// compareScans scans two buckets in turns. Only the second has versions of deleted manifests.
func (b *bench) compareScans(ctx context.Context, kind string, deleted int, buckets *[2]scannedBucket, requests *atomic.Int64) error {
	w, err := startWatch(b.dir, nil)
	if err != nil {
		return err
	}
	var took, asked [2][]float64
	for run := 0; run <= b.runs && err == nil; run++ {
		for i := range buckets {
			err = errors.Join(err, buckets[i].change(ctx))
			began, before := time.Now(), requests.Load()
			err = errors.Join(err, buckets[i].scan(ctx))
			b.note("scan %d of bucket %d took %v and %d requests", run, i, time.Since(began).Round(time.Millisecond), requests.Load()-before)
			took[i], asked[i] = append(took[i], millis(time.Since(began))), append(asked[i], float64(requests.Load()-before))
		}
	}
	during := w.stop()
	if err != nil {
		return err
	}
	ratio := figure{Name: kind + ", time of a scan with deleted backups divided by that without", Limit: maxScanRatio, During: during}
	for run := 1; run <= b.runs; run++ {
		ratio.Values = append(ratio.Values, took[1][run]/took[0][run])
	}
	for i, name := range []string{kind + ", a scan without deleted backups", fmt.Sprintf("%s, a scan with %d of them", kind, deleted)} {
		b.add(figure{Name: name, Unit: "ms", Values: took[i][1:], During: during}, figure{Name: name + ", requests", Values: asked[i][1:]},
			figure{Name: name + ", the first after a node's start", Unit: "ms", Values: took[i][:1], During: during})
	}
	b.add(ratio)
	return nil
}

// fill creates the repository. The manifests that it begins with are empty, because no scan reads a known or a deleted one.
func (s *scannedBucket) fill(ctx context.Context, deleted int) (err error) {
	s.key, s.known = repository.NewKey(), map[string]bool{}
	if s.owner, err = repository.Init(ctx, s.direct, s.key, repository.Owner{Token: "bench"}); err != nil {
		return err
	}
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(16)
	for i := 0; i < scanServers*scanKept+deleted && ctx.Err() == nil; i++ {
		id := rand.Text()
		manifest := fmt.Sprintf("backups/%s.%032x", id, i)
		if i >= deleted {
			s.known[id], s.oldest = true, append(s.oldest, manifest)
		}
		g.Go(func() error {
			if err := s.direct.Put(ctx, manifest, nil); err != nil || i >= deleted {
				return err
			}
			return s.direct.Delete(ctx, manifest)
		})
	}
	return g.Wait()
}

// change does what the first site does between two scans.
func (s *scannedBucket) change(ctx context.Context) error {
	for range scanChanges {
		w, err := s.owner.Begin(ctx, repository.Info{ID: rand.Text(), Kind: "volume"})
		if err != nil {
			return err
		}
		disk := repository.Source{Name: "disk", Reader: numberedDisk{}, Size: repository.ChunkSize, Data: []repository.Range{{Length: repository.ChunkSize}}}
		if _, err = w.WriteDisk(ctx, disk); err == nil {
			_, err = w.Commit(ctx)
		}
		if w.Close(); err != nil {
			return err
		}
		if err := s.direct.Delete(ctx, s.oldest[0]); err != nil {
			return err
		}
		s.oldest = s.oldest[1:]
	}
	return nil
}

// scan makes the requests of a node's scan, and checks that it finds each change.
func (s *scannedBucket) scan(ctx context.Context) error {
	repo, err := repository.OpenToRead(ctx, s.delayed, s.key)
	if err != nil {
		return err
	}
	repo.UseLockCache(&s.locks)
	listed := map[string]bool{}
	added, _, err := repo.ListExcept(ctx, func(id string) bool { listed[id] = true; return s.known[id] })
	if err != nil {
		return err
	} else if !repo.HasHistory() || len(added) != scanChanges || len(listed) != scanServers*scanKept {
		return fmt.Errorf("a scan finds %d backups, of which %d are new; the bucket has Object Lock: %t", len(listed), len(added), repo.HasHistory())
	}
	for id := range s.known {
		if listed[id] {
			continue
		}
		if _, err := repo.Manifest(ctx, id); !errors.Is(err, repository.ErrNotFound) {
			return errors.Join(err, fmt.Errorf("the deleted backup %s is not reported as missing", id))
		}
	}
	for _, m := range added {
		if _, err := repo.Manifest(ctx, m.ID); err != nil {
			return err
		}
	}
	s.known = listed
	return nil
}

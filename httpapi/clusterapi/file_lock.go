package clusterapi

import (
	"context"
	"errors"
	"net/http"
	"sync"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/internal/backoff"
)

// This file takes and holds the cluster.FileLock. Each node measures these times with its own monotonic clock.
const (
	renewFileLockEvery = 2 * time.Second
	fileLockValidFor   = 15 * time.Second // after its holder sent the last renewal that succeeded
	fileLockTakeover   = 20 * time.Second // without a renewal, before another request takes it
)

var (
	errOtherFile = &rest.HTTPError{
		Status: http.StatusTooManyRequests, Code: cluster.Unavailable, RetryAfter: time.Second,
		Message: "Another file is being applied. Nothing was done; try again later.",
	}
	errFileLockLost = errors.New("this node could not renew the lock for cluster files")
)

// awaitFileLock returns a view in which the lock is free, or its holder has stopped renewing it.
func (c *call) awaitFileLock() (*cluster.View, error) {
	view := c.Backend.Local()
	seen := view.FileLock()
	if seen.Holder == "" {
		return view, nil
	}
	if err := rest.Await(c.r, c.Backend, fileLockTakeover, func(v *cluster.View) bool { return v.FileLock() != seen }); err != nil {
		return nil, err
	}
	if view = c.Backend.Local(); view.FileLock() != seen && view.FileLock().Holder != "" {
		return nil, errOtherFile
	}
	return view, c.r.Context().Err()
}

// withFileLock runs work that was planned from the call's view, unless another request has had the lock since.
// The context of the work ends with that of the request, or when the lock is no longer certain to be held.
func (c *call) withFileLock(work func(context.Context) error) error {
	if !c.view.AllKnow(cluster.CommandSet20) {
		return work(c.r.Context())
	}
	holder, revision := rest.NewUUID(), c.view.FileLock().Revision
	send := func(ctx context.Context, release bool) (validUntil time.Time, err error) {
		sent := time.Now()
		ctx, cancel := context.WithTimeout(ctx, fileLockValidFor)
		defer cancel()
		_, err = c.Backend.Propose(ctx, cluster.Command{Time: cluster.At(sent), Op: &cluster.LockFile{Holder: holder, Revision: revision, Release: release}})
		return sent.Add(fileLockValidFor), err
	}
	// The present step is completed even if the caller goes away, so the lock outlasts the request's context.
	holding, stop := context.WithCancel(context.Background())
	defer stop()
	validUntil, err := send(holding, false)
	if cluster.CodeOf(err) == cluster.Stale {
		return errOtherFile
	} else if err != nil {
		return err
	}
	ctx, lose := context.WithCancelCause(c.r.Context())
	defer lose(nil)
	expiry := time.AfterFunc(time.Until(validUntil), func() { lose(errFileLockLost) })
	defer expiry.Stop()
	var renewer sync.WaitGroup
	renewer.Go(func() {
		for backoff.Sleep(holding, renewFileLockEvery) {
			if validUntil, err := send(holding, false); err == nil {
				expiry.Reset(time.Until(validUntil))
			}
		}
	})
	err = work(ctx)
	stop()
	renewer.Wait()
	_, _ = send(context.Background(), true) // After a failure, the next request takes the lock over.
	return err
}

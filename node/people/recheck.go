package people

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/node/loop"
)

const (
	// maxConnections is how many users one pass asks about at a time.
	maxConnections = 4

	// maxUnchecked is how long a user keeps the login while a working server fails the searches for it.
	maxUnchecked = 5 * time.Minute
)

// checker rechecks the users of one revision of a directory.
type checker struct {
	cluster  loop.Replica
	provider *cluster.IdentityProvider
	connect  connector
	log      *slog.Logger
	stop     context.CancelFunc

	failing sync.Map // cluster.UserID -> cluster.Time since which the user's searches have failed
}

// run rechecks either the users whose last search failed or all others, so that the timeouts of the
// former do not delay the latter.
func (k *checker) run(ctx context.Context, failing bool) {
	for ok := true; ok; ok = backoff.SleepOrWake(ctx, k.provider.Directory.Recheck, nil) {
		view, _ := k.cluster.Latest()
		var users []*cluster.FederatedUser
		for f := range view.FederatedUsersOf(k.provider.ID) {
			if _, failed := k.failing.Load(f.User); failed == failing && (f.LoggedIn != 0 || f.Fault != "") {
				users = append(users, f)
			}
		}
		if !failing {
			k.recordOutage(ctx, k.pass(ctx, view, users))
		} else if len(users) > 0 {
			_ = k.pass(ctx, view, users) // The other pass reports an outage.
		}
	}
}

// pass asks about users, and records each change as soon as it is known. It returns an error if no
// server works.
func (k *checker) pass(ctx context.Context, view *cluster.View, users []*cluster.FederatedUser) error {
	queue, changes := make(chan *cluster.FederatedUser, len(users)), make(chan cluster.RecheckedUser, len(users))
	for _, f := range users {
		queue <- f
	}
	close(queue)
	outages := make([]error, min(max(len(users), 1), maxConnections))
	var workers sync.WaitGroup
	for i := range outages {
		workers.Go(func() {
			outages[i] = k.work(ctx, queue, func(f *cluster.FederatedUser, found cluster.RecheckedUser, err error) {
				if change, ok := k.judge(view, f, found, err); ok {
					changes <- change
				}
			})
		})
	}
	go func() {
		workers.Wait()
		close(changes)
	}()
	for first := range changes {
		batch := []cluster.RecheckedUser{first}
		for len(changes) > 0 && len(batch) < cluster.MaxRecheckedUsers {
			batch = append(batch, <-changes)
		}
		warn(ctx, k.log, k.record(ctx, view.Time(), batch), "failed to record the recheck of a directory, will retry")
	}
	if slices.Contains(outages, nil) {
		return nil
	}
	return outages[0]
}

// work asks about users until the queue is empty. If all servers fail the search for a user, that counts
// against the user only once a server works again. Otherwise it is an outage, which work returns.
func (k *checker) work(ctx context.Context, queue <-chan *cluster.FederatedUser, report func(*cluster.FederatedUser, cluster.RecheckedUser, error)) error {
	var current *cluster.FederatedUser
	var failure error // of all servers, for current
	for {
		connected := false
		err := k.connect(ctx, k.provider, func(ask lookup) error {
			if connected = true; failure != nil {
				report(current, cluster.RecheckedUser{}, failure)
				current, failure = nil, nil
			}
			for {
				if current == nil {
					if current = <-queue; current == nil {
						return nil
					}
				}
				found, err := ask(current.Subject)
				if err != nil {
					return err
				}
				report(current, found, nil)
				current = nil
			}
		})
		if err == nil || !connected || ctx.Err() != nil {
			return err
		}
		failure = err
	}
}

// judge turns the answer about a user, or the failure to get one, into the change to record, if any.
func (k *checker) judge(view *cluster.View, f *cluster.FederatedUser, found cluster.RecheckedUser, failure error) (_ cluster.RecheckedUser, changed bool) {
	if failure == nil {
		k.failing.Delete(f.User)
	} else {
		now := cluster.At(time.Now())
		since, known := k.failing.LoadOrStore(f.User, now)
		if u, ok := view.User(f.User); ok && !known {
			k.log.Warn("failed to recheck a user, will retry", "user", u.ID, "user_name", u.Name, "err", failure)
		}
		found = cluster.RecheckedUser{Groups: f.Groups, Fault: failure.Error()}
		if now.Sub(max(since.(cluster.Time), f.LoggedIn)) >= maxUnchecked {
			found.Revoked = fmt.Sprintf("The account could not be checked for %.0f minutes: %v.", maxUnchecked.Minutes(), failure)
		}
	}
	if found.User = f.User; f.LoggedIn == 0 { // Only a login gives the roles back.
		found.Groups, found.Revoked = f.Groups, ""
	}
	// The text of a fault can differ with each attempt, so only the first is recorded.
	return found, found.Revoked != "" || !slices.Equal(found.Groups, f.Groups) || (found.Fault == "") != (f.Fault == "")
}

// record stores changes, and logs an event for each user who loses a role but not the login.
func (k *checker) record(ctx context.Context, read cluster.Time, users []cluster.RecheckedUser) error {
	before, _ := k.cluster.Latest()
	if err := loop.Commit(ctx, k.cluster, &cluster.RecheckDirectory{Provider: k.provider.ID, Revision: k.provider.Revision, Read: read, Users: users}); err != nil {
		return err
	}
	after, _ := k.cluster.Latest()
	var op cluster.RecordEvents
	for _, u := range users {
		if e, lost := after.MappedRolesLost(before, u.User); lost && u.Revoked == "" {
			op.Events = append(op.Events, e)
		}
	}
	if len(op.Events) == 0 {
		return nil
	}
	return loop.Commit(ctx, k.cluster, &op)
}

// recordOutage stores the beginning or the end of an outage.
func (k *checker) recordOutage(ctx context.Context, outage error) {
	view, _ := k.cluster.Latest()
	if p, ok := view.IdentityProvider(k.provider.ID); !ok || ctx.Err() != nil || (outage != nil) == (p.Fault != "") {
		return
	}
	op := &cluster.RecheckDirectory{Provider: k.provider.ID, Revision: k.provider.Revision}
	if outage != nil {
		op.Fault = outage.Error()
	}
	warn(ctx, k.log, loop.Propose(ctx, k.cluster, op), "failed to record the recheck of a directory, will retry")
}

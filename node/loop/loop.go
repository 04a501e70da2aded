// Package loop is how a node's loops change the replicated state.
//
// A proposal ends in one of three ways, and every loop tells them apart by the same rule:
//
//   - The command was applied. The error is nil.
//   - The command was refused. The error is a *cluster.Error, and repeating the command does not
//     help. The loop decides again from a newer view. Superseded names the refusals that are normal.
//   - The outcome is Unknown. The command may have been applied, or may still be.
//
// Use Propose if the next pass can see in the state what is left to do. Use Commit if the loop must
// know the outcome before it continues. To wait, use backoff.Sleep and backoff.SleepOrWake.
//
// The package keeps no state and starts no goroutines. It reads the time from package time, so it
// runs in virtual time under testing/synctest. In tests, resttest.Backend is the Cluster.
package loop

import (
	"context"
	"crypto/rand"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backoff"
)

// Proposer commits commands. Loops call it through the functions of this package.
type Proposer interface {
	// Propose commits a command. A refusal may come as the error or in the result.
	Propose(ctx context.Context, c cluster.Command) (cluster.Result, error)
}

// Replica is this node's copy of the replicated state, which may be behind the leader's.
type Replica interface {
	Proposer

	// Latest returns the newest view and a channel that is closed when there is a newer one.
	Latest() (*cluster.View, <-chan struct{})
}

// Cluster is a Replica that can also catch up with the leader.
type Cluster interface {
	Replica

	// Read returns a view that includes every write acknowledged before the call.
	Read(ctx context.Context) (*cluster.View, error)
}

// retryDelays are the pauses between the attempts of Retry.
var retryDelays = backoff.Policy{Min: 100 * time.Millisecond, Max: time.Second}

// Propose proposes op once. A refusal is returned as the error.
func Propose(ctx context.Context, p Proposer, op cluster.Op) error {
	_, err := Submit(ctx, p, cluster.Command{Op: op})
	return err
}

// Submit is Propose for a caller that needs the result, or that sets the command's ID or time.
// A command without a time gets the current time.
func Submit(ctx context.Context, p Proposer, c cluster.Command) (cluster.Result, error) {
	if c.Time == 0 {
		c.Time = cluster.At(time.Now())
	}
	res, err := p.Propose(ctx, c)
	if err == nil && res.Err != nil {
		err = res.Err
	}
	return res, err
}

// Commit proposes op until it is applied or refused. All attempts have the same request ID, so op
// is applied at most once. If ctx ends first, Commit returns its cause and the outcome is unknown.
func Commit(ctx context.Context, p Proposer, op cluster.Op) error {
	return CommitAs(ctx, p, cluster.RequestID(rand.Text()), op)
}

// CommitAs is Commit under a request ID that the caller can derive again, as after a restart.
func CommitAs(ctx context.Context, p Proposer, id cluster.RequestID, op cluster.Op) error {
	return Retry(ctx, func() error {
		_, err := Submit(ctx, p, cluster.Command{ID: id, Op: op})
		return err
	})
}

// Retry repeats a call to the cluster while its outcome is Unknown. The call must be idempotent,
// and is made at least once. If ctx ends first, Retry returns its cause.
func Retry(ctx context.Context, call func() error) error {
	for failures := 1; ; failures++ {
		if err := call(); !Unknown(err) {
			return err
		}
		if !backoff.Sleep(ctx, retryDelays.After(failures)) {
			return context.Cause(ctx)
		}
	}
}

// Unknown reports whether err leaves it open if a command was applied: the cluster did not answer,
// the context ended, or something failed on the way.
func Unknown(err error) bool {
	code := cluster.CodeOf(err)
	return err != nil && (code == cluster.Unavailable || code == cluster.Internal)
}

// Superseded reports whether a command was refused because its subject has changed or is gone.
// That needs no warning, because the next view shows what is left to do.
func Superseded(err error) bool {
	code := cluster.CodeOf(err)
	return code == cluster.Stale || code == cluster.NotFound
}

package loop_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest/resttest"
	"github.com/kilonova/kilonova/node/loop"
)

type proposerFunc func(context.Context, cluster.Command) (cluster.Result, error)

func (f proposerFunc) Propose(ctx context.Context, c cluster.Command) (cluster.Result, error) {
	return f(ctx, c)
}

// Raft returns a refusal in the result. A loop must not take that for success, or repeat it.
func TestRefusal_InTheResultIsAnErrorAndIsNotRepeated(t *testing.T) {
	calls := 0
	raft := proposerFunc(func(context.Context, cluster.Command) (cluster.Result, error) {
		calls++
		return cluster.Result{Err: cluster.Errorf(cluster.Stale, "too late")}, nil
	})
	op := &cluster.DeleteProject{ID: "p"}
	for _, err := range []error{loop.Propose(t.Context(), raft, op), loop.Commit(t.Context(), raft, op)} {
		if !loop.Superseded(err) || calls != 2 {
			t.Errorf("got %v after %d proposals", err, calls)
		}
	}
}

// A deletion is applied, but the answer is lost twice. Under a new request ID, the repetition would
// be refused because the project is gone.
func TestCommit_AppliesOnceWhenAnswersAreLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, calls := resttest.NewCloud(t), 0
		lossy := proposerFunc(func(ctx context.Context, cmd cluster.Command) (cluster.Result, error) {
			res, err := c.Propose(ctx, cmd)
			if calls++; calls <= 2 {
				return cluster.Result{}, errors.New("connection reset")
			}
			return res, err
		})
		if err := loop.Commit(t.Context(), lossy, &cluster.DeleteProject{ID: c.Projs["other"]}); err != nil || calls != 3 {
			t.Errorf("got %v after %d proposals", err, calls)
		}
	})
}

// The quorum does not come back. Commit ends with its context, and says why that ended.
func TestCommit_EndsWithItsContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, cause := resttest.NewCloud(t), errors.New("stalled")
		c.LoseQuorum(true)
		ctx, cancel := context.WithTimeoutCause(t.Context(), time.Minute, cause)
		defer cancel()
		began := time.Now()
		err := loop.Commit(ctx, c, &cluster.DeleteProject{ID: c.Projs["other"]})
		if !errors.Is(err, cause) || time.Since(began) != time.Minute {
			t.Errorf("got %v after %v", err, time.Since(began))
		}
	})
}

func TestUnknown_IsNeitherSuccessNorARefusal(t *testing.T) {
	for err, want := range map[error]bool{
		nil:              false,
		context.Canceled: true,
		cluster.Errorf(cluster.Unavailable, "no quorum"):                    true,
		cluster.Errorf(cluster.Internal, "the leader failed"):               true,
		fmt.Errorf("report: %w", cluster.Errorf(cluster.Conflict, "taken")): false,
	} {
		if got := loop.Unknown(err); got != want {
			t.Errorf("Unknown(%v) = %v", err, got)
		}
	}
}

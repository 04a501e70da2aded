package peer

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kilonova/kilonova/cluster"
)

// answerByTime makes the answer to a command from its time, after a delay like that of a commit.
func answerByTime(_ context.Context, c cluster.Command) (cluster.Result, error) {
	time.Sleep(20 * time.Millisecond)
	switch c.Time % 4 {
	case 0:
		return cluster.Result{}, ErrNotLeader
	case 1:
		return cluster.Result{}, cluster.Errorf(cluster.Unavailable, "%s", c.ID)
	case 2:
		return cluster.Result{Err: cluster.Errorf(cluster.Conflict, "%s", c.ID)}, nil
	}
	return cluster.Result{IDs: []string{string(c.ID)}}, nil
}

func TestPropose_ConcurrentCommandsGetTheirOwnAnswers(t *testing.T) {
	const commands = 2*maxBatchCommands + 50
	for _, batches := range []bool{true, false} {
		t.Run(fmt.Sprint("the leader knows batches: ", batches), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var requests, proposed atomic.Int64
				router := (&fake{propose: func(ctx context.Context, c cluster.Command) (cluster.Result, error) {
					proposed.Add(1)
					return answerByTime(ctx, c)
				}}).router()
				c := clientOf(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
					if requests.Add(1); !batches && r.URL.Path == batchPath {
						http.NotFound(w, r)
						return
					}
					router.ServeHTTP(w, r)
				}))
				var wg sync.WaitGroup
				for i := range commands {
					wg.Go(func() {
						cmd := someCommand()
						cmd.ID, cmd.Time = cluster.RequestID(strconv.Itoa(i)), cluster.Time(i)
						res, err := c.Propose(t.Context(), "n1", cmd)
						wantRes, wantErr := answerByTime(t.Context(), cmd)
						if got, want := fmt.Sprint(res, err, errors.Is(err, ErrNotLeader)), fmt.Sprint(wantRes, wantErr, i%4 == 0); got != want {
							t.Errorf("command %d: got %s, want %s", i, got, want)
						}
					})
					if i < maxSingleRequests {
						synctest.Wait()
					}
				}
				wg.Wait()
				if proposed.Load() != commands || batches && requests.Load() != maxSingleRequests+3 {
					t.Errorf("%d commands were proposed %d times in %d requests", commands, proposed.Load(), requests.Load())
				}
				c.Close()
			})
		})
	}
}

// A leader that never answers holds up neither a caller beyond its deadline, nor commands for the
// next leader.
func TestPropose_BatchEndsWithItsLastCaller(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var waiting atomic.Int64
		c := pair(t, &fake{propose: func(ctx context.Context, c cluster.Command) (cluster.Result, error) {
			if c.ID != "prompt" {
				waiting.Add(1)
				defer waiting.Add(-1)
				<-ctx.Done()
			}
			return cluster.Result{Index: 9}, ctx.Err()
		}})
		const callers = maxSingleRequests + 3
		var wg sync.WaitGroup
		for i := range callers {
			wg.Go(func() {
				start, limit := time.Now(), time.Duration(i+1)*time.Second
				ctx, cancel := context.WithTimeout(t.Context(), limit)
				defer cancel()
				if _, err := c.Propose(ctx, "n1", someCommand()); !errors.Is(err, context.DeadlineExceeded) || time.Since(start) != limit {
					t.Errorf("caller %d got %v after %s", i, err, time.Since(start))
				}
			})
			synctest.Wait()
		}
		start, cmd := time.Now(), someCommand()
		cmd.ID = "prompt"
		if res, err := c.Propose(t.Context(), "n2", cmd); err != nil || res.Index != 9 || time.Since(start) > maxBatchWait {
			t.Errorf("the next leader's answer is %+v, %v after %s", res, err, time.Since(start))
		}
		if synctest.Wait(); waiting.Load() != callers {
			t.Errorf("the silent leader has %d commands, want %d", waiting.Load(), callers)
		}
		wg.Wait()
		if synctest.Wait(); waiting.Load() != 0 || c.batches.inFlight.Load() != 0 {
			t.Errorf("%d commands and %d requests are left", waiting.Load(), c.batches.inFlight.Load())
		}
		c.Close()
	})
}

// termFake is a fake that implements TermBarrier.
type termFake struct{ fake }

func (*termFake) BarrierFor(_ context.Context, _ cluster.NodeID, term uint64) (uint64, error) {
	return 100 + term, nil
}

func TestBarrierInTerm_PassesTheTermToALeaderThatUsesIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := fake{barrier: func(context.Context) (uint64, error) { return 1, nil }}
		plain, c := pair(t, &f), clientOf(t, Router(Services{Agreement: &termFake{f}}))
		a, errA := c.BarrierInTerm(t.Context(), "n1", 7)
		b, errB := c.Barrier(t.Context(), "n1")
		d, errD := plain.BarrierInTerm(t.Context(), "n1", 7)
		if err := errors.Join(errA, errB, errD); err != nil || a != 107 || b != 1 || d != 1 {
			t.Errorf("got %d, %d, %d and %v", a, b, d, err)
		}
		plain.Close()
		c.Close()
	})
}

package hostnet

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/kilonova/kilonova/hostnet/spec"
)

// slowBalancers applies those of the project "slow" only when it gets their outcome.
type slowBalancers struct {
	calls   chan string
	outcome chan error
}

func (b slowBalancers) Apply(ctx context.Context, s *spec.Balancer) error {
	if b.calls <- fmt.Sprint(s.ID, s.Revision); s.Project != "slow" {
		return nil
	}
	select {
	case err := <-b.outcome:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (b slowBalancers) Remove(_ context.Context, id string) error {
	b.calls <- "remove-" + id
	return nil
}
func (b slowBalancers) Forget(id string) { b.calls <- "forget-" + id }
func (slowBalancers) Interrupt(string)   {}
func (slowBalancers) Close()             {}

// One project's load balancers hang. No call waits for them, and neither does another project.
func TestBalancerQueue_ASlowLoadBalancerDelaysOnlyItsProject(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		inner := slowBalancers{make(chan string, 10), make(chan error)}
		q := newBalancerQueue(t.Context(), inner, 1)
		defer q.Close()
		expect := func(err error, want string, failures int) {
			t.Helper()
			synctest.Wait()
			var got []string
			for len(inner.calls) > 0 {
				got = append(got, <-inner.calls)
			}
			if err != nil || fmt.Sprint(got) != want || len(q.failures()) != failures {
				t.Fatalf("got %v, %v and the failures %v; want %s and %d", got, err, q.failures(), want, failures)
			}
		}
		apply := func(project, id string, revision uint64) error {
			return q.Apply(t.Context(), &spec.Balancer{Project: project, ID: id, Revision: revision})
		}
		expect(apply("slow", "a", 1), "[a1]", 0)
		q.Forget("a")
		expect(errors.Join(apply("slow", "a", 2), apply("slow", "b", 1), apply("slow", "a", 3)), "[]", 0)
		expect(apply("other", "c", 1), "[c1]", 0)
		inner.outcome <- errors.New("nft failed")
		expect(nil, "[forget-a a3]", 1)
		expect(q.Remove(t.Context(), "b"), "[remove-b]", 1)
		expect(q.Remove(t.Context(), "a"), "[remove-a]", 0)
		expect(apply("slow", "a", 4), "[a4]", 0)
	})
}

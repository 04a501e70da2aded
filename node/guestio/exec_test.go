package guestio

import (
	"context"
	"fmt"
	"log/slog"
	"testing"
	"testing/synctest"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/guestexec"
)

// hangingAgents is a driver whose commands never end.
type hangingAgents struct{ guests }

func (*hangingAgents) Exec(ctx context.Context, _ cluster.InstanceID, _ guestexec.Request) (guestexec.Result, error) {
	<-ctx.Done()
	return guestexec.Result{}, ctx.Err()
}

// One guest cannot use up its node's commands, and commands that hang end by themselves.
func TestExec_IsLimitedForEachGuestAndNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := New(Config{Node: "n1", Driver: &hangingAgents{}, Log: slog.New(slog.DiscardHandler)})
		codes := make(chan cluster.Code, 2*maxCommands)
		start := func(guest, count int) {
			for range count {
				go func() {
					_, err := s.Exec(t.Context(), &cluster.Instance{ID: cluster.InstanceID(fmt.Sprint(guest)), Node: "n1"}, guestexec.Request{})
					codes <- cluster.CodeOf(err)
				}()
			}
			synctest.Wait()
		}
		if start(0, maxCommandsPerGuest+1); len(codes) != 1 || <-codes != cluster.Conflict {
			t.Fatal("the command beyond the guest's limit was not refused")
		}
		for guest := range maxCommands - maxCommandsPerGuest + 1 {
			start(guest+1, 1)
		}
		if len(codes) != 1 || <-codes != cluster.Conflict {
			t.Fatal("the command beyond the node's limit was not refused")
		}
		for range maxCommands {
			if code := <-codes; code != cluster.Unavailable {
				t.Errorf("a hanging command ended with %q", code)
			}
		}
		if s.commands.total != 0 || len(s.commands.byGuest) != 0 {
			t.Errorf("%d commands are still counted", s.commands.total)
		}
	})
}

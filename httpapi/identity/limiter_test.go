package identity

import (
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// A hundred passwords arrive at once at a slow directory. Only the allowed number of wrong ones is
// checked, and a program's many right ones all pass.
func TestGuess_ManyAtOnceGainNone(t *testing.T) {
	for right, want := range map[bool]int32{false: freeFailures, true: 100} {
		synctest.Test(t, func(t *testing.T) {
			l := newLimiter()
			var checked atomic.Int32
			var guesses sync.WaitGroup
			for range 100 {
				guesses.Go(func() {
					_ = l.guess(t.Context(), client{"entry", "192.0.2.1"}, func() (bool, error) {
						checked.Add(1)
						time.Sleep(10 * time.Millisecond)
						return right, nil
					})
				})
			}
			if guesses.Wait(); checked.Load() != want {
				t.Errorf("right is %t: %d passwords were checked, want %d", right, checked.Load(), want)
			}
		})
	}
}

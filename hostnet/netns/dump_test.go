package netns

import (
	"errors"
	"fmt"
	"testing"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

func TestDump_RepeatsOnlyWhatWasInterrupted(t *testing.T) {
	interrupted := fmt.Errorf("list: %w", netlink.ErrDumpInterrupted)
	for _, c := range []struct {
		err             error
		failures, calls int
		want            error
	}{
		{interrupted, 2, 3, nil},
		{interrupted, 100, dumpAttempts, interrupted},
		{unix.EPERM, 100, 1, unix.EPERM},
	} {
		calls := 0
		last, err := Dump(func() (int, error) {
			if calls++; calls <= c.failures {
				return calls, c.err
			}
			return calls, nil
		})
		if last != c.calls || !errors.Is(err, c.want) {
			t.Errorf("%d times %v: got %v after %d calls", c.failures, c.err, err, last)
		}
	}
}

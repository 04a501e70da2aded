package libvirt

import (
	"context"
	"testing"

	"github.com/kilonova/kilonova/virt"
)

func TestPauseFor_CoversAllDisksIfThereAreSeveral(t *testing.T) {
	for _, c := range []struct {
		filters, checkpoints int
		firmware, frozen     bool
		want                 pauseScope
	}{
		{filters: 1, want: pauseNothing},
		{filters: 2, want: pauseFilters},
		{filters: 1, firmware: true, want: pauseAll},
		{filters: 1, firmware: true, frozen: true, want: pauseNothing},
		{filters: 2, firmware: true, frozen: true, want: pauseFilters},
		{checkpoints: 1, frozen: true, want: pauseNothing},
		{checkpoints: 2, frozen: true, want: pauseAll},
		{filters: 1, checkpoints: 1, frozen: true, want: pauseAll},
	} {
		r := virt.BackupRequest{Checkpoints: c.checkpoints}
		if c.firmware || c.checkpoints > 0 {
			r.AtMoment = func(context.Context) error { return nil }
		}
		if got := pauseFor(r, c.filters, c.frozen); got != c.want {
			t.Errorf("%+v: got %d", c, got)
		}
	}
}

package cli

import (
	"cmp"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/internal/usertext"
)

// ifGiven returns the value of a flag for a request, or nil if the flag was not given.
func ifGiven[T any](cmd *cobra.Command, flag string, value T) *T {
	if !cmd.Flags().Changed(flag) {
		return nil
	}
	return &value
}

// period is the value of a flag for a long time, in seconds. 0 is off.
type period int64

func (p *period) Type() string { return "period" }

func (p *period) Set(text string) error {
	d, err := usertext.Period(text)
	if err == nil {
		*p = period(d / time.Second)
	}
	return err
}

func (p *period) String() string {
	for i, seconds := range []period{24 * 60 * 60, 60 * 60, 60, 1} {
		if *p != 0 && *p%seconds == 0 {
			return fmt.Sprint(int64(*p/seconds), []string{"d", "h", "min", "s"}[i])
		}
	}
	return ""
}

func periodOf(seconds *int64) string { return (*period)(cmp.Or(seconds, new(int64))).String() }

// bandwidth is the value of a flag for a rate, in bytes per second. 0 is no limit.
type bandwidth int64

func (b *bandwidth) Type() string { return "rate" }

func (b *bandwidth) Set(text string) error {
	rate, err := usertext.Bandwidth(text)
	if err == nil {
		*b = bandwidth(rate)
	}
	return err
}

func (b *bandwidth) String() string {
	if *b == 0 {
		return ""
	}
	return bytesSize(*b).String() + "/s"
}

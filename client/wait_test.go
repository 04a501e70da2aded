package client

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// TestWait_TellsEachStateOnce watches something become ready, fail, and take for ever.
func TestWait_TellsEachStateOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var notes bytes.Buffer
		c := &Cloud{Notes: &notes}
		states := []string{"BUILD", "BUILD", "BUILD", "ACTIVE"}
		err := c.Wait(t.Context(), "server web", time.Minute, func(context.Context) (string, bool, error) {
			state := states[0]
			states = states[1:]
			return state, len(states) == 0, nil
		})
		if err != nil || notes.String() != "server web: being created\nserver web: running\n" {
			t.Errorf("%v:\n%s", err, notes.String())
		}
		failed := errors.New("no")
		if err := c.Wait(t.Context(), "x", time.Minute, func(context.Context) (string, bool, error) { return "", false, failed }); err != failed {
			t.Errorf("error %v", err)
		}
		forEver := func(context.Context) (string, bool, error) { return "BUILD", false, nil }
		if err := c.Wait(t.Context(), "x", time.Minute, forEver); err == nil || !strings.Contains(err.Error(), "still being created after 1m0s") {
			t.Errorf("error %v", err)
		}
		ctx, cancel := context.WithCancel(t.Context())
		time.AfterFunc(time.Second, cancel)
		if err := c.Wait(ctx, "x", time.Minute, forEver); !errors.Is(err, context.Canceled) {
			t.Errorf("interrupted: %v", err)
		}
	})
}

// A wait meets each way in which a cluster without a leader fails, and ends only if that lasts.
func TestWait_OutlastsAChangeOfLeader(t *testing.T) {
	for name, failure := range map[string]error{
		"no leader":  &Error{Status: http.StatusServiceUnavailable},
		"timeout":    &Error{Status: http.StatusGatewayTimeout},
		"overload":   &Error{Status: http.StatusTooManyRequests},
		"refused":    Explain(&url.Error{Err: &net.OpError{Op: "dial", Err: errors.New("refused")}}),
		"cut off":    Doing("watch", Explain(&url.Error{Err: io.EOF})),
		"no socket":  Local("socket").Explain(os.ErrNotExist),
		"half a row": io.ErrUnexpectedEOF,
	} {
		for outage, survives := range map[time.Duration]bool{20 * time.Second: true, time.Hour: false} {
			synctest.Test(t, func(t *testing.T) {
				begin := time.Now()
				err := Wait{For: "x"}.Until(t.Context(), func(context.Context) (string, bool, error) {
					if time.Since(begin) < outage {
						return "", true, failure
					}
					return "", true, nil
				})
				if took := time.Since(begin); (err == nil) != survives || took < 20*time.Second || took > time.Minute {
					t.Errorf("%s for %s: the wait ends after %s with %v", name, outage, took, err)
				}
			})
		}
	}
}

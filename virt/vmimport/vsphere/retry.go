package vsphere

import (
	"context"
	"errors"
	"io"
	"net"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/kilonova/kilonova/internal/backoff"
)

// isBusy reports whether an error is an HTTP status that asks for patience.
func isBusy(err error) bool { return hasStatus(err, "429", "500", "502", "503", "504") }

// hasStatus reports whether an error is one of some HTTP statuses. govmomi gives it only as text.
func hasStatus(err error, statuses ...string) bool {
	var request *url.Error
	return errors.As(err, &request) && slices.ContainsFunc(statuses, func(status string) bool {
		return strings.HasPrefix(request.Err.Error()+" ", status+" ")
	})
}

// isTransient is isBusy for a source that has answered before, whose silence is no typing error.
func isTransient(err error) bool {
	var network *net.OpError
	var slow net.Error
	return isBusy(err) || errors.As(err, &network) || errors.As(err, &slow) && slow.Timeout() ||
		errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF)
}

// retry repeats a step for as long as Wait while it fails in a way that may pass.
func (l Login) retry(ctx context.Context, mayPass func(error) bool, step func() error) error {
	pauses := backoff.Policy{Min: time.Second, Max: 30 * time.Second}
	for began, failures := time.Now(), 1; ; failures++ {
		err := step()
		if err == nil || !mayPass(err) || time.Since(began) >= l.Wait || ctx.Err() != nil {
			return err
		}
		if failures == 1 && l.Waiting != nil {
			l.Waiting(err)
		}
		if !backoff.Sleep(ctx, pauses.After(failures)) {
			return errors.Join(err, ctx.Err())
		}
	}
}

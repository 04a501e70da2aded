package node

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

// The state fails after an hour, and a cleanup then hangs. The node ends in time, with the cause.
func TestLimitCleanup_EndsAFailedNodeInTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cause, began := errors.New("the log cannot be written"), time.Now()
		err := limitCleanup(func(failed func(error)) error {
			time.Sleep(time.Hour)
			failed(cause)
			<-t.Context().Done()
			return nil
		})
		if took := time.Since(began); err != cause || took != time.Hour+failedCleanupTimeout {
			t.Errorf("it ended after %v with %v", took, err)
		}
	})
}

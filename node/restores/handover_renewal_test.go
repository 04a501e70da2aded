package restores

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kilonova/kilonova/cluster"
)

// The other site has reclaimed its servers by force, and its target still lists the handover. The
// activation waits for a renewal and fails. The next one does not count what the first has read.
func TestRenewals_AcceptOnlyAWriteAfterTheActivationBegan(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r renewals
		sb := &cluster.Standby{ID: "shop", Activation: &cluster.StandbyActivation{Handover: "code", Number: 1}}
		expect := func(renewal string, stands bool, fault error) {
			t.Helper()
			if got, err := r.observe(sb, renewal), r.check(sb); got != stands || !errors.Is(err, fault) {
				t.Errorf("activation %d reads %q: got %t and %v", sb.Activation.Number, renewal, got, err)
			}
		}
		expect("first", false, nil)
		time.Sleep(renewalTimeout)
		expect("first", false, errNotRenewed)

		sb.Activation.Number++
		expect("second", false, nil)
		expect("third", true, nil)

		sb.Activation.Number++
		expect("", true, nil) // 0.7.0 does not renew.
	})
}

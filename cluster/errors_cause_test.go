package cluster

import (
	"encoding/json"
	"fmt"
	"testing"

	"github.com/fxamacker/cbor/v2"
)

// A cause reaches a peer, but not a snapshot.
func TestCause_IsSentButNotStored(t *testing.T) {
	plain, caused := Errorf(Conflict, "No."), Errorf(Conflict, "No.").Because(CausePreparing)
	sent, _ := json.Marshal(caused)
	received := &Error{}
	if err := json.Unmarshal(sent, received); err != nil || CauseOf(fmt.Errorf("ask: %w", received)) != CausePreparing {
		t.Errorf("a peer gets %s: %v", sent, err)
	}
	with, _ := cbor.Marshal(caused)
	if without, _ := cbor.Marshal(plain); string(with) != string(without) || len(with) == 0 {
		t.Errorf("a cause is stored: %q", with)
	}
}

package cluster

import (
	"encoding/json"
	"fmt"
	"testing"

	"github.com/fxamacker/cbor/v2"
)

// Advice reaches a peer, but not a snapshot, and a peer of an earlier release sends none.
func TestAdvice_IsSentButNotStored(t *testing.T) {
	advised := Errorf(Conflict, "Ask").WithHint(" with `%s`.", "kilonova ask").WithRemedy(RemedyRecoverServer, "web")
	sent, _ := json.Marshal(advised)
	received := &Error{}
	want := Advice{Plain: "Ask.", Remedy: RemedyRecoverServer, Target: "web"}
	if err := json.Unmarshal(sent, received); err != nil || AdviceOf(fmt.Errorf("ask: %w", received)) != want {
		t.Errorf("a peer gets %s: %v", sent, err)
	}
	bare := Errorf(Conflict, "Ask with `kilonova ask`.")
	with, _ := cbor.Marshal(advised)
	if without, _ := cbor.Marshal(bare); string(with) != string(without) || len(with) == 0 {
		t.Errorf("advice is stored: %q", with)
	}
	if sent, _ = json.Marshal(bare); string(sent) != "{\"code\":\"conflict\",\"message\":\"Ask with `kilonova ask`.\"}" {
		t.Errorf("an error without advice is sent as %s", sent)
	}
}

// A user's text is no format, neither for the message nor for the plain text.
func TestAdvice_KeepsPercentSigns(t *testing.T) {
	err := InvalidInput("name", "'%s' is taken.", "100%d").WithHint(" (%s)", "--as").within("No: %s")
	if err.Message != "No: Invalid input for name. Reason: '100%d' is taken. (--as)" || err.Advice.Plain != "No: '100%d' is taken" {
		t.Errorf("got %+v", *err)
	}
}

package identity

import (
	"testing"
	"time"
)

// PasscodeAt lets the tests of the API act as an authenticator app.
var PasscodeAt = passcodeAt

// The values are the last six digits of those in RFC 6238, appendix B.
func TestPasscodes_AreThoseOfTheRFC(t *testing.T) {
	key, err := decodeSecret("secret", "gezd gnbv gy3t qojq GEZDGNBVGY3TQOJQ")
	if err != nil {
		t.Fatal(err)
	}
	for at, passcode := range map[int64]string{1111111109: "081804", 1234567890: "005 924", 2000000000: "279037", 20000000000: "353130"} {
		for late, want := range map[int64]int64{-60: 0, -30: at / 30, 0: at / 30, 30: at / 30, 60: 0} {
			if got := matchingStep(key, passcode, time.Unix(at+late, 0)); got != want {
				t.Errorf("%s after %d s has step %d, want %d", passcode, late, got, want)
			}
		}
	}
}

func FuzzDecodeSecret(f *testing.F) {
	f.Add("GEZDGNBVGY3TQOJQGEZDGNBVGY======")
	f.Fuzz(func(t *testing.T, text string) {
		if key, err := decodeSecret("secret", text); err == nil && (len(key) < minSecretBytes || len(passcodeAt(key, 1)) != 6) {
			t.Errorf("%q gives the key %x", text, key)
		}
	})
}

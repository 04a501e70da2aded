package osapi

import (
	"encoding/json"
	"net/http/httptest"
	"testing"
)

var (
	nova   = Versions{Service: "compute", Major: 2, Min: 1, Max: 96, LegacyHeader: "X-Legacy", EchoUnsupported: true}
	cinder = Versions{Service: "volume", Major: 3, Max: 70, LastWins: true, PartialName: true}
)

// The services differ in which of two entries counts, and in the headers of a 406 response.
func TestNegotiate_KeepsTheDifferencesBetweenServices(t *testing.T) {
	for _, tc := range []struct {
		versions       *Versions
		header, legacy string
		want           string // VersionHeader of the response
		fails          bool
	}{
		{&nova, "", "", "compute 2.1", false},
		{&nova, "volume 3.5", "2.9", "compute 2.9", false},
		{&nova, "compute 2.5, compute 2.7", "2.9", "compute 2.5", false},
		{&nova, "compute 2.97", "", "compute 2.97", true},
		{&nova, "compute x", "", "", true},
		{&cinder, "", "3.9", "volume 3.0", false},
		{&cinder, "volume 3.5, volume 3.7", "", "volume 3.7", false},
		{&cinder, "Volume latest", "", "volume 3.70", false},
		{&cinder, "compute 2.5, volumev3 latest", "", "volume 3.70", false},
		{&cinder, "volume\t3.5, volumev3 3.7", "", "volume 3.5", false},
		{&nova, "computev21 2.5", "", "compute 2.1", false},
		{&cinder, "volume 3.71", "", "", true},
	} {
		w, r := httptest.NewRecorder(), httptest.NewRequest("GET", "/", nil)
		r.Header.Set(VersionHeader, tc.header)
		r.Header.Set("X-Legacy", tc.legacy)
		_, err := tc.versions.Negotiate(w, r)
		if got := w.Header().Get(VersionHeader); got != tc.want || (err != nil) != tc.fails {
			t.Errorf("%s with %q and %q: got %q, %v; want %q", tc.versions.Service, tc.header, tc.legacy, got, err, tc.want)
		}
	}
}

// Both integer types read numbers and digits. Only OptionalInt accepts a missing value.
func TestIntegers_DifferOnlyInMissingValues(t *testing.T) {
	for text, want := range map[string]struct {
		value          int64
		flex, optional bool // whether the type accepts the text
	}{
		`7`: {7, true, true}, `"-7"`: {-7, true, true}, `null`: {0, false, true}, `""`: {0, false, true}, `"x"`: {0, false, false},
	} {
		var f FlexInt
		if err := json.Unmarshal([]byte(text), &f); (err == nil) != want.flex || int64(f) != want.value {
			t.Errorf("FlexInt of %s: got %d, %v", text, f, err)
		}
		var o OptionalInt
		if err := json.Unmarshal([]byte(text), &o); (err == nil) != want.optional || int64(o) != want.value {
			t.Errorf("OptionalInt of %s: got %d, %v", text, o, err)
		}
	}
}

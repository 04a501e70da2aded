package eventtext

import (
	"testing"

	"github.com/kilonova/kilonova/cluster"
)

func TestDetails_AreInPeoplesWords(t *testing.T) {
	const data, gone = "0123456789abcdef0123456789abcdef", "ffffffffffffffffffffffffffffffff"
	nameOf := func(id string) string { return map[string]string{data: "data"}[id] }
	for change, want := range map[cluster.EventChange]string{
		{Field: "down", Old: "false", New: "true"}:                   "enabled: yes → no",
		{Field: "tags", New: "resume-weight=5"}:                      "",
		{Field: "tags", Old: "resume-weight=5", New: "blue"}:         "tags: blue",
		{Field: "volumes", Old: gone, New: data + ", " + gone}:       "volumes: added data",
		{Field: "volumes", Old: gone}:                                "volumes changed",
		{Field: "size_gib", Old: "1", New: "2"}:                      "size: 1 GiB → 2 GiB",
		{Field: "addresses", New: "auto_allocated_network 10.0.0.5"}: "addresses: Private network 10.0.0.5",
		{Field: "algorithm", New: "ROUND_ROBIN"}:                     "algorithm: round robin",
		{Field: "pools", New: "start=10.0.0.2 end=10.0.0.9"}:         "pools: start 10.0.0.2 end 10.0.0.9",
	} {
		if got := Details(&cluster.EventJSON{Changes: &cluster.EventChanges{change}}, nameOf); got != want {
			t.Errorf("%+v reads as %q, want %q", change, got, want)
		}
	}
	for message, want := range map[string]string{"400 Bad Request": "The request was not valid.", "409 Conflict: It is locked.": "It is locked."} {
		if got := Details(&cluster.EventJSON{Result: "failed", Message: message}, nameOf); got != want {
			t.Errorf("%q reads as %q, want %q", message, got, want)
		}
	}
}

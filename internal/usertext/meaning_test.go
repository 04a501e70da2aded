package usertext

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

func TestNumbers_WithAPointBeforeThousandsAreRefused(t *testing.T) {
	for text, ambiguous := range map[string]bool{"10.000": true, "1.500G": true, "512.0": false, "1.125G": false, "0.500G": false} {
		if _, err := Size(text, "MiB"); (err != nil) != ambiguous {
			t.Errorf("%s gives %v", text, err)
		}
	}
	if f, err := Float("1.500"); f != 1.5 || err != nil {
		t.Errorf("a ratio of 1.500 is %v, %v", f, err)
	}
}

// As in Python's reader, every merge key counts, and the later one wins.
func TestYAML_MergesEveryMergeKey(t *testing.T) {
	m, err := mappingOf([]byte("a: &a {url: x, user: a}\nb: &b {user: b}\nauth:\n  <<: *a\n  <<: *b\n"), LastDuplicateWins)
	if got := fmt.Sprint(m["auth"]); err != nil || got != "map[url:x user:b]" {
		t.Errorf("auth is %s, %v", got, err)
	}
}

func TestNamed_PrefersTheExactName(t *testing.T) {
	all := slices.Values([]string{"web", "Web", "db", ""})
	for name, want := range map[string]string{"Web": "Web", "WEB": "web Web", "DB": "db", "": ""} {
		if got := Named(all, name, func(s string) string { return s }); !slices.Equal(got, strings.Fields(want)) {
			t.Errorf("%q finds %q, want %q", name, got, want)
		}
	}
}

package client

import (
	"strings"
	"testing"
)

// A page that is cut off or is no list must not pass for a short one.
func TestDecodePage_NeedsTheWholeList(t *testing.T) {
	var items []int
	others, err := decodePage(strings.NewReader(`{"first": {}, "ports": [1, 2], "next": "/ports?marker=2"}`), "ports", &items)
	if next := nextQuery(others, "ports"); err != nil || len(items) != 2 || next != "marker=2" {
		t.Errorf("the page has %v and the link %q: %v", items, next, err)
	}
	for _, text := range []string{``, `[]`, `{}`, `<html>`, `{"ports": [1`, `{"ports": [1]`, `{"ports": [1], "next": "/po`} {
		if _, err := decodePage(strings.NewReader(text), "ports", &items); err == nil {
			t.Errorf("%q is taken for a page", text)
		}
	}
}

func FuzzDecodePage(f *testing.F) {
	f.Add(`{"ports": [1], "ports_links": [{"rel": "next", "href": "/ports?marker=1"}]}`)
	f.Fuzz(func(t *testing.T, text string) {
		var items []any
		others, err := decodePage(strings.NewReader(text), "ports", &items)
		if _, kept := others["ports"]; kept || err == nil && !strings.HasPrefix(strings.TrimSpace(text), "{") {
			t.Errorf("%q gives %v, %v", text, others, err)
		}
	})
}

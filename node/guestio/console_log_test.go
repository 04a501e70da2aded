package guestio

import (
	"io"
	"strings"
	"testing"
)

func TestLastLines_CutsFromTheEnd(t *testing.T) {
	for _, c := range []struct {
		in   string
		n    int
		want string
	}{
		{"a\nb\nc\n", 2, "c\n"}, {"a\nb\nc", 2, "b\nc"}, {"a\nb\n", 5, "a\nb\n"}, {"a\nb\n", -1, "a\nb\n"}, {"a\nb\n", 0, ""}, {"", 3, ""},
	} {
		if got := lastLines(c.in, c.n); got != c.want {
			t.Errorf("lastLines(%q, %d) = %q, want %q", c.in, c.n, got, c.want)
		}
	}
}

func TestLastBytes_KeepsTheEnd(t *testing.T) {
	long := strings.Repeat("x", 300<<10) + "end"
	for _, r := range []io.Reader{strings.NewReader(long), io.MultiReader(strings.NewReader(long))} {
		got, err := lastBytes(r, 5)
		if err != nil || string(got) != "xxend" {
			t.Errorf("got %q, %v", got, err)
		}
	}
}

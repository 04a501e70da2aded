package terminal

import (
	"bytes"
	"strings"
	"testing"
	"time"
)

// TestProgress_SaysSometimesWithoutATerminal transfers for ten seconds. There is a line every two seconds, and one at the
// end.
func TestProgress_SaysSometimesWithoutATerminal(t *testing.T) {
	var out bytes.Buffer
	now := time.Unix(0, 0)
	p := NewProgress(&out, "image x", 1000)
	p.now, p.said = func() time.Time { return now }, now
	for range 10 {
		now = now.Add(time.Second)
		if n, err := p.Write(make([]byte, 100)); n != 100 || err != nil {
			t.Fatal(n, err)
		}
	}
	p.Close()
	if got := out.String(); strings.Count(got, "\n") != 5 || !strings.HasSuffix(got, "image x: 1000 B of 1000 B\n") {
		t.Errorf("said:\n%s", got)
	}
}

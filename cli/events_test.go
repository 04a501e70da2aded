package cli

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/kilonova/kilonova/client"
	"github.com/kilonova/kilonova/cluster"
)

// A stream breaks in the middle of an event, and the node is unavailable for a moment. Each event is
// shown once, as text. A refusal ends the command.
func TestEventFollower_ResumesAfterTheLastCompleteFrame(t *testing.T) {
	frame := func(id int) string {
		return fmt.Sprintf("id: %d\ndata: {\"id\":%d,\"action\":\"a%d\",\"message\":\"\\u001b[2J\"}\n\n", id, id, id)
	}
	var asked []string
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch asked = append(asked, r.URL.Query().Get("after")); len(asked) {
		case 1:
			io.WriteString(w, frame(2)+": keep-alive\nid: 4\n\n"+frame(5)[:20])
		case 2:
			w.WriteHeader(http.StatusServiceUnavailable)
		case 3:
			io.WriteString(w, frame(5))
		default:
			w.WriteHeader(http.StatusUnauthorized)
		}
	}))
	defer server.Close()
	var out, notes bytes.Buffer
	f := &eventFollower{
		conn: &clusterClient{Conn: &client.Conn{Base: server.URL, HTTP: server.Client()}}, last: 1, notes: &notes,
		show: func(e cluster.EventJSON) error { return printEventLine(printer{to: &out}, e) },
	}
	var refused *client.Error
	if err := f.run(t.Context()); !errors.As(err, &refused) || refused.Status != http.StatusUnauthorized {
		t.Errorf("the command ends with %v", err)
	}
	if got := strings.Join(asked, " "); got != "1 4 4 5" || !strings.Contains(notes.String(), "Reconnected") {
		t.Errorf("it resumed after %s and said %q", got, &notes)
	}
	if text := out.String(); strings.Count(text, "\n") != 2 || !strings.Contains(text, " a2 ") || !strings.Contains(text, " a5 ") || strings.Contains(text, "\x1b") {
		t.Errorf("it printed %q", text)
	}
}

func TestSinceTime_ReadsTimesDatesAndDurations(t *testing.T) {
	now := time.Date(2026, 3, 10, 12, 0, 0, 0, time.UTC)
	for text, want := range map[string]string{
		"90m": "03-10 10:30", "7d": "03-03 12:00", "2026-03-01": "03-01 00:00", "2026-03-01T08:00:00+02:00": "03-01 06:00",
		"-1h": "", "d": "", "yesterday": "",
	} {
		got, err := sinceTime(text, now)
		if (err != nil) != (want == "") || err == nil && got.UTC().Format("01-02 15:04") != want {
			t.Errorf("%q gives %v, %v", text, got, err)
		}
	}
}

func TestReadSecret_TakesAFileAsPeopleSaveIt(t *testing.T) {
	for text, want := range map[string]string{"\ufeffabc\r\n\r\n": "abc", "\n": "", "a\nb": "", "\xff\xfea\x00": "a", "a\x00": ""} {
		if got, err := readSecret(strings.NewReader(text), "-"); got != want || (err != nil) != (want == "") {
			t.Errorf("%q gives %q, %v", text, got, err)
		}
	}
}

func TestNewLogger_WritesJSON(t *testing.T) {
	var out bytes.Buffer
	log, err := newLogger(&out, "info", "json")
	if err != nil {
		t.Fatal(err)
	}
	log.Info("request", "took", 1500*time.Millisecond, "err", errors.New("a\nb"))
	var line struct {
		Msg, Err string
		Took     float64
	}
	if err := json.Unmarshal(out.Bytes(), &line); err != nil || line.Msg != "request" || line.Took != 1.5 || line.Err != "a\nb" {
		t.Errorf("the line is %s: %v", &out, err)
	}
	if _, err := newLogger(&out, "info", "xml"); err == nil {
		t.Error("an unknown format is accepted")
	}
}

// --until includes all of its date, and all of its second.
func TestUntilTime_IsInclusive(t *testing.T) {
	for text, want := range map[string]string{"2026-01-31": "2026-01-31T23:59:59.999Z", "2026-01-31T12:00:00Z": "2026-01-31T12:00:00.999Z"} {
		if got, err := untilTime(text, time.Now().UTC()); err != nil || got.Format(time.RFC3339Nano) != want {
			t.Errorf("%s gives %v, %v", text, got, err)
		}
	}
}

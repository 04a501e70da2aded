package backupfiles

import (
	"encoding/json"
	"errors"
	"io"
	"os/exec"
	"strings"
	"testing"
	"time"
	"unicode"
	"unicode/utf8"
)

// fakeGuestfish answers like guestfish, and misbehaves on request.
const fakeGuestfish = `while read -r command rest; do case $command in
echo) echo "$rest" ;;
-say) printf %s "$rest" ;;
-fail) echo "no such thing" >&2 ;;
-flood) exec yes ;;
-crash) exit ;;
esac; done`

func TestGuestfish_SeparatesOutputErrorsAndFailures(t *testing.T) {
	for _, last := range []string{"flood", "crash"} {
		g, err := startGuestfish(exec.Command("sh", "-c", fakeGuestfish))
		if err != nil {
			t.Fatal(err)
		}
		defer g.closeFiles()
		defer g.kill()
		if _, err := g.text("fail"); err != commandError("no such thing") {
			t.Errorf("a failed command gives %v", err)
		}
		if out, err := g.text("say", "a\n\"\\"); out != `"a\x0a\x22\x5c"` || err != nil {
			t.Errorf("the argument arrives as %s: %v", out, err)
		}
		if _, err := g.text("say", strings.Repeat("\n", maxLineBytes/4)); err != errLongLine {
			t.Errorf("a long command gives %v", err)
		}
		if err := g.run(io.Discard, time.Now().Add(20*time.Millisecond), last); !errors.Is(err, errStopped) || !isClosed(g.exited) {
			t.Errorf("%s gives %v", last, err)
		}
	}
}

func FuzzEscape(f *testing.F) {
	for _, seed := range []string{"a b", `\x41`, "caf\xe9", "a\n\u202e", "größe"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, name string) {
		text := escape(name)
		if !utf8.ValidString(text) || strings.ContainsFunc(text, unicode.IsControl) {
			t.Errorf("%q becomes %q", name, text)
		}
		if back, err := parsePath(text); validName(name) && !strings.Contains(name, "\x00") && back != "/"+name {
			t.Errorf("%q comes back as %q: %v", name, back, err)
		}
	})
}

func FuzzParseStats(f *testing.F) {
	f.Add("st_size: 1\n[0] = {\n  st_dev: 1\n  st_mode: 33188\n  st_size: -5\n  st_mtime_sec: 9223372036854775807\n}\n")
	f.Fuzz(func(t *testing.T, out string) {
		for _, file := range parseStats(out) {
			if _, err := json.Marshal(file); err != nil || file.SizeBytes < 0 {
				t.Errorf("%+v cannot be shown: %v", file, err)
			}
		}
	})
}

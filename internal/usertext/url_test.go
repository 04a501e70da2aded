package usertext

import (
	"strings"
	"testing"
)

func TestURL_ReadsWhatPeoplePaste(t *testing.T) {
	for text, want := range map[string]string{
		" https://example.org/hook \r\n":          "https://example.org/hook",
		"\ufeffhttps://example.org/a\u200b\u00a0": "https://example.org/a",
		"<HTTPS://Example.ORG:8443/Path>":         "https://example.org:8443/Path",
		`"http://example.org/a b.img?x=c d"`:      "http://example.org/a%20b.img?x=c%20d",
		"https://example.org/a%2Fb?sig=A%2B+b":    "https://example.org/a%2Fb?sig=A%2B+b",
		"https://me:p@ss@[2001:DB8::1]/":          "https://me:p%40ss@[2001:db8::1]/",
	} {
		if u, err := URL(text); err != nil || u.String() != want {
			t.Errorf("%q: got %v, %v; want %s", text, u, err, want)
		}
	}
}

func TestURL_SaysWhatIsWrongWithoutRepeatingIt(t *testing.T) {
	for text, want := range map[string]string{
		"example.org/secret":               "does not begin with",
		"ftp://example.org/secret":         "does not begin with",
		"https:///secret":                  "no host",
		"https://example.org:70000/secret": "port",
		"https://exam ple.org/secret":      "host or port",
		"https://me:secret#1@example.org":  "%23",
		"https://example.org/secret%":      "%25",
		"https://example.org/sec\nret":     "line break",
	} {
		if _, err := URL(text); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%q: got %v, want %q", text, err, want)
		}
	}
}

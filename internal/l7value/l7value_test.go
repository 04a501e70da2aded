package l7value

import (
	"strings"
	"testing"
)

func TestText_DropsEnclosingQuotationMarks(t *testing.T) {
	for _, c := range [][4]string{
		{"HEADER", "CONTAINS", `"Bad Bot"`, "Bad Bot"}, {"HEADER", "CONTAINS", "Bad Bot", "Bad Bot"}, {"PATH", "EQUAL_TO", `'/a'`, "/a"},
		{"HOST_NAME", "ENDS_WITH", `".example"`, ".example"}, {"FILE_TYPE", "EQUAL_TO", `"sql"`, "sql"}, {"COOKIE", "REGEX", `"a b"`, "a b"},
		{"HEADER", "EQUAL_TO", `"it's Bob's"`, "it's Bob's"}, {"HEADER", "EQUAL_TO", `it's`, `it's`}, {"HEADER", "CONTAINS", `"`, `"`},
	} {
		if got, err := Text(c[0], c[1], c[2]), Check(c[0], c[1], c[2]); got != c[3] || err != nil {
			t.Errorf("%q gives %q, %v", c, got, err)
		}
	}
}

func TestCheck_RefusesWhatWouldNeverMatch(t *testing.T) {
	for _, c := range [][3]string{
		{"HEADER", "EQUAL_TO", `W/"a"`}, {"HEADER", "EQUAL_TO", `""`}, {"HEADER", "EQUAL_TO", `a'b'`}, {"COOKIE", "EQUAL_TO", `"a"`},
		{"COOKIE", "EQUAL_TO", "a;b"}, {"HOST_NAME", "EQUAL_TO", "https://a.example"}, {"PATH", "STARTS_WITH", "api"},
		{"PATH", "CONTAINS", "?debug"}, {"PATH", "EQUAL_TO", `"/a b"`},
	} {
		if Check(c[0], c[1], c[2]) == nil {
			t.Errorf("%q is accepted", c)
		}
	}
}

// RE2 accepts all of these. HAProxy with PCRE2 10.42 accepts only the first list, and a{,3} as text.
var (
	usableRegexes = strings.Fields(`^/[\w.-]+/x [\w\-.] [\w-] [-\w] [a-z-9] []a] [^]a] [[:alpha:]] [.] [a:] (?i)\.(jpe?g|png)$ \x{ff} \pL+
		(?P<id>\d+) a*? (^)* \Q[:a:]^*\E \^* \[:a:\] [^/]{1,255} \x22`)
	refusedRegexes = strings.Fields(`^/[\w-.]+/x [\d-a] [a\s-z] [[:alpha:]-z] [\pL-z] [:alpha:] [.a.] [=a=] [[.a.]] ^* a$+ \b? \A{2} a(?i)*
		\x{100} [\x{20ac}] \400 \p{Letter} (?P<1a>a) (?P<a>a)(?P<a>b) (?:[a-c][d-f]){1000} a{,3} a*{01} [\v-z] [0-[:alpha:] [0-[:alpha:]]`)
)

func TestCheck_AcceptsOnlyExpressionsThatHAProxyCompiles(t *testing.T) {
	for _, regex := range usableRegexes {
		if err := Check("PATH", "REGEX", regex); err != nil {
			t.Errorf("%s: %v", regex, err)
		}
	}
	for _, regex := range refusedRegexes {
		if err := Check("PATH", "REGEX", regex); err == nil || !strings.HasPrefix(err.Error(), "HAProxy") {
			t.Errorf("%s: %v", regex, err)
		}
	}
}

// Quotation marks around an accepted expression change nothing.
func FuzzCheck(f *testing.F) {
	for _, regex := range append(usableRegexes, refusedRegexes...) {
		f.Add(regex)
	}
	f.Fuzz(func(t *testing.T, regex string) {
		if regex != "" && Check("PATH", "REGEX", regex) == nil && !strings.Contains(regex, "'") && Text("PATH", "REGEX", regex) == regex {
			if err := Check("PATH", "REGEX", `"`+regex+`"`); err != nil {
				t.Errorf("%q: %v", regex, err)
			}
		}
	})
}

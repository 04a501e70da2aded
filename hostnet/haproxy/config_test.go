package haproxy

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/hostnet/spec"
)

func withText(text string) string {
	return render(&spec.Balancer{
		Address: netip.MustParsePrefix("10.0.0.2/24"),
		Listeners: []spec.Listener{{ID: text, Port: 80, Pool: text, Proxy: &spec.Proxy{
			HTTP: true, TLS: &spec.TLS{Ciphers: []string{"x" + text}, Versions: []string{"TLSv1.2", text}, ALPN: []string{text}},
			Policies: []spec.Policy{{URL: text, Code: 302, Conditions: []spec.Condition{{Type: "HEADER", Compare: "REGEX", Key: text, Value: text}}}},
		}}},
		Pools: []spec.Pool{{ID: text, AppCookie: text, Members: []spec.Member{{ID: text, Address: netip.MustParseAddrPort("10.0.0.3:80")}}}},
	}, nil).text.String()
}

// Whatever text a user gives, the configuration has the same lines and words, and no quotation
// mark, comment or variable.
func FuzzRender(f *testing.F) {
	for _, text := range []string{"a\nglobal\n\tuser root", `a" 'b`, "a\r\n", "a #b", "${HOME}", `a\`, "a\x00b", "é ß"} {
		f.Add(text)
	}
	plain := withText("a")
	f.Fuzz(func(t *testing.T, text string) {
		got := withText("a" + text)
		if strings.Count(got, "\n") != strings.Count(plain, "\n") || len(strings.Fields(got)) != len(strings.Fields(plain)) ||
			strings.ContainsAny(got, "\"'#$") || strings.Count(got, `\`) != strings.Count(got, `\x`) {
			t.Errorf("the configuration is:\n%s", got)
		}
	})
}

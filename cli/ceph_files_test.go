package cli

import (
	"strings"
	"testing"
	"unicode/utf16"
)

func TestReadCephMonitors_TakesCephsSpellings(t *testing.T) {
	for conf, want := range map[string]string{
		"[global]\n\tmon_host = [v2:10.0.0.1:3300/0,v1:10.0.0.1:6789/0] [v2:10.0.0.2:3300/0,v1:10.0.0.2:6789/0]\n": "10.0.0.1:3300 10.0.0.2:3300",
		"[global]\nmon host = [v2:10.0.0.1:3300,v1:10.0.0.1:6789],[v2:10.0.0.2:3300,v1:10.0.0.2:6789]":             "10.0.0.1:3300 10.0.0.2:3300",
		"[global]\nmon host = [v2:[2001:db8::1]:3300/0,v1:[2001:db8::1]:6789/0] [2001:db8::2] [2001:db8::3]:6789":  "[2001:db8::1]:3300 2001:db8::2 [2001:db8::3]:6789",
		"\ufeff# made by hand\r\n[global]\r\n;mon host = old\r\nmon host = a, b:6789, \\\r\n  c # three\r\n\r\n":   "a b:6789 c",
		"[global]\nmon-host = \"a;b\"\n[osd]\nmon host = c":                                                        "a b",
		"[global]\nmon host = a\n[client]\nmon host = v2:b:3300":                                                   "b:3300",
		"[mon.b]\nmon addr = 10.0.0.2:6789\n[mon.a]\nmon_addr = 10.0.0.1:6789":                                     "10.0.0.1:6789 10.0.0.2:6789",
		"[global]\nfsid = x": "",
	} {
		got, err := readCephMonitors(strings.NewReader(conf), "-")
		if strings.Join(got, " ") != want || (err == nil) != (want != "") {
			t.Errorf("%q: got %q, %v, want %q", conf, got, err, want)
		}
	}
}

func TestReadCephKey_TakesAKeyringOrAKey(t *testing.T) {
	const key = "AQAAAAAAAAAAABAAMDEyMzQ1Njc4OWFiY2RlZg=="
	const keyring = "[client.kilonova]\r\n\tkey = " + key + "\r\n\tcaps mon = \"profile rbd\"\r\n"
	wide := []byte{0xff, 0xfe}
	for _, u := range utf16.Encode([]rune(keyring)) {
		wide = append(wide, byte(u), byte(u>>8))
	}
	for _, test := range []struct{ text, user, want string }{
		{"\ufeff" + key + "\r\n\r\n", "u", "u " + key},
		{keyring, "", "kilonova " + key},
		{string(wide), "", "kilonova " + key},
		{"[client.admin]\nkey = other\n" + keyring, "kilonova", "kilonova " + key},
		{"[client.admin]\nkey = other\n" + keyring, "", "several users"},
		{keyring, "u", "no key for client.u"},
		{"", "u", "neither a keyring"},
		{"the key is " + key, "u", "neither a keyring"},
		{strings.Repeat("a", 2<<20), "u", "larger than"},
	} {
		user, got, err := readCephKey(strings.NewReader(test.text), "-", test.user)
		if err == nil && user+" "+got != test.want || err != nil && (!strings.Contains(err.Error(), test.want) || strings.Contains(err.Error(), key)) {
			t.Errorf("%.80q: got %s %s, %v, want %s", test.text, user, got, err, test.want)
		}
	}
}

func FuzzParseCephINI(f *testing.F) {
	f.Add("[global]\nmon host = '[v2:a:1/0,v1:a:2/0]' # b\n")
	f.Fuzz(func(t *testing.T, text string) {
		for _, m := range splitCephMonitors(parseCephINI(text)["global"]["mon host"]) {
			if strings.ContainsAny(m, ",; \n") {
				t.Errorf("one monitor is %q", m)
			}
		}
	})
}

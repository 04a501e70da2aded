package dhcpoption

import (
	"strings"
	"testing"
)

var validOptions = []struct {
	name, value string
	ipv6        bool
	code        uint16
	data        string
}{
	{"bootfile-name", "pxelinux.0", false, 67, "pxelinux.0"},
	{"tftp-server", "123.123.123.123", false, 66, "123.123.123.123"},
	{"66", "2015::dead", false, 66, "2015::dead"},
	{"server-ip-address", "10.0.0.1", false, NextServer, "\x0a\x00\x00\x01"},
	{"server-ip-address", "2015::badd", false, NextServer, "\x20\x15" + strings.Repeat("\x00", 12) + "\xba\xdd"},
	{"option:MTU", "200", false, 26, "\x00\xc8"},
	{"time-offset", "-1", false, 2, "\xff\xff\xff\xff"},
	{"router", " ", false, 3, ""},
	{"dns-server", "1.2.3.4, 5.6.7.8", false, 6, "\x01\x02\x03\x04\x05\x06\x07\x08"},
	{"domain-search", "a.bc,d.", false, 119, "\x01a\x02bc\x00\x01d\x00"},
	{"classless-static-route", "10.1.0.0/17,1.2.3.4,0.0.0.0/0,1.2.3.5", false, 121, "\x11\x0a\x01\x00\x01\x02\x03\x04\x00\x01\x02\x03\x05"},
	{"224", "01:ff", false, 224, "\x01\xff"},
	{"224", "256", false, 224, "\x01\x00"},
	{"224", "1i", false, 224, "\x00\x00\x00\x01"},
	{"224", "1.2.3.4", false, 224, "\x01\x02\x03\x04"},
	{"224", `"1.2.3.4"`, false, 224, "1.2.3.4"},
	{"43", "1:4:a:0:0:1", false, 43, "\x01\x04\x0a\x00\x00\x01"},
	{"vendor-class", "1:2", false, 60, "\x01\x02"},
	{"77", "iPXE", false, 77, "iPXE"},
	{"224", "10.0.0.0/8,1.2.3.4", false, 224, "\x08\x0a\x01\x02\x03\x04"},
	{"224", `"2024-01-01"`, false, 224, "2024-01-01"},
	{"224", `a"b #\"c"d`, false, 224, `ab #"cd`},
	{"252", `"\n"`, false, 252, "\n"},
	{"67", `boot\x64\wdsnbp.com`, false, 67, `boot\x64\wdsnbp.com`},
	{"67", "2024-01-01", false, 67, "2024-01-01"},
	{"tag:!ipxe,bootfile-name", "first.kpxe", false, 67, "first.kpxe"},
	{"tag:ipxe6,59", "http://[fd00::1]/a", true, 59, "http://[fd00::1]/a"},
	{"bootfile-param", `"a,b",c`, true, 60, "\x00\x03a,b\x00\x01c"},
	{"dns-server", "[::1]", true, 23, strings.Repeat("\x00", 15) + "\x01"},
	{"ntp-server", "a.b", true, 56, "\x00\x03\x00\x05\x01a\x01b\x00"},
	{"bootfile-param", "a,bc", true, 60, "\x00\x01a\x00\x02bc"},
	{"300", "text", true, 300, "text"},
}

func TestEncode_FollowsTheFormatOfEachOption(t *testing.T) {
	for _, c := range validOptions {
		code, data, err := Check(c.name, c.value, c.ipv6)
		if err != nil || code != c.code || string(data) != c.data {
			t.Errorf("%s=%s gives %d, %q, %v; want %d, %q", c.name, c.value, code, data, err, c.code, c.data)
		}
	}
}

func TestEncode_RefusesWhatCannotBeServed(t *testing.T) {
	for _, c := range [][2]string{
		{"", "a"}, {"unknown", "a"}, {"0", "a"}, {"256", "a"}, {"53", "1"}, {"tag:uefi,67", "a"},
		{"tag:ipxe,tag:ipxe6,67", "a"}, {"tag:,67", "a"}, {"vendor:PXEClient,1", "a"}, {"encap:175,190", "a"},
		{"mtu", "65536"}, {"mtu", "-1"}, {"router", "::1"}, {"router", "1.2.3.4,"}, {"domain-search", "a..b"},
		{"121", "10.0.0.0/8"}, {"121", "::/0,1.2.3.4"}, {"67", "a\nb"}, {"67", strings.Repeat("a", 256)},
		{"server-ip-address", "name"}, {"224", "256b"},
	} {
		if _, data, err := Encode(c[0], c[1], false); err == nil {
			t.Errorf("%s=%q is accepted as %q", c[0], c[1], data)
		}
	}
}

// A stored option with such a value is still served.
func TestCheck_RefusesWhatDnsmasqReadsInAnotherWay(t *testing.T) {
	for _, c := range [][2]string{
		{"224", "2024-01-01"}, {"224", "2001:db8::1"}, {"43", "01:02:"}, {"224", "0104:0a00"}, {"67", `a"b`}, {"67", "a #b"},
		{"dns-server", "0.0.0.0"}, {"ntp-server", "1.2.3.4, 0.0.0.0"}, {"224", "0.0.0.0"},
	} {
		_, _, stored := Encode(c[0], c[1], false)
		if _, data, err := Check(c[0], c[1], false); err == nil || stored != nil {
			t.Errorf("%s=%q gives %q, %v; a stored one gives %v", c[0], c[1], data, err, stored)
		}
	}
}

func FuzzEncode(f *testing.F) {
	for _, c := range validOptions {
		f.Add(c.name, c.value, c.ipv6)
	}
	f.Fuzz(func(t *testing.T, name, value string, ipv6 bool) {
		code, data, err := Check(name, value, ipv6)
		if err == nil && (code == 0 || len(data) > maxLength || !ipv6 && code > 255) {
			t.Errorf("%q=%q gives code %d and %d bytes", name, value, code, len(data))
		}
	})
}

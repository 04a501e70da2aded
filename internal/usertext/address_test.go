package usertext

import (
	"fmt"
	"testing"
)

var addressReaders = map[string]func(string) (any, error){
	"Addr":     func(s string) (any, error) { return Addr(s) },
	"CIDR":     func(s string) (any, error) { return CIDR(s) },
	"Prefix":   func(s string) (any, error) { return Prefix(s) },
	"MAC":      func(s string) (any, error) { return MAC(s) },
	"AddrPort": func(s string) (any, error) { return AddrPort(s, 53) },
	"AddrRange": func(s string) (any, error) {
		first, last, err := AddrRange(s)
		return fmt.Sprintf("%s-%s", first, last), err
	},
	"PortRange": func(s string) (any, error) {
		first, last, err := PortRange(s)
		return fmt.Sprintf("%d-%d", first, last), err
	},
}

// addressCases are a reader, a text and its value. An empty value means that the text is refused.
var addressCases = [][3]string{
	{"Addr", " 192.0.2.7\n", "192.0.2.7"}, {"Addr", "[2001:DB8:0:0::1]", "2001:db8::1"},
	{"Addr", "192.0.2.010", ""}, {"Addr", "fe80::1%eth0", ""}, {"Addr", "192.0.2.7/32", ""}, {"Addr", "[::1", ""}, {"Addr", "", ""},
	{"CIDR", "192.0.2.0/255.255.255.0", "192.0.2.0/24"}, {"CIDR", "192.0.2.0/0.0.0.255", "192.0.2.0/24"},
	{"CIDR", "0.0.0.0/0.0.0.0", "0.0.0.0/0"}, {"CIDR", "192.0.2.7/255.255.255.255", "192.0.2.7/32"},
	{"CIDR", " 192.0.2.7 / 24 ", "192.0.2.7/24"}, {"CIDR", "2001:DB8::/ffff:ffff::", "2001:db8::/32"},
	{"CIDR", "192.0.2.0", ""}, {"CIDR", "192.0.2.0/", ""}, {"CIDR", "192.0.2.0/33", ""}, {"CIDR", "192.0.2.0/-1", ""},
	{"CIDR", "192.0.2.0/255.0.255.0", ""}, {"CIDR", "2001:db8::/255.255.0.0", ""}, {"CIDR", "192.0.2.0/24/24", ""},
	{"Prefix", "192.0.2.7", "192.0.2.7/32"}, {"Prefix", "2001:db8::1", "2001:db8::1/128"}, {"Prefix", "10.0.0.0/255.0.0.0", "10.0.0.0/8"},
	{"Prefix", "fe80::%eth0/64", ""}, {"Prefix", "192.0.2.7 0.0.0.0", ""}, {"Prefix", "10/8", ""},
	{"AddrRange", "10.0.0.2 - 10.0.0.9", "10.0.0.2-10.0.0.9"}, {"AddrRange", "start=fd00::2,end=FD00::9", "fd00::2-fd00::9"},
	{"AddrRange", "10.0.0.9-10.0.0.2", ""}, {"AddrRange", "10.0.0.2-fd00::9", ""}, {"AddrRange", "10.0.0.2", ""},
	{"AddrPort", "10.0.0.1", "10.0.0.1:53"}, {"AddrPort", "[fd00::1]", "[fd00::1]:53"}, {"AddrPort", " [fd00::1]:54", "[fd00::1]:54"},
	{"AddrPort", "fe80::1%eth0", "[fe80::1%eth0]:53"}, {"AddrPort", "10.0.0.1:0", ""},
	{"PortRange", "80", "80-80"}, {"PortRange", "8000:8100", "8000-8100"}, {"PortRange", "8000 – 8100", "8000-8100"},
	{"PortRange", "90-80", ""}, {"PortRange", "80-", ""}, {"PortRange", "-1", ""}, {"PortRange", "65536", ""}, {"PortRange", "80,443", ""},
	{"MAC", "FA-16-3E-00-00-01", "fa:16:3e:00:00:01"}, {"MAC", "fa16.3e00.0001", "fa:16:3e:00:00:01"},
	{"MAC", "FA163E000001 ", "fa:16:3e:00:00:01"}, {"MAC", "fa:16:3e:00:00:01:02:03", ""}, {"MAC", "", ""},
}

func TestAddresses_AreReadAsPeopleWriteThem(t *testing.T) {
	for _, c := range addressCases {
		got, err := addressReaders[c[0]](c[1])
		if (err != nil) != (c[2] == "") || err == nil && fmt.Sprint(got) != c[2] {
			t.Errorf("%s(%q) = %v, %v; want %q", c[0], c[1], got, err, c[2])
		}
	}
}

// Whatever a reader accepts, it reads the same value from that value's canonical form.
func FuzzAddresses(f *testing.F) {
	for _, c := range addressCases {
		f.Add(c[1])
	}
	f.Fuzz(func(t *testing.T, text string) {
		for name, read := range addressReaders {
			value, err := read(text)
			if err != nil {
				continue
			}
			if again, err := read(fmt.Sprint(value)); err != nil || fmt.Sprint(again) != fmt.Sprint(value) {
				t.Errorf("%s(%q) = %v, which reads as %v, %v", name, text, value, again, err)
			}
		}
	})
}

package fetch

import (
	"errors"
	"net"
	"net/netip"
	"testing"
)

// CheckURL only reads the text, so this test opens no connection.
func TestCheckURL_AllowsTheUsualMailServers(t *testing.T) {
	c := New(nil, func(ip netip.Addr) bool { return ip.String() == "10.0.0.1" }).WithServicePorts(8774)
	for host, allowed := range map[string]bool{
		"mail.example.org:587": true, "127.0.0.1:1025": true, "10.0.0.1:25": true, "10.0.0.2:8774": true, "[fd00::1]:25": true,
		"10.0.0.1:8774": false, "[::1]:8774": false, "169.254.1.1:25": false, "[::ffff:169.254.1.1]:25": false, "[fe80::1]:25": false,
		"0.0.0.0:25": false, netip.AddrPortFrom(metadataServices[0].Addr(), 25).String(): false,
	} {
		if err := c.CheckURL("smtp://" + host); (err == nil) != allowed {
			t.Errorf("%s gives %v", host, err)
		}
	}
}

// The test's own listener stands for a service of a node.
func TestDialMail_ChecksTheAddressThatItDials(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	c := New(nil, func(netip.Addr) bool { return false })
	conn, err := c.DialMail(t.Context(), l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	conn.Close()
	_, err = c.WithServicePorts(uint16(l.Addr().(*net.TCPAddr).Port)).DialMail(t.Context(), l.Addr().String())
	if _, refused := errors.AsType[refusal](err); !refused {
		t.Errorf("a service's port gives %v", err)
	}
}

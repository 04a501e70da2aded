package rbd

import (
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/kilonova/kilonova/internal/cephtest"
)

// someOSDMap is shortened from the output of Ceph 16.2.15.
const someOSDMap = `
{"epoch":16,"fsid":"67367461-e71e-4bd1-9086-50eebafe6d95","osds":[{"osd":3,
"public_addrs":{"addrvec":[{"type":"v2","addr":"10.9.0.1:6800","nonce":919}]},
"cluster_addrs":{"addrvec":[{"type":"v2","addr":"10.8.0.1:6801","nonce":919}]}}],"blocklist":{},
"range_blocklist":{"cidr:10.9.1.0:0/24":"2036-12-23T19:05:04.567615+0000",
"cidr:[2001:db8::1]:0/128":"2036-12-23T19:05:04.836455+0000"}}`

func TestDecodeOSDMap_ReadsOSDsAndRanges(t *testing.T) {
	m, err := decodeOSDMap([]byte(someOSDMap))
	if err != nil {
		t.Fatal(err)
	}
	a := netip.MustParseAddr
	if m.OSDs[a("10.9.0.1")] != "osd.3" || m.OSDs[a("10.8.0.1")] != "osd.3" || m.Expiry(a("2001:db8::1")).Year() != 2036 ||
		!m.Blocks(a("10.9.1.7")) || !m.Expiry(a("10.9.1.7")).IsZero() || m.Blocks(a("10.9.0.1")) {
		t.Errorf("got %+v", m)
	}
}

func FuzzDecodeOSDMap(f *testing.F) {
	f.Add([]byte(someOSDMap))
	f.Fuzz(func(t *testing.T, b []byte) {
		if m, err := decodeOSDMap(b); err == nil {
			m.Blocks(netip.IPv6Loopback())
		}
	})
}

// With a real Ceph, each missing capability is named, and a blocked host can unblock itself.
func TestCeph_VerifyAndBlocklist(t *testing.T) {
	ceph, ctx := cephtest.Local(t, 1), t.Context()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	must(ceph.CreateRBDPool(ctx, "vols"))
	client := func(user, mon, osd string, change func(*Config)) *Client {
		key, err := ceph.AddUser(ctx, user, mon, osd)
		must(err)
		cfg := Config{Monitors: []string{ceph.Monitor()}, Pool: "vols", User: user, Key: key}
		if change != nil {
			change(&cfg)
		}
		c, err := Open(t.TempDir(), cfg)
		must(err)
		return c
	}
	const mon, osd = cephtest.MonitorCaps, "profile rbd pool=vols"
	for words, c := range map[string]*Client{
		"the key is wrong":               client("good", mon, osd, func(c *Config) { c.Key = testKey }),
		"the pool does not exist":        client("good", mon, osd, func(c *Config) { c.Pool = "other" }),
		"does not answer":                client("good", mon, osd, func(c *Config) { c.Monitors[0], c.Timeout = c.Monitors[0]+"1", time.Second }),
		"capability osd 'profile rbd":    client("reader", mon, "profile rbd-read-only pool=vols", nil),
		"may not add an address range":   client("noadd", "allow r", osd, nil),
		"may not remove an entry from t": client("nolift", "profile rbd", osd, nil),
	} {
		if _, err := c.Verify(ctx); err == nil || !strings.Contains(err.Error(), words) {
			t.Errorf("got %v, want %q", err, words)
		}
	}
	c := client("good", mon, osd, nil)
	if fsid, err := c.Verify(ctx); fsid != ceph.FSID || err != nil {
		t.Fatalf("got %q, %v", fsid, err)
	}
	own, err := c.Address(ctx)
	must(err)
	must(c.Block(ctx, own, time.Hour))
	if _, err := c.Address(ctx); err == nil || !strings.Contains(err.Error(), ErrBlocklisted.Error()) {
		t.Errorf("a blocked host gets %v", err)
	}
	must(c.Unblock(ctx, own))
	if left, err := ceph.Run(ctx, "rados", "-p", "vols", "ls"); err != nil || strings.Contains(left, "kilonova") {
		t.Errorf("the pool holds %q, %v", left, err)
	}
}

package rbd

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"strconv"
	"strings"
	"time"
)

// OSDMap is the part of Ceph's OSD map that fencing needs.
type OSDMap struct {
	FSID      string
	OSDs      map[netip.Addr]string      // for each address, the name of an OSD that has it
	Blocklist map[netip.Prefix]time.Time // the address ranges on the blocklist, and when they expire
}

// addrvec is how Ceph prints the addresses of a daemon.
type addrvec struct {
	Addrvec []struct{ Addr string }
}

// addTo gives the daemon's name to each of its addresses.
func (v addrvec) addTo(names map[netip.Addr]string, name string) {
	for _, a := range v.Addrvec {
		if at, err := netip.ParseAddrPort(a.Addr); err == nil {
			names[at.Addr().Unmap()] = name
		}
	}
}

// OSDMap reads the current map from the monitors. It reads the blocklist there, too, because
// "osd blocklist ls" prints two JSON values.
func (c *Client) OSDMap(ctx context.Context) (*OSDMap, error) {
	out, err := c.Ceph(ctx, "osd", "dump", "--format", "json")
	if err != nil {
		return nil, err
	}
	return decodeOSDMap(out)
}

func decodeOSDMap(b []byte) (*OSDMap, error) {
	var dump struct {
		FSID string
		OSDs []struct {
			OSD     int
			Public  addrvec `json:"public_addrs"`
			Cluster addrvec `json:"cluster_addrs"`
		}
		Ranges map[string]string `json:"range_blocklist"`
	}
	if err := json.Unmarshal(b, &dump); err != nil {
		return nil, fmt.Errorf("read Ceph's OSD map: %w", err)
	}
	m := &OSDMap{FSID: dump.FSID, OSDs: map[netip.Addr]string{}, Blocklist: map[netip.Prefix]time.Time{}}
	for _, o := range dump.OSDs {
		o.Public.addTo(m.OSDs, "osd."+strconv.Itoa(o.OSD))
		o.Cluster.addTo(m.OSDs, "osd."+strconv.Itoa(o.OSD))
	}
	for entry, until := range dump.Ranges {
		address, bits, addressErr := splitEntity(strings.TrimPrefix(entry, "cidr:"))
		expires, timeErr := time.Parse("2006-01-02T15:04:05.999999Z0700", until)
		if err := errors.Join(addressErr, timeErr); err != nil {
			return nil, fmt.Errorf("read Ceph's blocklist: %w", err)
		}
		m.Blocklist[netip.PrefixFrom(address, bits)] = expires
	}
	return m, nil
}

// splitEntity reads "ADDRESS:PORT/NUMBER". The number is a client's nonce or a range's length.
func splitEntity(text string) (netip.Addr, int, error) {
	host, after, _ := strings.Cut(text, "/")
	at, addressErr := netip.ParseAddrPort(host)
	number, numberErr := strconv.Atoi(after)
	return at.Addr(), number, errors.Join(addressErr, numberErr)
}

// Expiry returns when the entry that Block makes for an address expires, or the zero time if there
// is no such entry.
func (m *OSDMap) Expiry(a netip.Addr) time.Time { return m.Blocklist[netip.PrefixFrom(a, a.BitLen())] }

// Blocks reports whether any range on the blocklist contains the address.
func (m *OSDMap) Blocks(a netip.Addr) bool {
	for p := range m.Blocklist {
		if p.Contains(a) {
			return true
		}
	}
	return false
}

// Monitors returns the name of a monitor for each address that one has.
func (c *Client) Monitors(ctx context.Context) (map[netip.Addr]string, error) {
	out, err := c.Ceph(ctx, "mon", "dump", "--format", "json")
	if err != nil {
		return nil, err
	}
	var dump struct {
		Mons []struct {
			Name   string
			Public addrvec `json:"public_addrs"`
		}
	}
	if err := json.Unmarshal(out, &dump); err != nil {
		return nil, fmt.Errorf("read Ceph's monitor map: %w", err)
	}
	names := map[netip.Addr]string{}
	for _, m := range dump.Mons {
		m.Public.addTo(names, "mon."+m.Name)
	}
	return names, nil
}

// Block puts an address on the blocklist, so that the OSDs refuse every client there. Ceph reports
// success without prolonging an entry that exists, so the caller reads the OSDMap afterwards.
// The entry is a range, which also stops new processes and those that no list of watchers shows.
func (c *Client) Block(ctx context.Context, a netip.Addr, d time.Duration) error {
	seconds := strconv.FormatInt(int64(d/time.Second), 10)
	_, err := c.Ceph(ctx, "osd", "blocklist", "range", "add", netip.PrefixFrom(a, a.BitLen()).String(), seconds)
	return err
}

// Unblock removes the entry that Block made. A missing entry is not an error. The monitors do not
// apply the blocklist, so a host can remove its own entry.
func (c *Client) Unblock(ctx context.Context, a netip.Addr) error {
	_, err := c.Ceph(ctx, "osd", "blocklist", "range", "rm", netip.PrefixFrom(a, a.BitLen()).String())
	return err
}

// Address returns the address of this host that the OSDs compare with the blocklist. It locks an
// empty object of its own in the pool, asks who holds the lock, and deletes the object.
func (c *Client) Address(ctx context.Context) (netip.Addr, error) {
	object := "kilonova_address." + rand.Text()
	if _, err := c.rados(ctx, "lock", "get", object, "address"); err != nil {
		return netip.Addr{}, err
	}
	out, infoErr := c.rados(ctx, "lock", "info", object, "address")
	_, removeErr := c.rados(ctx, "rm", object)
	if err := errors.Join(infoErr, removeErr); err != nil {
		return netip.Addr{}, err
	}
	var info struct{ Lockers []struct{ Addr string } }
	if err := json.Unmarshal(out, &info); err != nil || len(info.Lockers) != 1 {
		return netip.Addr{}, fmt.Errorf("read this host's address: rados printed %.200q", out)
	}
	a, _, err := splitEntity(info.Lockers[0].Addr)
	if err != nil {
		return netip.Addr{}, fmt.Errorf("read this host's address: %w", err)
	}
	return a.Unmap().WithZone(""), nil
}

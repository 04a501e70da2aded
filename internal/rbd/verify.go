package rbd

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"strings"
	"time"
)

// Verify tries everything that Kilonova needs of a pool and its user: reading Ceph's maps, writing
// to the pool, and adding and removing an entry of the blocklist. It returns the ID of the Ceph
// cluster. An error for a missing capability names it, and the command that grants it.
func (c *Client) Verify(ctx context.Context) (fsid string, err error) {
	m, err := c.OSDMap(ctx)
	if errors.Is(err, ErrDenied) && strings.Contains(err.Error(), "error connecting") {
		return "", fmt.Errorf("the monitors refuse client.%s: the user does not exist, the key is wrong, or it has no "+
			"capabilities for mon", c.cfg.User)
	}
	if err == nil {
		_, err = c.Monitors(ctx)
	}
	if err != nil {
		return "", c.lacks(err, "read Ceph's maps", "mon 'profile rbd'")
	}
	if _, err = c.Address(ctx); err == nil {
		err = c.Check(ctx)
	}
	if err != nil {
		return "", c.lacks(err, "write to the pool "+c.cfg.Pool, "osd 'profile rbd pool="+c.cfg.Pool+"'")
	}
	return m.FSID, c.verifyBlocklist(ctx)
}

func (c *Client) verifyBlocklist(ctx context.Context) error {
	const capability = `mon 'allow command "osd blocklist"'`
	unused := netip.AddrFrom4([4]byte{0, 255, rand.N[byte](255), rand.N[byte](255)}) // no host is in 0.0.0.0/8
	if err := c.Block(ctx, unused, time.Minute); err != nil {
		return c.lacks(err, "add an address range to the blocklist", capability)
	}
	m, err := c.OSDMap(ctx)
	if err != nil {
		return err
	}
	if m.Expiry(unused).IsZero() {
		return errors.New("the blocklist does not keep address ranges: upgrade Ceph")
	}
	if err := c.Unblock(ctx, unused); err != nil {
		return c.lacks(err, "remove an entry from the blocklist", capability)
	}
	return nil
}

// lacks explains why an action failed.
func (c *Client) lacks(err error, action, capability string) error {
	if !errors.Is(err, ErrDenied) {
		return fmt.Errorf("%s: %w", action, err)
	}
	return fmt.Errorf("client.%[1]s may not %[2]s, because it lacks the capability %[3]s. This command gives it what it "+
		`needs for this pool, in place of what it has: ceph auth caps client.%[1]s mon 'profile rbd, allow command "osd blocklist"' `+
		"osd 'profile rbd pool=%[4]s'", c.cfg.User, action, capability, c.cfg.Pool)
}

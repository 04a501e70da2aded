package rbd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"strings"
	"time"
)

// Verify tries everything that Kilonova needs of a pool and its user: reading Ceph's maps, writing
// to the pool, using a trial image, and adding and removing an entry of the blocklist. It returns the
// ID of the Ceph cluster. An error for a missing capability names it, and the command that grants it.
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
		return "", c.lacks(err, "write to the pool "+c.cfg.Pool, "osd '"+c.profile(c.cfg.Pool)+"'")
	}
	if err := c.verifyImage(ctx); err != nil {
		return "", c.explainTrial(err)
	}
	return m.FSID, c.verifyBlocklist(ctx)
}

// verifyImage creates an image, writes to it, takes a snapshot and removes it. The name is that of
// a temporary image, so a node removes one that stays behind.
func (c *Client) verifyImage(ctx context.Context) error {
	image := fmt.Sprintf("kilonova-trial.tmp-%d-%08x", time.Now().UnixMilli(), rand.Uint32())
	if err := c.Create(ctx, image, 1<<20); err != nil {
		return err
	}
	err := c.do(ctx, "bench", image, "--io-type", "write", "--io-size", "4K", "--io-total", "4K", "--io-threads", "1")
	if err == nil {
		err = c.CreateSnapshot(ctx, image+"@trial")
	}
	return cmp.Or(err, c.Remove(ctx, image))
}

// explainTrial adds the likely cause to the failure of the trial image.
func (c *Client) explainTrial(err error) error {
	const action = "use a trial image"
	switch data := c.cfg.DataPool; {
	case errors.Is(err, ErrUnavailable), errors.Is(err, context.DeadlineExceeded):
		return fmt.Errorf("%s: %w", action, err)
	case data == "":
		return fmt.Errorf("%s: %w. An erasure-coded pool can only be the data pool of a replicated one. If Ceph's "+
			"configuration has rbd_default_data_pool, name that pool as the data pool", action, err)
	case errors.Is(err, ErrDenied): // A user in a namespace cannot initialize a pool either.
		err = c.lacks(err, "write to the data pool "+data, "osd '"+c.profile(data)+"'")
	}
	return fmt.Errorf("%s: %w. The data pool must also be prepared: run `ceph osd pool set %s allow_ec_overwrites true` "+
		"if it is erasure-coded, and then `rbd pool init %[3]s`", action, err, c.cfg.DataPool)
}

// profile returns the capability on the OSDs that the user needs for one pool.
func (c *Client) profile(pool string) string {
	if c.cfg.Namespace == "" {
		return "profile rbd pool=" + pool
	}
	return "profile rbd pool=" + pool + " namespace=" + c.cfg.Namespace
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
	profiles := c.profile(c.cfg.Pool)
	if c.cfg.DataPool != "" {
		profiles += ", " + c.profile(c.cfg.DataPool)
	}
	return fmt.Errorf("client.%[1]s may not %[2]s, because it lacks the capability %[3]s. This command gives it what it "+
		`needs for this pool, in place of what it has: ceph auth caps client.%[1]s mon 'profile rbd, allow command "osd blocklist"' `+
		"osd '%[4]s'", c.cfg.User, action, capability, profiles)
}

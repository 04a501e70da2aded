package verify

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"time"
)

// This file has the disruptive check, for which a person cuts a host's power.

const (
	cutLimit    = 10 * time.Minute
	returnLimit = 20 * time.Minute // A server's self-test is slow.
	noticeLimit = time.Minute      // A guest can fail over before its host is listed as down.
	readLimit   = 2 * time.Second  // for the console of a host that may be off
)

// admitFailover refuses the check before anything is created, unless only the test guest would suffer.
func (r *Run) admitFailover(ctx context.Context) error {
	switch {
	case r.Failover == "":
		return nil
	case !slices.ContainsFunc(r.hosts, func(h host) bool { return h.Name == r.Failover }):
		return fmt.Errorf("there is no host %q that can run the test guest", r.Failover)
	case r.Failover == r.Node:
		return fmt.Errorf("%s makes this verification, so ask another node to test its failover", r.Node)
	case r.nodesUp < 3 || len(r.hosts) < 2:
		return errors.New("a failover needs three nodes that are up, two of them hypervisors")
	}
	return r.checkCutIsHarmless(ctx, r.admin)
}

// checkCutIsHarmless returns an error if the power cut would cost the quorum, or hit another project's server.
func (r *Run) checkCutIsHarmless(ctx context.Context, c *client) error {
	type forecast struct {
		Node   string
		Quorum bool
	}
	var check struct{ Nodes []forecast }
	if err := c.get(ctx, own+"/check", &check); err != nil {
		return fmt.Errorf("check the quorum: %w", err)
	}
	if !slices.Contains(check.Nodes, forecast{r.Failover, true}) {
		return fmt.Errorf("the cluster would lose its quorum without %s", r.Failover)
	}
	servers, err := c.list(ctx, serverList, "all_tenants=1&host="+url.QueryEscape(r.Failover))
	if err != nil {
		return err
	}
	for _, s := range servers {
		if s.Status != "SHUTOFF" && !r.owns(serverList, s) {
			return fmt.Errorf("a power cut would hit the servers on %s: migrate or stop them first", r.Failover)
		}
	}
	return nil
}

// checkFailover has the power cut under a protected guest, and then restored.
func (r *Run) checkFailover(ctx context.Context) error {
	if r.Failover == "" {
		return nil
	}
	if err := r.deleteGuests(ctx); err != nil {
		return err
	}
	r.step("Starting a protected guest on %s", r.Failover)
	guests := r.boot(ctx, batch{check: "failover", hosts: []host{{Name: r.Failover}}, protected: true})
	if len(guests) == 0 {
		return nil
	}
	g, f := guests[0], Finding{Check: "failover", Subject: r.Failover, Result: OK}
	err := r.awaitProtection(ctx, g)
	if err == nil { // Minutes have passed since admitFailover.
		err = r.checkCutIsHarmless(ctx, r.scratch)
	}
	if err == nil {
		r.ask("Cut the power of %s now, by its plug or its BMC. Do not shut it down.", r.Failover)
		f.Detail, err = r.awaitFailover(ctx, g)
		defer r.checkReturn(ctx)
	}
	if err != nil {
		f.Result, f.Detail, f.Cure = failed, err.Error(), "See kilonova cluster check, and the events of the server."
	}
	r.add(f)
	return nil
}

func (r *Run) awaitProtection(ctx context.Context, g *guest) error {
	return await(ctx, bootLimit, func() error {
		var got struct{ HA, Reason string }
		if err := r.scratch.get(ctx, own+"/instances/"+g.id+"/protection", &got); err != nil || got.HA == "protected" {
			return err
		}
		return pending("the guest is not protected: " + got.Reason)
	})
}

// awaitFailover follows the guest's writes until it runs elsewhere, and looks for them there.
func (r *Run) awaitFailover(ctx context.Context, g *guest) (figures string, err error) {
	written, lastWrite := g.count, time.Now()
	err = await(ctx, cutLimit, func() error {
		if s, err := r.show(ctx, g); err == nil && s.Host != r.Failover {
			return nil
		}
		short, cancel := context.WithTimeout(ctx, readLimit)
		defer cancel()
		if r.read(short, g) == nil && g.found == 0 && g.count > written {
			written, lastWrite = g.count, time.Now()
		}
		return pending("the guest is still assigned to " + r.Failover)
	})
	if err != nil {
		return "", err
	}
	r.step("Starting the guest on another host")
	if err := r.awaitActive(ctx, g); err != nil {
		return "", err
	}
	took := time.Since(lastWrite)
	switch err := r.awaitCount(ctx, g, 1); {
	case err != nil:
		return "", err
	case g.found == 0:
		return "", fmt.Errorf("the guest runs on %s, but it did not start from its disk there", g.host)
	case g.found < written:
		return "", fmt.Errorf("the guest's disk has write %d, and it had made %d before the power cut", g.found, written)
	}
	return fmt.Sprintf("The guest ran on %s %.0f s after its last write, with every acknowledged write.", g.host, took.Seconds()), nil
}

// checkReturn waits until the host takes servers again, without anybody having to log in there.
func (r *Run) checkReturn(ctx context.Context) {
	up := func() error {
		var got struct{ Nodes []host }
		err := r.scratch.get(ctx, own+"/nodes", &got)
		if err == nil && slices.ContainsFunc(got.Nodes, func(h host) bool { return h.Name == r.Failover && h.State == "up" && h.Status == "enabled" }) {
			return nil
		}
		return pending("It is not ready for servers")
	}
	down := func() error {
		if up() == nil {
			return pending("it is up")
		}
		return nil
	}
	if await(ctx, noticeLimit, down) != nil { // Nobody has cut its power, or it has come back by itself.
		return
	}
	r.ask("Power %s on again.", r.Failover)
	began := time.Now()
	if err := await(ctx, returnLimit, up); err != nil {
		r.add(Finding{"boot", r.Failover, failed, err.Error() + ".", "Look at its console, and run kilonova node check there."})
		return
	}
	r.add(Finding{"boot", r.Failover, OK, fmt.Sprintf("It was ready for servers %.0f s after the request.", time.Since(began).Seconds()), ""})
}

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/lab"
)

// measureLinkCuts silently cuts each link of a replicated HA server's host, with the default leases.
func measureLinkCuts(ctx context.Context, b *bench) error {
	return b.withLabOptions(ctx, cloud.Options{Nodes: 3, DataLink: true, Flags: []string{"--disk-ratio", "100"}}, func(t *labCluster) error {
		r, err := t.newFilled(ctx, "replicated", 0)
		if err == nil {
			err = errors.Join(r.protect(ctx), r.enableHA(ctx))
		}
		if err != nil {
			return err
		}
		for i, link := range []lab.Link{lab.DataLink, lab.ManagementLink} {
			f := figure{Name: "replica, write stall when the " + []string{"data", "management"}[i] + " link is cut and returns", Unit: "s", Limit: 2}
			for range b.runs {
				stall, err := r.cutLink(ctx, link)
				if err != nil {
					return fmt.Errorf("%s: %w", f.Name, err)
				}
				f.Values = append(f.Values, stall.Seconds())
			}
			b.add(f)
		}
		return nil
	})
}

// cutLink returns the longest gap in the guest's counter, which it prints after each synced write.
// A guest that is frozen or fails over stops counting on its host.
func (r *replicated) cutLink(ctx context.Context, link lab.Link) (stall time.Duration, err error) {
	listening, stop := context.WithCancel(ctx)
	heard := make(chan error, 1)
	go func() {
		var err error
		stall, err = silence(listening, r.home, r.id)
		heard <- err
	}()
	without, err := r.observe(ctx, func(ctx context.Context) error {
		return errors.Join(sleep(ctx, 2*time.Second), r.cloud.Lab.CutLink(ctx, link, r.home.Host),
			sleep(ctx, 20*time.Second), r.cloud.Lab.Heal(ctx), sleep(ctx, 10*time.Second))
	})
	stop()
	if err = errors.Join(err, <-heard); err == nil && without > 0 {
		err = fmt.Errorf("the server had no current replica for %s", without)
	}
	return stall, err
}

// silence follows a console until ctx ends and gives the longest time in which nothing new came.
func silence(ctx context.Context, n *cloud.Node, id string) (longest time.Duration, err error) {
	path, err := n.Host.Path(filepath.Join(n.Host.DataDir(), "instances", id, "console.log"))
	if err != nil {
		return 0, err
	}
	size, last := int64(-1), time.Time{}
	for ctx.Err() == nil {
		info, err := os.Stat(path)
		if err != nil {
			return 0, err
		}
		if now := time.Now(); info.Size() != size {
			if !last.IsZero() {
				longest = max(longest, now.Sub(last))
			}
			if size >= 0 {
				last = now // the first change begins the first time that is known whole
			}
			size = info.Size()
		}
		_ = sleep(ctx, 2*time.Millisecond)
	}
	return max(longest, time.Since(last)), nil
}

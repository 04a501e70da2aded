package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
)

// measureServerFailover cuts the power of a replicated server's host, with the default leases.
func measureServerFailover(ctx context.Context, b *bench) error {
	return b.withLabOptions(ctx, cloud.Options{Nodes: 3, Flags: []string{"--disk-ratio", "100"}}, func(t *labCluster) error {
		r, err := t.newFilled(ctx, "replicated", 0)
		if err == nil {
			err = errors.Join(r.protect(ctx), r.enableHA(ctx))
		}
		if err != nil {
			return err
		}
		f := figure{Name: "a host loses power, until its server's QEMU runs elsewhere", Unit: "s", Limit: 10}
		for range b.runs {
			dead := r.home
			if err := sleep(ctx, 5*time.Second); err != nil {
				return err
			}
			began := time.Now()
			if err := errors.Join(dead.Host.PowerCut(), awaitQEMU(ctx, r.replica)); err != nil {
				return err
			}
			f.Values = append(f.Values, time.Since(began).Seconds())
			if err := errors.Join(r.awaitFailover(ctx), dead.PowerOn(ctx), dead.WaitReady(ctx), r.booted(ctx), r.awaitCurrent(ctx)); err != nil {
				return err
			}
		}
		b.add(f)
		return nil
	})
}

func awaitQEMU(ctx context.Context, n *cloud.Node) error {
	ctx, cancel := context.WithTimeout(ctx, replicaTimeout)
	defer cancel()
	for {
		if all, err := n.Host.QEMUs(); err != nil || len(all) > 0 {
			return err
		}
		if err := sleep(ctx, 5*replicaPoll); err != nil {
			return fmt.Errorf("wait for a QEMU on %s: %w", n.Name(), err)
		}
	}
}

func (r *replicated) enableHA(ctx context.Context) error {
	body := map[string]any{"metadata": map[string]string{"kilonova:ha": "true"}}
	return r.admin.post(ctx, "/compute/v2.1/servers/"+r.id+"/metadata", body, nil)
}

// awaitFailover waits until the replica's node has the server.
func (r *replicated) awaitFailover(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, replicaTimeout)
	defer cancel()
	for r.home = r.replica; ; {
		var got struct {
			Server struct {
				Host string `json:"OS-EXT-SRV-ATTR:host"`
			}
		}
		err := r.cloud.Do(ctx, r.home, cloud.Request{Path: "/compute/v2.1/servers/" + r.id}, &got, http.StatusOK)
		if err == nil && got.Server.Host == r.home.Name() {
			return nil
		}
		if waitErr := sleep(ctx, 10*replicaPoll); waitErr != nil {
			return fmt.Errorf("wait for the failover: %w", errors.Join(err, waitErr))
		}
	}
}

package main

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/localcluster"
	"github.com/kilonova/kilonova/e2e/internal/programs"
	"github.com/kilonova/kilonova/internal/backup/store"
	"github.com/kilonova/kilonova/internal/backup/store/locktest"
	"github.com/kilonova/kilonova/internal/loopback"
)

// measureSeaweedScan compares scans of two buckets in a real server, behind a proxy that delays each request.
func measureSeaweedScan(ctx context.Context, b *bench) error {
	server, stop, err := startSeaweedFS(ctx, b.dir)
	if err != nil {
		return err
	}
	defer stop()
	var requests atomic.Int64
	forward := httputil.NewSingleHostReverseProxy(server)
	forward.Transport = &http.Transport{MaxIdleConnsPerHost: 64}
	distant := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		requests.Add(1)
		time.Sleep(scanLatency)
		forward.ServeHTTP(w, r)
	}))
	defer distant.Close()
	var buckets [2]scannedBucket
	for i, deleted := range []int{0, b.scanDeleted} {
		name, s := fmt.Sprint("bucket-", i), &buckets[i]
		bucket, err := locktest.Open(server.String(), name, "bench", "secret")
		if err == nil {
			err = localcluster.Poll(ctx, func() error { return bucket.Create(ctx) })
		}
		open := func(server string) (st store.Store) {
			if err == nil {
				st, err = store.Open(store.Config{S3: &store.S3Config{URL: server + "/" + name, Region: "us-east-1", AccessKey: "bench", SecretKey: "secret"}})
			}
			return st
		}
		if s.direct, s.delayed = open(server.String()), open(distant.URL); err != nil {
			return err
		}
		b.note("filling a bucket with %d deleted manifests", deleted)
		if err := s.fill(ctx, deleted); err != nil {
			return err
		}
	}
	b.note("scanning")
	return b.compareScans(ctx, "SeaweedFS", b.scanDeleted, &buckets, &requests)
}

// startSeaweedFS starts an S3 server on a loopback address, whose key is bench:secret.
func startSeaweedFS(ctx context.Context, parent string) (_ *url.URL, stop func(), err error) {
	bin, err := programs.FromCondaForge(ctx, "weed", "seaweedfs=4.18")
	if err != nil {
		return nil, nil, err
	}
	subnet, err := loopback.Reserve()
	if err != nil {
		return nil, nil, err
	}
	dir, err := os.MkdirTemp(parent, "kn-seaweedfs")
	if err != nil {
		subnet.Release()
		return nil, nil, err
	}
	config, address := filepath.Join(dir, "s3.json"), subnet.Address(1)
	cmd := exec.Command(filepath.Join(bin, "weed"), "server", "-dir", dir, "-ip", address, "-ip.bind", address, "-master.telemetry=false",
		"-master.volumeSizeLimitMB", "256", "-volume.max", "32", "-s3", "-s3.config", config, "-s3.port.iceberg", "0")
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	stop = func() {
		if cmd.Process != nil {
			_, _ = cmd.Process.Kill(), cmd.Wait() // It ends with the signal.
		}
		os.RemoveAll(dir)
		subnet.Release()
	}
	err = os.WriteFile(config, []byte(`{"identities":[{"name":"bench","credentials":[{"accessKey":"bench","secretKey":"secret"}],
		"actions":["Admin","Read","Write","List"]}]}`), 0o600)
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		stop()
		return nil, nil, err
	}
	return &url.URL{Scheme: "http", Host: address + ":8333"}, stop, nil
}

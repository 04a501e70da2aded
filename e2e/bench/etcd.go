package main

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/kilonova/kilonova/e2e/internal/localcluster"
)

const (
	etcdClientPort = ":2379"
	etcdPeerPort   = ":2380"
	etcdValueBytes = 1024
)

// etcdCluster is one etcd member beside each node of a cluster, on the same address and disk.
type etcdCluster struct {
	members []*exec.Cmd
	urls    []string
	http    *http.Client
}

// startEtcd starts the members with etcd's default settings and waits until each accepts a put.
func startEtcd(ctx context.Context, t *testCluster) (_ *etcdCluster, err error) {
	var protocols http.Protocols
	protocols.SetUnencryptedHTTP2(true)
	e := &etcdCluster{http: &http.Client{Transport: &http.Transport{Protocols: &protocols}, Timeout: requestTimeout}}
	defer func() {
		if err != nil {
			e.close()
		}
	}()
	var peers []string
	for _, n := range t.Nodes {
		peers = append(peers, n.Name+"=http://"+n.Addr+etcdPeerPort)
	}
	for _, n := range t.Nodes {
		client, peer := "http://"+n.Addr+etcdClientPort, "http://"+n.Addr+etcdPeerPort
		cmd := exec.Command("etcd", "--name", n.Name, "--data-dir", filepath.Join(t.dir, "etcd-"+n.Name),
			"--listen-client-urls", client, "--advertise-client-urls", client,
			"--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer,
			"--initial-cluster", strings.Join(peers, ","))
		cmd.Env = []string{"PATH=" + os.Getenv("PATH")} // etcd reads settings from ETCD_* variables.
		cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
		if err := cmd.Start(); err != nil {
			return nil, fmt.Errorf("start etcd (\"make bench\" installs it): %w", err)
		}
		e.members, e.urls = append(e.members, cmd), append(e.urls, client)
	}
	for _, url := range e.urls {
		if err := localcluster.Poll(ctx, func() error { return e.put(ctx, url, "ready") }); err != nil {
			return nil, err
		}
	}
	return e, nil
}

func (e *etcdCluster) pids() (pids []int) {
	for _, m := range e.members {
		pids = append(pids, m.Process.Pid)
	}
	return pids
}

func (e *etcdCluster) close() {
	e.http.CloseIdleConnections()
	for _, m := range e.members {
		_ = m.Process.Kill()
		_ = m.Wait() // It was killed.
	}
}

// put stores 1 KiB under a key with the gRPC call that etcd's own client makes. The JSON gateway
// would make etcd look slower than it is.
func (e *etcdCluster) put(ctx context.Context, url, key string) error {
	const keyField, valueField, frameHeader = 1, 2, 5
	frame := make([]byte, frameHeader, frameHeader+len(key)+etcdValueBytes+16)
	frame = protowire.AppendString(protowire.AppendTag(frame, keyField, protowire.BytesType), key)
	frame = protowire.AppendBytes(protowire.AppendTag(frame, valueField, protowire.BytesType), make([]byte, etcdValueBytes))
	binary.BigEndian.PutUint32(frame[1:], uint32(len(frame)-frameHeader))
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, url+"/etcdserverpb.KV/Put", bytes.NewReader(frame))
	if err != nil {
		return err
	}
	req.Header.Set("Content-Type", "application/grpc")
	resp, err := e.http.Do(req)
	if err != nil {
		return err
	}
	_, err = io.Copy(io.Discard, resp.Body)
	if err := errors.Join(err, resp.Body.Close()); err != nil {
		return err
	}
	if resp.Trailer.Get("Grpc-Status") != "0" {
		return fmt.Errorf("put into etcd: %s %s%s", resp.Status, resp.Header.Get("Grpc-Message"), resp.Trailer.Get("Grpc-Message"))
	}
	return nil
}

// leader returns the client URL of the member that leads.
func (e *etcdCluster) leader(ctx context.Context) (string, error) {
	metrics := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: requestTimeout}
	for _, url := range e.urls {
		leads, err := (&nodeClient{url: url, http: metrics}).metric(ctx, "etcd_server_is_leader")
		if err != nil || leads == 1 {
			return url, err
		}
	}
	return "", errors.New("etcd has no leader")
}

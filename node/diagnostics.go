package node

import (
	"context"
	"io"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/peer"
	"github.com/kilonova/kilonova/internal/importjob"
	"github.com/kilonova/kilonova/internal/supportbundle"
	"github.com/kilonova/kilonova/internal/verify"
)

// diagnostics implements clusterapi.Diagnostics, as a client of the node's own socket.
type diagnostics struct {
	node   *node
	life   context.Context
	socket *http.Client
	meter  peer.ThroughputMeter

	mu     sync.Mutex
	run    *verify.Run // nil: there has been none
	cancel context.CancelFunc
}

func (n *node) newDiagnostics(life context.Context, meter peer.ThroughputMeter) *diagnostics {
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
		return (&net.Dialer{}).DialContext(ctx, "unix", SocketPath(n.dir.path))
	}
	return &diagnostics{node: n, life: life, meter: meter, cancel: func() {}, socket: &http.Client{Transport: &http.Transport{DialContext: dial, DisableKeepAlives: true}}}
}

// StartVerification does not hold up the node's shutdown. The next verification removes what that leaves.
func (d *diagnostics) StartVerification(token string, o verify.Options) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.run != nil && d.run.Report().State == verify.Running {
		return cluster.Errorf(cluster.Conflict, "A verification is running on this node already.")
	}
	d.cancel()
	var ctx context.Context
	ctx, d.cancel = context.WithCancel(d.life)
	d.run = verify.Start(ctx, verify.Config{
		HTTP: d.socket, URL: "http://" + importjob.APIHost, Token: token, Node: d.node.id.Name, Options: o,
		Meter: d, BuildLimitMiBps: max(0, d.node.state.Local().Settings().ReplicaBuilds.MiBps),
	})
	return nil
}

func (d *diagnostics) Verification() *verify.Report {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.run == nil {
		return nil
	}
	return new(d.run.Report())
}

func (d *diagnostics) CancelVerification() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.cancel()
}

func (d *diagnostics) WriteSupportBundle(ctx context.Context, to io.Writer) (string, error) {
	name := supportbundle.Name(time.Now())
	return name + ".tar.gz", supportbundle.Write(ctx, to, name, supportbundle.Config{DataDir: d.node.dir.path, Version: d.node.cfg.Version, Socket: d.socket})
}

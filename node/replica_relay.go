package node

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"syscall"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/peer"
	"github.com/kilonova/kilonova/node/links"
	"github.com/kilonova/kilonova/node/mirror"
	"github.com/kilonova/kilonova/node/operate"
	"github.com/kilonova/kilonova/node/peernet"
	"github.com/kilonova/kilonova/virt/libvirt"
)

const (
	relayStartTimeout = 8 * time.Second
	relayLifetime     = 10 * time.Minute // if no daemon replaces it
)

// relayOrder is what a daemon that stops tells its relay.
type relayOrder struct {
	DataDir   string
	Disks     []mirror.RelayedDisk
	Addresses map[cluster.NodeID]string

	DataAddress netip.Addr // of this node
}

// startRelay hands the mirrors of this node's guests to a process that outlives the daemon, and
// returns when that listens.
func (n *node) startRelay(disks []mirror.RelayedDisk) error {
	if len(disks) == 0 || n.cfg.Hypervisor.Simulated() { // Simulated guests end with the daemon.
		return nil
	}
	order := relayOrder{DataDir: n.dir.path, Disks: disks, Addresses: map[cluster.NodeID]string{}, DataAddress: n.cfg.DataAddress}
	for _, d := range disks {
		if to, ok := n.state.Local().Node(d.Node); ok {
			order.Addresses[to.ID] = to.Address
		}
	}
	text, err := json.Marshal(order)
	if err != nil {
		return err
	}
	log, err := os.OpenFile(n.dir.file("relay.log"), os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer log.Close()
	cmd := exec.Command("/proc/self/exe", "node", "relay") // This build, even if a package has replaced its file.
	cmd.Args[0], cmd.Env = os.Args[0], []string{}
	cmd.Stdin, cmd.Stderr, cmd.SysProcAttr = bytes.NewReader(text), log, &syscall.SysProcAttr{Setsid: true}
	ready, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		return err
	}
	timeout := time.AfterFunc(relayStartTimeout, func() { _ = cmd.Process.Kill() }) // A late relay would displace the next daemon.
	defer timeout.Stop()
	_, err = ready.Read(make([]byte, 1))
	go func() { _ = cmd.Wait() }() // It logs its own errors.
	return err
}

// RunRelay forwards the writes of replicated guests until the next daemon takes them over. It reads
// its orders from in, and writes a line to ready once it listens.
func RunRelay(ctx context.Context, in io.Reader, ready io.Writer, log *slog.Logger) error {
	var order relayOrder
	if err := json.NewDecoder(in).Decode(&order); err != nil {
		return fmt.Errorf("read the relay's orders: %w", err)
	}
	dir := &dataDir{path: order.DataDir}
	trusted, err := dir.authorities()
	if err != nil {
		return err
	}
	leaf, err := dir.leaf(peerPEM)
	if err != nil {
		return err
	}
	holdsReplica := func(id cluster.NodeID) bool { return order.Addresses[id] != "" }
	dialer := newPeerDialer(dir, order.DataAddress, peernet.NewCredentials(leaf, trusted...), holdsReplica, log)
	defer dialer.close()
	relay := mirror.Relay{Sockets: operate.UNIXSockets{}, Log: log, Peers: peer.NewClient(func(ctx context.Context, id cluster.NodeID) (net.Conn, error) {
		return dialer.dial(ctx, links.Target{Node: id, Address: hostPort(order.Addresses[id], PeerPort), Proto: peernet.ProtoHTTP, Prefer: links.Data})
	})}
	ctx, cancel := context.WithTimeout(ctx, relayLifetime)
	defer cancel()
	listens, ended := make(chan struct{}), make(chan error)
	go func() { ended <- libvirt.RelayWriteRecords(ctx, order.DataDir, log, func() { close(listens) }) }()
	<-listens
	relay.Run(ctx, order.Disks, func() { fmt.Fprintln(ready) })
	return <-ended
}

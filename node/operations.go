package node

import (
	"context"
	"errors"
	"net"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/peer"
	"github.com/kilonova/kilonova/node/operate"
	"github.com/kilonova/kilonova/node/peernet"
	"github.com/kilonova/kilonova/virt"
)

// capturesDir is where disks stand that are on their way into an image, below the data directory.
const capturesDir = "captures"

// operations is this node's part in multi-step operations, such as migrations and snapshots.
type operations struct {
	loop        *operate.Loop
	source      *operate.Source
	destination *operate.Destination
}

// Live says how running guests are sent to other nodes.
type Live struct {
	AutoConverge bool          // slow a guest down that changes its memory faster than it is sent
	PostCopy     bool          // let a guest go on at its destination before all memory is there, when its migration is forced
	MiBPerSecond int64         // bandwidth of each; 0: no bound
	MaxDowntime  time.Duration // that a guest may stand still; 0: the hypervisor's default
	Streams      int           // connections for a guest's memory; 0: the driver chooses

	// TimeoutPerGiB is how long a migration may take for each GiB of memory and disks before it is
	// aborted; 0: no limit.
	TimeoutPerGiB time.Duration
}

// defaultMigrationTimeout is Nova's live_migration_completion_timeout.
const defaultMigrationTimeout = 800 * time.Second

func (l *Live) validate() error {
	if l.Streams < 0 || l.Streams > 32 {
		return errors.New("--live-migration-streams must be between 0 and 32")
	}
	if l.MiBPerSecond < 0 || l.MaxDowntime < 0 {
		return errors.New("--live-migration-mibps and --live-migration-downtime must not be negative")
	}
	if l.TimeoutPerGiB < 0 {
		return errors.New("--live-migration-timeout must not be negative")
	}
	return nil
}

func (n *node) openOperations(h *host) operations {
	live := n.cfg.Live
	destination := operate.NewDestination(operate.DestinationConfig{
		Node: n.id.Node, Cluster: n.state, Driver: h.driver, Images: h.images, Volumes: h.volumes, Files: h.volumes, Orders: h.lease,
		Sockets: operate.UNIXSockets{}, Network: h.networking.guests(), Replicas: &h.replicas, Sources: n.transport.bulk,
		Log: n.cfg.Log,
	})
	return operations{
		destination: destination,
		source:      operate.NewSource(n.id.Node, n.state, checkedDisks{h.driver, &h.replicas}, h.volumes, n.cfg.Log),
		loop: operate.New(operate.Config{
			Node: n.id.Node, Cluster: n.state, Driver: h.driver, Images: h.images, Sources: n.transport.bulk, Files: h.volumes,
			Store: h.publisher, Scratch: n.dir.file(capturesDir), Log: n.cfg.Log,
			Landings: n.transport.bulk, Arrivals: destination, Sockets: operate.UNIXSockets{}, Options: virt.MigrateOptions{
				AutoConverge: live.AutoConverge, PostCopy: live.PostCopy, MiBPerSecond: live.MiBPerSecond, MaxDowntime: live.MaxDowntime,
				Streams: live.Streams,
			},
			TimeoutPerGiB: live.TimeoutPerGiB, Network: h.networking.guests(), Replicas: &h.replicas,
		}),
	}
}

func (m *operations) close() {
	if m.source != nil {
		m.source.Close()
		m.destination.Close()
	}
}

// busy tells whether disks of an instance are being made here.
func (m *operations) busy(id cluster.InstanceID) bool {
	return m.loop.Busy(id) || m.destination.Busy(id)
}

// withAsker lets handlers of the peer port know which node is at the other end; it is a ConnContext of net/http.
func withAsker(ctx context.Context, c net.Conn) context.Context {
	if id, ok := peernet.NodeOf(c); ok {
		return peer.WithAsker(ctx, id)
	}
	return ctx
}

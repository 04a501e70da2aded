package volumes

import (
	"context"
	"log/slog"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/node/loop"
	"github.com/kilonova/kilonova/node/operate"
	"github.com/kilonova/kilonova/node/setaside"
	"github.com/kilonova/kilonova/virt"
)

// Driver is the part of the hypervisor driver that deals with attached volumes. See virt.Driver.
// It must also implement virt.Backups for volumes in use to be copied.
type Driver interface {
	Domains(ctx context.Context) ([]virt.Domain, error)
	ResizeDisk(ctx context.Context, id cluster.InstanceID, disk virt.DiskID, bytes int64) error
}

// Images provides the images that volumes are created from.
type Images interface {
	// Base returns the file of an image on this node. ok is false until Prepare has fetched it.
	Base(img cluster.BootImage) (path, format string, ok bool)
	Prepare(ctx context.Context, img cluster.BootImage, progress func(note string)) error
}

// Publisher stores a file as image data, on as many nodes as an image needs.
type Publisher interface {
	Publish(ctx context.Context, path string) (*cluster.ImageData, error)
}

// Config holds the dependencies of a Loop.
type Config struct {
	Node      cluster.NodeID
	Cluster   loop.Cluster
	Backends  Backends
	Driver    Driver
	Images    Images
	Publisher Publisher
	Sources   operate.DiskSources // reads volumes from other nodes
	Log       *slog.Logger

	// SetAside releases the copies of disks. If it is nil, they are deleted at once.
	SetAside *setaside.Store

	// Replicating reports whether a replica of the volume is being created on this node. It may be nil.
	Replicating func(cluster.VolumeID) bool

	// BeforeRemove is called with an obsolete file of a volume, which it may move away. The file
	// stays after an error. It may be nil.
	BeforeRemove func(v *cluster.Volume, place uint64, path string) error

	// BeforeGrow is called for each instance of a volume before that is extended, and with no volume
	// before a stopped instance's disk moves. It may be nil.
	BeforeGrow func(context.Context, cluster.InstanceID, cluster.VolumeID) error

	Replicas Replicas // nil: no replica follows the move of a disk

	// GrowReplicated calls resize, and extends the volume's copy in the instance's replica too. It may be nil.
	GrowReplicated func(ctx context.Context, id cluster.InstanceID, disk virt.DiskID, bytes int64, resize func() error) error
}

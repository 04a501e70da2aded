package virt

import (
	"context"
	"path"

	"github.com/kilonova/kilonova/cluster"
)

// RBDImage is an image in a Ceph pool, which the hypervisor opens over the network.
type RBDImage struct {
	Monitors cluster.NameList // each "host", "host:port" or "[address]:port"
	Pool     string
	Image    string
	User     string // the cephx user, without the prefix "client."
	KeyID    string // names the key; the same on every host
	Key      string // in base64; never in a log or an error

	Namespace string // in Pool; "" is the default namespace
}

// String names the image, so that formatting it does not print the key.
func (r *RBDImage) String() string { return path.Join(r.Pool, r.Namespace, r.Image) }

// RBDNamespaceChecker is a Driver whose hypervisor may be too old for RBD namespaces.
type RBDNamespaceChecker interface {
	// CheckRBDNamespaces returns an error unless guests can open images in a namespace.
	CheckRBDNamespaces(ctx context.Context) error
}

// NeedsSecrets reports whether the hypervisor needs a passphrase or a key to open the disk.
func (d *Disk) NeedsSecrets() bool { return d.Secret != nil || d.RBD != nil }

// MomentCapturer is a Driver that lets a storage backend take snapshots at the moment of a capture.
type MomentCapturer interface {
	// CaptureAt is Capture with quiescing, and calls m.Do once at the moment of the copies. Without
	// copies it disturbs no other work on the instance's disks. If the error is ErrNotFound, m.Do was
	// not called.
	CaptureAt(ctx context.Context, id cluster.InstanceID, copies []Copy, m Moment) error
}

// Moment is what happens at the moment of a capture.
type Moment struct {
	// Do must be quick, because the guest waits. Its error fails the capture.
	Do func(ctx context.Context) error

	// Pause keeps a guest from writing during Do and until the copies have begun, also if it has no
	// agent. It is needed unless Do takes a single snapshot and nothing is copied.
	Pause bool

	Quiesced bool // see Copy.Quiesced
}

// HotplugReporter is a Driver whose guests can have a device that Domain does not list.
type HotplugReporter interface {
	// HotplugPending reports whether a hot-plug into the guest is under way or was interrupted. It
	// returns true if it cannot tell.
	HotplugPending(id cluster.InstanceID) bool
}

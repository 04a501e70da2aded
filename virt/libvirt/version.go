package libvirt

import (
	"context"
	"fmt"
	"slices"

	rpc "github.com/digitalocean/go-libvirt"

	"github.com/kilonova/kilonova/virt"
)

// tracksEmulated is the first version of QEMU that sees every write of a guest that it emulates while it sends the guest's memory. The
// ones before leave old translations in place when they look which pages have changed, and miss what is written through those (seen with
// 7.2: kernels that fall over a list or a pointer within seconds of their arrival).
const tracksEmulated = 9

// qemuVersion is QEMU's: major, minor, micro.
type qemuVersion [3]int

// versionOf asks a guest's QEMU, which may be older than what is installed.
func (d *Driver) versionOf(ctx context.Context, dom rpc.Domain) (qemuVersion, error) {
	var is struct {
		QEMU struct{ Major, Minor, Micro int }
	}
	err := d.qmp(ctx, dom, "query-version", nil, &is)
	return qemuVersion{is.QEMU.Major, is.QEMU.Minor, is.QEMU.Micro}, err
}

// copiesWhole tells whether a running guest's disk can be copied without the loss of what is written just when the copying begins. QEMU 8.0 began to lose that
// (gitlab.com/qemu-project/qemu, issue 3273), and 10.0.9, 10.1.5 and 10.2.2 do no longer.
func (v qemuVersion) copiesWhole() bool {
	before := func(major, minor, micro int) bool { return slices.Compare(v[:], []int{major, minor, micro}) < 0 }
	switch {
	case before(8, 0, 0):
		return true
	case before(10, 1, 0):
		return !before(10, 0, 9)
	case before(10, 2, 0):
		return !before(10, 1, 5)
	}
	return !before(10, 2, 2)
}

// mayCopy refuses a migration that copies disks if QEMU could lose writes. libvirt starts those
// mirrors itself, so startMirrorJob cannot protect them.
func (d *Driver) mayCopy(ctx context.Context, dom rpc.Domain) error {
	v, err := d.versionOf(ctx, dom)
	if err != nil {
		return err
	}
	return v.checkCopy(d.cfg.AssumeMirrorFix)
}

func (v qemuVersion) checkCopy(assumeFix bool) error {
	if assumeFix || v.copiesWhole() {
		return nil
	}
	return fmt.Errorf("%w: QEMU %d.%d.%d may lose writes when a live migration copies disks: migrate the server onto a replica, "+
		"or use 10.0.9, 10.1.5, 10.2.2 or later, or --assume-qemu-mirror-fix with a backport",
		virt.ErrUnsupported, v[0], v[1], v[2])
}

// number gives the version as libvirt counts.
func (v qemuVersion) number() int { return v[0]*1_000_000 + v[1]*1_000 + v[2] }

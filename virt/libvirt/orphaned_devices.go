package libvirt

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
	"time"

	rpc "github.com/digitalocean/go-libvirt"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

// libvirt gives a running guest a device by several commands to QEMU, and writes it down after the last. One that dies in between knows nothing of it
// afterwards, while QEMU has the volume's file open, and the guest may be writing to it. The next attempt is refused, as a duplicate.
// So the driver writes down what it is about to plug in, and when no answer came, takes out of QEMU what libvirt does not know.

// plug is a device that a guest is given.
type plug struct {
	alias string
	path  string // of a disk's file
}

const (
	// orphanReleaseTimeout is how long a guest has to let go of such a device, before the caller is told to try again.
	orphanReleaseTimeout = 15 * time.Second
	// orphanSettleTime is how long libvirtd is left alone then. It hears that the device is gone, and looks for its alias a little later, in another thread; of
	// that it tells nobody. If the same device had come anew meanwhile, it would forget that one.
	orphanSettleTime = 2 * time.Second
)

// notePlug writes it down. It need not outlive the host, so it is not synced.
func (p place) notePlug(what plug) error {
	return os.WriteFile(p.plugging(), []byte(what.alias+"\n"+what.path), 0o600)
}

// plugIn does what gives a running guest a device, so that removeOrphanedDevice finds it if libvirt does not answer.
func (d *Driver) plugIn(id cluster.InstanceID, what plug, do func() error) error {
	at, err := d.store.at(id)
	if err != nil {
		return err
	}
	if err := at.notePlug(what); err != nil {
		return fmt.Errorf("%w: %w", virt.ErrUnavailable, err) // a full disk is no refusal of the guest's
	}
	if err = do(); errors.Is(err, virt.ErrUnavailable) {
		return err
	}
	_ = removeFile(at.plugging()) // one that stays costs a look
	return err
}

var _ virt.HotplugReporter = (*Driver)(nil)

// HotplugPending implements virt.HotplugReporter.
func (d *Driver) HotplugPending(id cluster.InstanceID) bool {
	at, err := d.store.at(id)
	if err == nil {
		_, err = os.Stat(at.plugging())
	}
	return !errors.Is(err, fs.ErrNotExist)
}

// removeOrphanedDevice removes a device that QEMU has but libvirtd did not record before it died.
// Its errors wrap virt.ErrUnavailable: until it succeeds, callers must not report that the guest
// does not have the device.
func (d *Driver) removeOrphanedDevice(ctx context.Context, id cluster.InstanceID, dom rpc.Domain) error {
	at, err := d.store.at(id)
	if err != nil {
		return err
	}
	text, err := os.ReadFile(at.plugging())
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	alias, path, _ := strings.Cut(string(text), "\n")
	if err == nil {
		err = d.pullOut(ctx, dom, plug{alias, path})
	}
	if err == nil {
		err = removeFile(at.plugging())
	}
	if err != nil {
		return fmt.Errorf("%w: clean up the interrupted attachment of %s: %w", virt.ErrUnavailable, alias, err)
	}
	return nil
}

func (d *Driver) pullOut(ctx context.Context, dom rpc.Domain, what plug) error {
	if on, err := d.active(ctx, dom); err != nil || !on || what.alias == "" {
		return err
	}
	devices, err := d.children(ctx, dom, peripherals) // before the look: this waits for an attachment that libvirt is still at
	if err != nil {
		return err
	}
	if live, err := d.look(ctx, dom, 0); err != nil || live.has(what.alias) {
		return err
	}
	if slices.Contains(devices, what.alias) {
		d.log.Warn("guest has an orphaned device that libvirt does not know about, removing it", "domain", dom.Name, "device", what.alias)
		if err := d.pullDevice(ctx, dom, what.alias); err != nil {
			return err
		}
	}
	if what.path != "" {
		err = d.closeFile(ctx, dom, what.path)
	} else {
		err = d.closeTap(ctx, dom, what.alias)
	}
	if err != nil {
		return err // QEMU lets go of a file a moment after its device is gone, so this may take another attempt
	}
	select { // also when no device was found: the attempt before may have taken it out
	case <-time.After(orphanSettleTime):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// closeTap removes the host's end of a card from QEMU, or the descriptors that were passed for it, by libvirt's names for them. QEMU refuses what it does not have.
func (d *Driver) closeTap(ctx context.Context, dom rpc.Domain, alias string) error {
	for _, c := range []struct{ command, key, name string }{
		{"netdev_del", "id", "host" + alias}, {"closefd", "fdname", "tapfd-" + alias + "0"}, {"closefd", "fdname", "vhostfd-" + alias + "0"},
	} {
		if err := d.qmp(ctx, dom, c.command, map[string]any{c.key: c.name}, nil); errors.Is(err, virt.ErrUnavailable) {
			return err
		}
	}
	return nil
}

// has tells whether libvirt knows of a device.
func (v domainView) has(alias string) bool {
	return slices.ContainsFunc(v.Disks, func(d diskView) bool { return d.Alias.Name == alias }) ||
		slices.ContainsFunc(v.NICs, func(n nicView) bool { return n.Alias.Name == alias }) ||
		alias == scsiAlias && v.hasSCSI()
}

// Where QEMU keeps the devices that have a name, and things such as passphrases.
const peripherals, objects = "/machine/peripheral", "/objects"

// children lists what QEMU has at such a place.
func (d *Driver) children(ctx context.Context, dom rpc.Domain, path string) (names []string, err error) {
	var all []struct{ Name string }
	err = d.qmp(ctx, dom, "qom-list", map[string]any{"path": path}, &all)
	for _, one := range all {
		names = append(names, one.Name)
	}
	return names, err
}

// pullDevice asks a guest to let go of a device, and waits until it has.
func (d *Driver) pullDevice(ctx context.Context, dom rpc.Domain, alias string) error {
	ctx, cancel := context.WithTimeout(ctx, orphanReleaseTimeout)
	defer cancel()
	for asked := (time.Time{}); ; {
		if time.Since(asked) > detachAgain {
			_ = d.qmp(ctx, dom, "device_del", map[string]any{"id": alias}, nil) // refused while the guest has the last request before it
			asked = time.Now()
		}
		if devices, err := d.children(ctx, dom, peripherals); err != nil || !slices.Contains(devices, alias) {
			return err
		}
		select {
		case <-ctx.Done():
			return errors.New("the guest did not release the device")
		case <-time.After(detachPoll):
		}
	}
}

// closeFile removes what libvirt made of a file in QEMU: libvirt-N-storage, and on it libvirt-N-format with its passphrase. The first goes last, since
// the others are found by it.
func (d *Driver) closeFile(ctx context.Context, dom rpc.Domain, path string) error {
	nodes, err := d.namedNodes(ctx, dom)
	if err != nil {
		return err
	}
	for _, storage := range nodes {
		stem, ok := strings.CutSuffix(storage.Name, "storage")
		if !ok || !storage.opens(path) {
			continue
		}
		if slices.ContainsFunc(nodes, func(n blockNode) bool { return n.Name == stem+"format" }) {
			err = d.qmp(ctx, dom, "blockdev-del", map[string]any{"node-name": stem + "format"}, nil)
		}
		if err == nil {
			err = d.dropObjects(ctx, dom, stem)
		}
		if err == nil {
			err = d.qmp(ctx, dom, "blockdev-del", map[string]any{"node-name": storage.Name}, nil)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// dropObjects removes QEMU's objects whose names begin so.
func (d *Driver) dropObjects(ctx context.Context, dom rpc.Domain, prefix string) error {
	names, err := d.children(ctx, dom, objects)
	for _, name := range names {
		if err == nil && strings.HasPrefix(name, prefix) {
			err = d.qmp(ctx, dom, "object-del", map[string]any{"id": name}, nil)
		}
	}
	return err
}

package libvirt

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"

	rpc "github.com/digitalocean/go-libvirt"
	"golang.org/x/sys/unix"
	"libvirt.org/go/libvirtxml"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/virt"
)

// xenMigrationDir has the socket by which libvirtd reaches the destination. The memory is tunnelled
// through that connection, because libxl would otherwise listen on TCP.
const xenMigrationDir = "/run/kilonova-xen"

// Sockets implements virt.Mover.
func (x *xenDriver) Sockets() virt.Sockets {
	if err := os.MkdirAll(xenMigrationDir, 0o700); err != nil {
		x.base.log.Warn("failed to prepare migration socket directory, live migration will not work", "err", err)
	}
	return virt.Sockets{Libvirt: x.base.cfg.Socket, Dir: xenMigrationDir}
}

// Receive implements virt.Mover for a guest whose disks are all on shared storage.
func (x *xenDriver) Receive(ctx context.Context, g virt.Guest) (virt.Landing, error) {
	l, err := x.receive(ctx, g)
	if err != nil {
		return l, fmt.Errorf("prepare to receive %s: %w", g.Stamp.Instance, err)
	}
	return l, nil
}

func (x *xenDriver) receive(ctx context.Context, g virt.Guest) (virt.Landing, error) {
	l := virt.Landing{Stamp: g.Stamp, Holds: true}
	dom, at, err := x.describe(g)
	if err != nil {
		return l, err
	}
	for _, d := range g.Disks {
		if d.Format == "qcow2" { // This host would cache its tables while the source still changes them.
			return l, fmt.Errorf("%w: live migration with the qcow2 volume %s", virt.ErrUnsupported, d.ID)
		}
	}
	if _, err := x.base.lookUp(ctx, g.Stamp.Instance); !errors.Is(err, virt.ErrNotFound) {
		return l, cmp.Or[error](err, cluster.Errorf(cluster.Unavailable, "the destination still has a domain of the server"))
	}
	if l.Definition, err = dom.Marshal(); err != nil {
		return l, err
	}
	x.base.pauses.arriving.Store(g.Stamp.Instance, true)
	return l, cmp.Or(at.make(g.DiskEpoch), makeConfigDrive(g, at))
}

// Migrate implements virt.Mover. Its progress has only the bytes that were sent.
func (x *xenDriver) Migrate(ctx context.Context, id cluster.InstanceID, l virt.Landing, o virt.MigrateOptions, progress func(cluster.MoveProgress)) error {
	if len(o.CopyDisks) > 0 {
		return xenLacks(cluster.FeatureBlockMigration)
	}
	if err := x.migrate(ctx, id, l, progress); err != nil {
		return fmt.Errorf("migrate %s: %w", id, err)
	}
	return nil
}

func (x *xenDriver) migrate(ctx context.Context, id cluster.InstanceID, l virt.Landing, progress func(cluster.MoveProgress)) error {
	d := x.base
	dom, err := d.needRunning(ctx, id)
	if err != nil {
		return err
	}
	allow, err := d.excludeBackups(ctx, id, serverMigrated)
	if err != nil {
		return err
	}
	defer allow()
	if now, err := d.power(ctx, dom); err != nil || now != virt.PowerRunning {
		return cmp.Or(err, fmt.Errorf("%w: a Xen guest takes part in its migration, so it must not be paused", virt.ErrUnsupported))
	}
	live, err := d.readDomain(ctx, dom, 0)
	if err != nil || live.ID == nil {
		return cmp.Or(err, virt.ErrNotRunning)
	}
	definition, err := xenLanded(live, l.Definition)
	if err = cmp.Or(err, checkNICNumbers(ctx, strconv.Itoa(*live.ID))); err != nil {
		return err
	}
	if progress != nil {
		defer reportSentBytes(ctx, int32(*live.ID), progress)()
	}
	const flags = rpc.MigrateLive | rpc.MigratePeer2peer | rpc.MigrateTunnelled | rpc.MigratePersistDest | rpc.MigrateUndefineSource | rpc.MigratePaused
	params := []rpc.TypedParam{{Field: rpc.MigrateParamDestXML, Value: *rpc.NewTypedParamValueString(definition)}}
	defer d.views.forget(id)
	err = d.slowly(ctx, "migrate domain", func(c *rpc.Libvirt) error {
		_, err := c.DomainMigratePerform3Params(dom, rpc.OptString{"xen+unix:///system?socket=" + url.QueryEscape(l.Libvirt)}, params, nil, flags)
		return err
	})
	if err != nil {
		return err
	}
	return awaitBackend(ctx, id) // The destination must not read the disks before this host's last write.
}

// reportSentBytes reports the progress of a migration until stop is called. libxl itself has no figures.
func reportSentBytes(ctx context.Context, domain int32, progress func(cluster.MoveProgress)) (stop func()) {
	progress(cluster.MoveProgress{})
	ctx, cancel := context.WithCancel(ctx)
	var reporting sync.WaitGroup
	reporting.Go(func() {
		for helper := 0; backoff.Sleep(ctx, time.Second); {
			if helper == 0 {
				helper = saveHelper(domain)
			}
			if sent := writtenBytes(helper); sent > 0 {
				progress(cluster.MoveProgress{MemoryProcessed: sent})
			}
		}
	})
	return func() { cancel(); reporting.Wait() }
}

// xenLanded returns the destination's definition with the devices of the running guest, in its order
// and under its names. libvirt refuses any difference that the guest could see.
func xenLanded(live *libvirtxml.Domain, definition string) (string, error) {
	var there libvirtxml.Domain
	if err := there.Unmarshal(definition); err != nil || there.Devices == nil {
		return "", cmp.Or(err, errors.New("the destination sent no definition"))
	}
	sources, nics := map[string]*libvirtxml.DomainDiskSource{}, map[string]libvirtxml.DomainInterface{}
	for _, d := range there.Devices.Disks {
		sources[d.Serial] = d.Source
	}
	for _, n := range there.Devices.Interfaces {
		nics[strings.ToLower(n.MAC.Address)] = n
	}
	there.Devices.Disks, there.Devices.Interfaces = nil, nil
	for _, d := range live.Devices.Disks {
		if d.Source = sources[d.Serial]; d.Source == nil {
			return "", fmt.Errorf("the destination does not expect the disk %s", d.Serial)
		}
		there.Devices.Disks = append(there.Devices.Disks, d)
	}
	for _, n := range live.Devices.Interfaces {
		nic, ok := nics[strings.ToLower(n.MAC.Address)]
		if !ok {
			return "", fmt.Errorf("the destination does not expect NIC %s", n.MAC.Address)
		}
		there.Devices.Interfaces = append(there.Devices.Interfaces, nic)
	}
	return there.Marshal()
}

// dropCaches makes this host read the volumes of a guest that has arrived from the shared storage.
// Xen's disk backend uses the page cache, and has opened them before the source's last write.
func (x *xenDriver) dropCaches(ctx context.Context, id cluster.InstanceID) error {
	f, err := x.base.fit(ctx, id)
	if err != nil {
		return err
	}
	for _, d := range f.live.Disks {
		file, err := os.Open(d.Source.File)
		if err != nil {
			return err
		}
		if err := errors.Join(unix.Fadvise(int(file.Fd()), 0, 0, unix.FADV_DONTNEED), file.Close()); err != nil {
			return fmt.Errorf("drop the cache of %s: %w", d.Source.File, err)
		}
	}
	return nil
}

// AbortMigrate ends a migration whose stream has broken, which libvirt would wait for forever. It
// powers off a guest that Xen has left suspended, so it is not offered to users.
func (x *xenDriver) AbortMigrate(ctx context.Context, id cluster.InstanceID) error {
	dom, err := x.base.find(ctx, id)
	var j job
	if err == nil {
		j, err = x.base.jobOf(ctx, dom, false)
	}
	if err == nil && j.kind != rpc.DomainJobNone {
		if helper := saveHelper(dom.ID); helper != 0 {
			_ = unix.Kill(helper, unix.SIGTERM) // The caller tries again.
		}
		return fmt.Errorf("%w: the domain's job has not ended yet", virt.ErrUnavailable)
	}
	if err == nil {
		err = x.destroyIfSuspended(ctx, dom)
	}
	if errors.Is(err, virt.ErrNotFound) {
		return awaitBackend(ctx, id)
	}
	return err
}

// ForceMigrate is not supported. Xen suspends the guest by itself after a few rounds.
func (*xenDriver) ForceMigrate(context.Context, cluster.InstanceID) error {
	return xenLacks(cluster.FeatureMigrationControl)
}

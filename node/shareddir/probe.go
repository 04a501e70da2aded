package shareddir

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/peer"
	"github.com/kilonova/kilonova/internal/abandon"
	"github.com/kilonova/kilonova/virt/volume"
)

// The steps of a peer.PoolProbe, in their order.
const (
	stepInspect  = "inspect" // only reads
	stepOffer    = "offer"
	stepList     = "list"
	stepWithdraw = "withdraw"
)

// ProbePool implements peer.PoolProber.
func (p *Pools) ProbePool(ctx context.Context, q peer.PoolProbe) ([]string, error) {
	store, err := volume.OpenPool(q.Pool, q.Path, p.cfg.ClusterID)
	if err != nil || q.Path == "" {
		return nil, cluster.Errorf(cluster.Invalid, "%q is not an absolute path", q.Path)
	}
	var view *cluster.View
	if q.Step == stepInspect {
		if view, err = p.cfg.Cluster.Read(ctx); err != nil {
			return nil, err
		}
	}
	ctx, cancel := context.WithTimeoutCause(ctx, hungAfter, fmt.Errorf("the directory %s does not answer", q.Path))
	defer cancel()
	var offers []string
	err = abandon.On(ctx, func() (err error) {
		switch q.Step {
		case stepInspect:
			if err = p.checkPath(view, q.Path); err == nil {
				err = store.CheckUnused()
			}
			if err == nil && q.Alone && !p.cfg.Simulated {
				err = checkMounted(store, q.Path)
			}
		case stepOffer:
			if err = store.Offer(q.ID); ctx.Err() != nil { // The caller has given up.
				err = errors.Join(context.Cause(ctx), store.Withdraw(q.ID))
			}
		case stepList:
			offers, err = store.Offers()
		case stepWithdraw:
			err = store.Withdraw(q.ID)
		default:
			err = fmt.Errorf("the step %q is unknown", q.Step)
		}
		return err
	})
	if err != nil {
		return nil, cluster.Errorf(cluster.Invalid, "%v", err)
	}
	return offers, nil
}

// checkPath returns why a directory cannot become a pool's.
func (p *Pools) checkPath(view *cluster.View, dir string) error {
	switch info, err := os.Stat(dir); {
	case errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("the directory %s does not exist", dir)
	case err != nil:
		return err
	case !info.IsDir():
		return fmt.Errorf("%s is not a directory", dir)
	}
	at, err := locate(dir)
	if err != nil {
		return err
	}
	if other := p.overlap(view, at); other != "" {
		return fmt.Errorf("%s overlaps %s", dir, other)
	}
	if err := p.checkMarkers(view, at.path); err != nil {
		return err
	}
	if self, ok := view.Node(p.cfg.Node); ok && !p.cfg.Simulated {
		return checkGuestAccess(self.Host, dir, at.path)
	}
	return nil
}

// checkMounted refuses a directory that may be an empty mount point, unless an operator has confirmed it.
func checkMounted(store *volume.Store, dir string) error {
	at, err := locate(dir)
	if err != nil || at.mounted || store.CheckNetworked() == nil {
		return err
	}
	return fmt.Errorf("nothing is mounted at %s: mount the pool's file system there, or create the file %s in it to use it as it is", dir, volume.LocalFile)
}

// overlap names a directory of this node that overlaps a location, or returns "". It does not touch
// other pools, which may hang.
func (p *Pools) overlap(view *cluster.View, at location) string {
	if data, err := locate(p.cfg.DataDir); err == nil && at.overlaps(data) {
		return "the data directory " + p.cfg.DataDir
	}
	overlaps := func(m *Monitor) bool {
		_, found := m.last()
		found.at.path = cmp.Or(found.at.path, m.cfg.Dir)
		return m.cfg.Dir != "" && at.overlaps(found.at)
	}
	if overlaps(p.cfg.Shared) {
		return "the shared directory " + p.cfg.Shared.cfg.Dir
	}
	for pool := range view.StoragePools() {
		if m, err := p.monitor(pool); err == nil && overlaps(m) {
			return m.cfg.Dir + ", the directory of the pool " + pool.Name
		}
	}
	return ""
}

// checkMarkers refuses a directory that another cluster or node uses, or that is inside such a one.
// The marker of a pool that this cluster has removed does not count.
func (p *Pools) checkMarkers(view *cluster.View, dir string) error {
	for ; dir != "/"; dir = filepath.Dir(dir) {
		switch owner, id, err := volume.Marker(dir); {
		case err != nil:
			return err
		case owner != "" && owner != p.cfg.ClusterID:
			return fmt.Errorf("%s belongs to another cluster, %q; if that is gone, empty the directory", dir, owner)
		case id != "" && id == view.SharedDirID():
			return fmt.Errorf("%s is the cluster's shared directory", dir)
		case poolWithID(view, id) != "":
			return fmt.Errorf("%s is already the directory of %s", dir, poolWithID(view, id))
		}
	}
	return nil
}

// poolWithID describes the named pool that has a directory with the given ID, or returns "".
func poolWithID(view *cluster.View, id string) string {
	for pool := range view.StoragePools() {
		for _, d := range pool.Directories {
			if d.ID != id {
				continue
			}
			if n, ok := view.Node(d.Node); ok {
				return "the pool " + pool.Name + " on node " + n.Name
			}
			return "the pool " + pool.Name
		}
	}
	return ""
}

// appArmorDenies has the prefixes of the paths that libvirt keeps out of a guest's AppArmor profile
// (valid_path in virt-aa-helper.c). They are compared as text, so /lib covers /library.
var appArmorDenies = strings.Fields(`/bin/ /boot/ /etc/ /initrd /lib /lost+found/ /proc/ /sbin/ /selinux/ /sys/ /vmlinuz
	/usr/bin/ /usr/lib /usr/sbin/ /usr/share/ /usr/local/bin/ /usr/local/etc/ /usr/local/lib /usr/local/sbin/`)

// checkGuestAccess refuses a directory in which QEMU could not open a disk. resolved is its path
// without symbolic links.
func checkGuestAccess(host cluster.HostFacts, dir, resolved string) error {
	if strings.ContainsAny(dir+resolved, `"\*?[]{}^`) {
		return fmt.Errorf(`the path %s has one of the characters "\*?[]{}^, which AppArmor reads as a pattern`, resolved)
	}
	for _, prefix := range appArmorDenies {
		if host.Confinement == "apparmor" && strings.HasPrefix(resolved+"/", prefix) {
			return fmt.Errorf("libvirt's AppArmor rules deny guests every path that begins with %s; use one below /srv", prefix)
		}
	}
	if slices.Contains(host.Traits, cluster.TraitGuestsAsRoot) {
		return nil
	}
	for _, path := range []string{dir, resolved} {
		for path = filepath.Dir(path); path != "/"; path = filepath.Dir(path) {
			if info, err := os.Stat(path); err == nil && info.Mode().Perm()&0o001 == 0 {
				return fmt.Errorf("the user that runs QEMU cannot pass through %s; run `chmod o+x` on it", path)
			}
		}
	}
	return nil
}

package volumes

import (
	"context"
	"fmt"
	"slices"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

// retype copies a volume to the backend and the encryption of its new type. The original stays
// untouched: the cluster switches to the copy when this node reports it, and only then permits the
// removal of the original.
func (l *Loop) retype(ctx context.Context, from Backend, vol *cluster.Volume) error {
	r := vol.Retype
	to, err := l.cfg.Backends.named(r.Backend().Name())
	if err != nil {
		return err
	}
	// The state allows a retype only while no guest runs with the volume, and QEMU's locks enforce that.
	source, release, err := readIdle(ctx, from, refOf(vol))
	if err != nil {
		return err
	}
	defer release()
	target := Ref{Name: vol.FolderAt(r.Place), Edition: vol.File.Edition, Secret: r.Secret}
	target.Owner = l.ownership(r.Backend(), vol.Generation, func(now *cluster.View) bool {
		vol, ok := now.Volume(vol.ID)
		return ok && vol.Retype != nil && vol.Retype.Place == r.Place
	})
	source.Secret = vol.Secret
	return Copy(ctx, to, target, source, vol.File.SizeGiB*bytesPerGiB)
}

// checkDefinitions returns a temporary error while the domain of a server still names the file that
// one of the volumes had before a retype or a restore. The hypervisor would copy or extend that file.
func (l *Loop) checkDefinitions(ctx context.Context, all ...*cluster.Volume) error {
	view, _ := l.cfg.Cluster.Latest()
	for _, vol := range all {
		for _, a := range vol.Attachments {
			in, ok := view.Instance(a.Instance)
			if !ok || in.Node != l.cfg.Node {
				continue
			}
			err := l.CheckRestored(ctx, in)
			if err == nil && vol.MigrationStatus != "" && in.Status.VM == cluster.VMStopped {
				err = l.checkDomain(ctx, in, func(d virt.Domain) bool {
					return d.Power == virt.PowerOff && d.Stamp.Generation < in.Generation
				})
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// checkDomain returns a temporary error if a server has a domain that is outdated.
func (l *Loop) checkDomain(ctx context.Context, in *cluster.Instance, outdated func(virt.Domain) bool) error {
	ctx, cancel := context.WithTimeout(ctx, domainsTimeout)
	defer cancel()
	domains, err := l.cfg.Driver.Domains(ctx)
	if err != nil {
		return fmt.Errorf("check the domain of %s: %w", in.ID, err)
	}
	if slices.ContainsFunc(domains, func(d virt.Domain) bool { return d.ID == in.ID && outdated(d) }) {
		return cluster.Errorf(cluster.Unavailable, "the domain of server %s is being redefined", in.ID)
	}
	return nil
}

package reconcile

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/node/loop"
	"github.com/kilonova/kilonova/virt"
)

// refresh gives a domain the devices that the state gives it, as far as it runs, and then the stamp that says so.
func (j *job) refresh(ctx context.Context, a virt.Action, o *outcome) error {
	if err := j.confirm(ctx); err != nil {
		return err
	}
	have, exists, err := j.look(ctx)
	if err != nil {
		return err
	}
	if !exists {
		return errNotOurs // it went away; the next pass sees it
	}
	if now, _ := j.loop.Cluster.Latest(); j.disksMoved(now) {
		return errNotOurs // A disk that has just become a volume would be detached.
	}
	if have.Power == virt.PowerRunning || have.Power == virt.PowerPaused {
		g, err := j.guest()
		if err != nil {
			return err
		}
		if err := j.devices(ctx, g, have); err != nil {
			return j.undo(ctx, err)
		}
		if err := j.limitDisks(ctx, g); err != nil {
			return err
		}
		if err := j.changeMedia(ctx, g); err != nil {
			return err
		}
		if err := j.grow(ctx, o); err != nil {
			return err
		}
	} else if j.in.Wanted == cluster.WantOn && !have.Saved && (j.in.Mode.GrowsFrom != nil || j.in.Mode.FormerMedia != nil) {
		o.known, o.domain = true, &have
		return errNotOurs // The guest went off, and has to get the change with a new definition.
	} else if err := j.volumes(ctx, have); err != nil {
		return err
	}
	if err := j.loop.Driver.Stamp(ctx, a.Stamp); err != nil {
		return err
	}
	have.Stamp = a.Stamp
	o.known, o.domain = true, &have
	return nil
}

// volumes sees that a guest that is off can have its volumes. Of one that was saved it tells the hypervisor their passphrases and keys, which that has forgotten
// if it was started anew since: any other guest is built before, and brings them with it.
func (j *job) volumes(ctx context.Context, have virt.Domain) error {
	if have.Disks == "" || j.loop.Volumes == nil {
		return nil
	}
	disks, err := disksOf(j.loop.Volumes, j.view, j.in, j.loop.Node)
	if err != nil || !have.Saved {
		return err
	}
	has := split(have.Disks)
	for _, d := range disks {
		if _, there := has[string(d.ID)]; there && d.NeedsSecrets() {
			if err := j.loop.Driver.AttachDisk(ctx, j.id, d); err != nil {
				return err
			}
		}
	}
	return nil
}

// devices attaches what is missing and detaches what is too much. Cards that are there are told of their addresses again.
func (j *job) devices(ctx context.Context, g virt.Guest, have virt.Domain) error {
	extra := split(have.Disks)
	attached, err := j.attachedVolumes(ctx, len(extra))
	if err != nil {
		return err
	}
	for _, d := range g.Disks {
		delete(extra, string(d.ID))
	}
	for _, d := range g.Disks {
		if d.Path == "" || slices.Contains(g.Overlays, d.ID) {
			continue // made with the root disk, and never changed while it runs
		}
		if err := j.freeName(ctx, d, extra); err != nil {
			return err
		}
		if !slices.Contains(attached, d.ID) || d.Secret != nil {
			if err := j.loop.Driver.AttachDisk(ctx, j.id, d); err != nil {
				return j.refused(d.ID, fmt.Errorf("attach volume %s: %w", d.ID, err))
			}
		}
		j.fitted(d.ID, true)
	}
	var later error
	for disk := range extra {
		if err := j.beingCopied(disk); err != nil {
			later = err
		} else if err := j.detach(ctx, disk); err != nil {
			return err
		}
	}
	if err := j.cards(ctx, g, split(have.NICs)); err != nil {
		return err
	}
	return later
}

// fewVolumes is how many volumes are simply attached again, which changes nothing if the guest has
// them. Each such call reads the whole domain, so with more it pays to ask first.
const fewVolumes = 4

// attachedVolumes returns volumes that need no AttachDisk, given how many the guest has.
func (j *job) attachedVolumes(ctx context.Context, count int) ([]virt.DiskID, error) {
	if lister, ok := j.loop.Driver.(virt.VolumeLister); ok && count > fewVolumes {
		return lister.AttachedVolumes(ctx, j.id)
	}
	return nil, nil
}

// freeName detaches the leaving volume whose name the cluster has given to d. The guest gives d
// that name only if it is free by then.
func (j *job) freeName(ctx context.Context, d virt.Disk, leaving map[string]struct{}) error {
	if !d.Placed || len(leaving) == 0 {
		return nil
	}
	for v, a := range j.view.VolumesOf(j.id) {
		if _, leaves := leaving[string(v.ID)]; !leaves || a.Device != "/dev/"+d.Device {
			continue
		}
		if err := j.beingCopied(string(v.ID)); err != nil {
			return err
		}
		delete(leaving, string(v.ID))
		if err := j.detach(ctx, string(v.ID)); err != nil {
			return err
		}
	}
	return nil
}

// beingCopied returns an error if the hypervisor would refuse to detach a volume for now.
func (j *job) beingCopied(volume string) error {
	if view, _ := j.loop.Cluster.Latest(); view.VolumeCopied(cluster.VolumeID(volume)) {
		return cluster.Errorf(cluster.Unavailable, "volume %s cannot be detached until it has been copied", volume)
	}
	return nil
}

func (j *job) detach(ctx context.Context, volume string) error {
	if err := j.loop.Driver.DetachDisk(ctx, j.id, virt.DiskID(volume)); err != nil {
		return j.refused(virt.DiskID(volume), fmt.Errorf("detach volume %s: %w", volume, err))
	}
	j.fitted(virt.DiskID(volume), false)
	return nil
}

// fitted tells of a volume at once: whoever waits for it need not wait for what else is done to the domain.
func (j *job) fitted(volume virt.DiskID, has bool) {
	if tell := j.loop.Fitted; tell != nil {
		tell(j.view, j.in, cluster.VolumeID(volume), has)
	}
}

// cards is devices for network cards. had are the addresses of those that the guest has.
func (j *job) cards(ctx context.Context, g virt.Guest, had map[string]struct{}) error {
	driver, id := j.loop.Driver, g.Stamp.Instance
	for _, n := range g.NICs {
		_, there := had[n.MAC]
		if delete(had, n.MAC); n.Function != "" {
			continue // It changes only while the guest is off.
		}
		var err error
		if (!there || j.in.Mode.Cards) && n.Tap != "" { // A NIC that changes its network gets a new tap device.
			err = j.awaitNetwork(ctx)
		}
		if err == nil && there {
			err = j.updateCard(ctx, n)
		} else if err == nil {
			err = driver.AttachNIC(ctx, id, n)
		}
		if err != nil {
			err = fmt.Errorf("attach NIC %s: %w", n.MAC, err)
		}
		if err != nil && !there {
			return &refusal{j.refusedCard(n.Port, n.MAC, err), err}
		}
		if err != nil {
			return err
		}
	}
	for mac := range had {
		bounded, cancel := context.WithTimeout(ctx, callTimeout/time.Duration(len(had)))
		err := driver.DetachNIC(bounded, id, mac)
		cancel()
		if errors.Is(err, virt.ErrUnsupported) { // its port is free already, and it is gone when the guest is started anew
			j.loop.Log.Warn("guest did not release NIC, it will be removed when the guest restarts", "instance", id, "err", err)
			if unsaid := j.keepsCard(ctx, mac, err); unsaid != nil {
				return unsaid
			}
		} else if err != nil {
			return fmt.Errorf("detach NIC %s: %w", mac, err)
		}
	}
	return nil
}

// updateCard changes a NIC that the guest has. One that has a new port is unplugged and plugged in
// again, which the guest may refuse.
func (j *job) updateCard(ctx context.Context, n virt.NIC) error {
	bounded, cancel := context.WithTimeout(ctx, callTimeout/2)
	defer cancel()
	err := j.loop.Driver.AttachNIC(bounded, j.id, n)
	if !errors.Is(err, virt.ErrUnsupported) || bounded.Err() == nil {
		return err
	}
	j.loop.Log.Warn("guest did not release NIC, it has no link until the server is stopped and started", "instance", j.id, "err", err)
	return j.keepsCard(ctx, n.MAC, fmt.Errorf("stop and start the server to connect the NIC: %w", err))
}

// refusedCard takes a card away again that the guest does not take.
func (j *job) refusedCard(port cluster.PortID, mac string, err error) *cluster.DetachPort {
	o := &cluster.DetachPort{ID: j.id, By: cluster.By{User: j.in.User, Project: j.in.Project}, Port: port}
	o.Card, o.Refused = mac, cluster.OneLine(err.Error())
	return o
}

// keepsCard tells the state that the guest does not let go of a card.
func (j *job) keepsCard(ctx context.Context, mac string, err error) error {
	if errors.Is(ctx.Err(), context.Canceled) {
		return ctx.Err() // this daemon ends, and the guest had no time to answer
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), callTimeout) // waiting for the guest may have used the time up
	defer cancel()
	return loop.Propose(ctx, j.loop.Cluster, j.refusedCard("", mac, err))
}

// refusal is that a guest does not take a device, or does not let go of it.
type refusal struct {
	undo cluster.Op // has the state be as the guest is
	err  error
}

// Error says what was tried.
func (r *refusal) Error() string { return r.err.Error() }

// Unwrap gives what the driver said.
func (r *refusal) Unwrap() error { return r.err }

// refused is the refusal of a volume.
func (j *job) refused(volume virt.DiskID, err error) error {
	r := j.view.ReportOn(cluster.VolumeID(volume), j.in)
	r.Error = clip(err.Error())
	return &refusal{&cluster.ReportVolumes{Node: j.loop.Node, Attachments: []cluster.AttachmentReport{r}}, err}
}

// undo tells the state that a device was refused: a volume goes back to where it was, a new card is taken away, and the instance is none the worse for it.
// What the hypervisor could not answer is tried again instead.
func (j *job) undo(ctx context.Context, err error) error {
	var r *refusal
	if !errors.As(err, &r) || errors.Is(err, virt.ErrUnavailable) || errors.Is(ctx.Err(), context.Canceled) { // the last: this daemon ends
		return err
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), callTimeout) // waiting for the guest may have used the time up
	defer cancel()
	if unsaid := loop.Propose(ctx, j.loop.Cluster, r.undo); unsaid != nil {
		return errors.Join(err, unsaid)
	}
	j.loop.Log.Warn("failed to attach or detach device, rolled the change back", "instance", j.id, "err", err)
	return errNotOurs
}

// split reads a list as virt.Domain has it.
func split(list string) map[string]struct{} {
	all := map[string]struct{}{}
	for _, x := range strings.Split(list, ",") {
		if x != "" {
			all[x] = struct{}{}
		}
	}
	return all
}

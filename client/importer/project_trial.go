package importer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"os/exec"
	"slices"
	"time"

	"github.com/gophercloud/gophercloud/v2/openstack/blockstorage/v3/volumes"

	"github.com/kilonova/kilonova/client"
	"github.com/kilonova/kilonova/internal/terminal"
	"github.com/kilonova/kilonova/virt/vmimport"
)

// This file tries the path of the disks before anything is stopped.

const scratchBytes = 1 << 30

// scratchResult is what a scratch volume has shown about a type of volume.
type scratchResult struct {
	format string
	took   time.Duration
}

// formatsOf returns the formats in which a volume is requested, the preferred one first.
func (m *Move) formatsOf(d sourceDisk) []string {
	switch {
	case m.options.TransferFormat != "":
		return []string{m.options.TransferFormat}
	case m.fromKilonova, m.tried[d.volumeType].format == "qcow2": // Kilonova writes qcow2 quickly, and would store a raw image's zeros.
		return []string{"qcow2", "raw"}
	}
	return formatsFor(d)
}

// tryPath returns the refusals for what would fail after the shutdown.
func (m *Move) tryPath(ctx context.Context) (refusals []string, _ error) {
	disks := m.missingCopies(m.last)
	if !m.fromKilonova {
		attached, first := map[string]bool{}, map[string]sourceDisk{}
		for _, d := range disks {
			if d.volume != "" {
				attached[d.volumeType], first[d.volumeType] = attached[d.volumeType] || d.attached, d.sourceDisk
			}
		}
		for _, name := range slices.Sorted(maps.Keys(first)) {
			if err := m.tryType(ctx, name, attached[name]); ctx.Err() != nil {
				return nil, ctx.Err()
			} else if err != nil {
				refusals = append(refusals, fmt.Sprintf("A scratch volume of the type %s cannot be copied: %v.", name, err))
			}
		}
	}
	var staged *diskCopy // the largest disk that may need a temporary file
	for _, d := range disks {
		if (d.server != nil || m.formatsOf(d.sourceDisk)[0] != "raw") && (staged == nil || d.Bytes > staged.Bytes) {
			staged = d
		}
	}
	if len(disks) > 0 {
		if err := m.source.checkThisMachine(staged); err != nil {
			refusals = append(refusals, fmt.Sprintf("This machine cannot copy the disks: %v.", err))
		}
	}
	return refusals, nil
}

// checkThisMachine checks what a disk needs if it does not come in the format raw. Any disk may, if
// raw fails. staged is the largest one of which that is expected, or nil.
func (s *sourceCloud) checkThisMachine(staged *diskCopy) error {
	if _, err := exec.LookPath("qemu-nbd"); err != nil {
		return errors.New("qemu-nbd is not installed: install the Debian package qemu-utils")
	}
	free, err := s.freeTempBytes()
	if err != nil {
		return fmt.Errorf("--temp-dir cannot be used: %w", err)
	}
	if staged != nil && staged.Bytes > free {
		return fmt.Errorf("%s has %s free, and the disk of %s may need %s: give another --temp-dir",
			s.tempDir, terminal.Bytes(free), staged.Name, terminal.Bytes(staged.Bytes))
	}
	return nil
}

// tryType has an empty volume of a type saved and downloaded. The volume belongs to the login's project.
func (m *Move) tryType(ctx context.Context, volumeType string, attached bool) (err error) {
	s, name := m.source, m.temporaryPrefix()+"scratch"
	if err := s.removeScratch(ctx, name); err != nil { // An interrupted run may have left one.
		return err
	}
	defer func() {
		bounded, cancel := context.WithTimeout(context.WithoutCancel(ctx), 10*time.Minute)
		defer cancel()
		err = errors.Join(err, s.removeScratch(bounded, name))
	}()
	var v volumes.Volume
	body := attributes{"volume": attributes{"name": name, "size": scratchBytes >> 30, "volume_type": volumeType}}
	if err := s.Volume().Call(ctx, http.MethodPost, "volumes", body, "volume", &v); client.HasStatus(err, http.StatusBadRequest) {
		m.last.lose("The volume type %s is not tried before the shutdown, because it allows no volume of 1 GiB: %v.", volumeType, err)
		return nil
	} else if err != nil {
		return client.Doing("create it", err)
	}
	if v, err = s.AwaitVolume(ctx, v, 10*time.Minute, nil); err != nil {
		return err
	}
	d := volumeDisk(v, "")
	d.imageName = name
	began := time.Now()
	image, err := s.saveDisk(ctx, &d, m.formatsOf(d))
	if err != nil {
		return err
	}
	err = s.send(ctx, image, d, vmimport.Target{
		Write:      func(context.Context, []byte) error { return nil },
		Checkpoint: func(context.Context, int64) error { return nil },
	})
	s.removeImage(ctx, image.ID)
	if err != nil {
		return err
	}
	m.tried[volumeType] = scratchResult{image.Disk, time.Since(began)}
	if !attached || m.forceWorks {
		return nil
	}
	// With a host's name, Cinder only records the attachment.
	attach := attributes{"os-attach": attributes{"host_name": "kilonova-import", "mountpoint": "/dev/null"}}
	if err := s.Volume().Call(ctx, http.MethodPost, "volumes/"+v.ID+"/action", attach, "", nil); err != nil {
		return client.Doing("attach it", err)
	}
	d.attached = true
	if image, err = s.saveDisk(ctx, &d, []string{image.Disk}); err == nil {
		m.forceWorks = true
		s.removeImage(ctx, image.ID)
	}
	return err
}

// removeScratch deletes the login's volumes with a name, and waits until they are gone.
func (s *sourceCloud) removeScratch(ctx context.Context, name string) error {
	left, err := readList[volumes.Volume](ctx, s.Volume(), "volumes/detail", "volumes", url.Values{"name": {name}})
	for _, v := range left {
		if v.Name != name || err != nil {
			continue
		}
		err = s.Wait(ctx, "the scratch volume", 10*time.Minute, func(ctx context.Context) (string, bool, error) {
			var now volumes.Volume
			switch err := s.Volume().Get(ctx, "volumes/"+v.ID, "volume", &now); {
			case err != nil:
				return "", client.IsMissing(err), client.UnlessMissing(err)
			case now.Status == "in-use":
				return "", false, s.Volume().Call(ctx, http.MethodPost, "volumes/"+v.ID+"/action", attributes{"os-detach": attributes{}}, "", nil)
			case now.Status == "available", now.Status == "error":
				return "", false, s.Volume().Delete(ctx, "volumes", v.ID)
			}
			return "", false, nil
		})
	}
	return client.Doing("delete the scratch volume "+name, err)
}

// estimate says how long the disks may take, or returns "" if no scratch volume was copied.
func (m *Move) estimate() string {
	var slowest, total time.Duration
	remark := ""
	for _, result := range m.tried {
		slowest = max(slowest, result.took)
		if result.format != "raw" {
			remark = " It was empty, and Cinder needs far longer to compress data into a qcow2 image."
		}
	}
	if slowest == 0 {
		return ""
	}
	for _, d := range m.missingCopies(m.last) {
		total += cmp.Or(m.tried[d.volumeType].took, slowest) * time.Duration(d.Bytes/scratchBytes)
	}
	return fmt.Sprintf("A scratch volume of 1 GiB took %s. At that speed the downtime is about %s, or less if the source serves several disks at once.%s",
		slowest.Round(100*time.Millisecond), max(total, time.Second).Round(time.Second), remark)
}

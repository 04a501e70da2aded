package setaside

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/peer"
	"github.com/kilonova/kilonova/internal/abandon"
	"github.com/kilonova/kilonova/node/loop"
	"github.com/kilonova/kilonova/node/reconcile"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/disk"
)

// This file is the side of the node whose copy stays.

var _ peer.CopyChecker = (*Store)(nil)

const missingFile = "its file is missing"

// CheckCopy implements peer.CopyChecker.
func (s *Store) CheckCopy(ctx context.Context, r peer.CopyCheck) error {
	view, err := s.read(ctx)
	if err == nil {
		err = abandon.On(ctx, func() error { return s.check(ctx, view, r) })
	}
	if refusal := new(cluster.Error); err != nil && !errors.As(err, &refusal) {
		return cluster.Errorf(cluster.Unavailable, "%v", err)
	}
	return err
}

func (s *Store) check(ctx context.Context, view *cluster.View, r peer.CopyCheck) error {
	if img, ok := view.Image(cluster.ImageID(r.ID)); ok {
		if img.Data == nil || !s.HasImage(img.Data.Root) {
			return fmt.Errorf("the data of image %s is incomplete", img.ID)
		}
		return nil
	}
	if stays := survivorOf(view, name{id: r.ID}); !slices.Contains(stays.nodes, s.Node) || stays.id != r.ID {
		return cluster.Errorf(cluster.Stale, "the copy has moved")
	} else if stays.problem != "" {
		return errors.New(stays.problem)
	}
	if in, ok := view.Instance(cluster.InstanceID(r.ID)); ok {
		return s.checkServer(ctx, view, in, r)
	}
	if v, ok := view.Volume(cluster.VolumeID(r.ID)); ok {
		err := s.checkVolume(ctx, v)
		for i := 0; i < len(v.Attachments) && err == nil; i++ {
			err = s.checkGuest(ctx, view, v.Attachments[i].Instance, virt.DiskID(v.ID))
		}
		return err
	}
	paths, err := s.Volumes.SnapshotPaths(view, r.ID)
	for _, path := range paths {
		why, err := FindDamage(ctx, path, 0)
		if why != "" {
			return errors.New(why)
		}
		if err != nil {
			return err
		}
	}
	return err
}

// checkVolume also reports a local file that is damaged, so that another copy takes its place.
func (s *Store) checkVolume(ctx context.Context, v *cluster.Volume) error {
	why, err := s.Volumes.FindDamage(ctx, v)
	if why == "" {
		return err
	}
	if !v.Backend().ClusterWide() {
		_ = s.reportLost(ctx, lostVolume(v, v.File.At(), why), v.Generation) // The check fails in any case.
	}
	return fmt.Errorf("volume %s is damaged: %s", v.ID, why)
}

// OwnDisksOf returns the disks of a server that are not volumes.
func OwnDisksOf(in *cluster.Instance) (all []virt.DiskID) {
	if !in.Spec.Boot.Volume {
		all = append(all, virt.DiskRoot)
	}
	for _, d := range reconcile.OwnDisks(in) {
		all = append(all, d.ID)
	}
	return all
}

func (s *Store) checkServer(ctx context.Context, view *cluster.View, in *cluster.Instance, r peer.CopyCheck) error {
	if s.Driver == nil {
		return errors.New("the hypervisor cannot check disks")
	}
	if in.RunsFromBackup() {
		return errors.New("the server runs from a backup until its restore is complete")
	}
	epochs, err := s.Driver.OwnDisks(in.ID)
	if err != nil {
		return err
	}
	disks := OwnDisksOf(in)
	for _, which := range disks {
		why := missingFile
		if slices.Contains(epochs[in.DiskEpoch()], which) {
			why, err = s.findOwnDamage(ctx, in, which, r.Thorough)
		} else if which == virt.DiskSwap || which != virt.DiskRoot && string(which) != r.Disk { // After a resize, the driver creates it at the next start.
			continue
		}
		if why != "" {
			return s.reportOwnDamage(ctx, in, fmt.Sprintf("the %s disk is damaged: %s", which, why))
		}
		if err != nil {
			return err
		}
	}
	for _, v := range view.SettledVolumes(in) {
		if !r.Volumes || v.File.SizeGiB == 0 {
			continue
		}
		if err := s.checkVolume(ctx, v); err != nil {
			return err
		}
		disks = append(disks, virt.DiskID(v.ID))
	}
	return s.checkGuest(ctx, view, in.ID, disks...)
}

func (s *Store) findOwnDamage(ctx context.Context, in *cluster.Instance, which virt.DiskID, thorough bool) (string, error) {
	path, format, err := s.Driver.OwnDiskFile(in.ID, in.DiskEpoch(), which)
	if err != nil || path == "" {
		return "", err
	}
	why, err := FindDamage(ctx, path, 0)
	if why != "" || err != nil || disk.Format(format) != disk.QCOW2 {
		return why, err
	}
	if thorough && in.DisksAtRest() { // The metadata of a file in use cannot be checked.
		return disk.FindDamage(ctx, path, disk.QCOW2, 0)
	}
	head, err := readUncached(path)
	if err == nil && !bytes.HasPrefix(head, []byte("QFI\xfb")) {
		why = "its file has no qcow2 header"
	}
	return why, err
}

// reportOwnDamage returns the reason as an error, and tells the cluster if a replica could take over.
func (s *Store) reportOwnDamage(ctx context.Context, in *cluster.Instance, why string) error {
	if in.CurrentReplica() != nil && in.DisksAtRest() {
		s.Log.Error("found a damaged disk, its other copies are kept", "instance", in.ID, "why", why)
		_ = loop.Propose(ctx, s.Cluster, &cluster.ReportDiskDamage{Node: s.Node, ID: in.ID, Epoch: in.Epoch, Generation: in.Generation,
			Note: cluster.OneLine(why), Stopped: true}) // The next start finds it, too.
	}
	return errors.New(why)
}

// checkGuest returns an error if a server's guest has had an I/O error on one of these disks, or its disks
// were changed while it was off.
func (s *Store) checkGuest(ctx context.Context, view *cluster.View, id cluster.InstanceID, disks ...virt.DiskID) error {
	if in, ok := view.Instance(id); !ok || in.Node != s.Node {
		return nil
	} else if in.DisksAtRest() && s.CheckUnchanged != nil {
		return s.CheckUnchanged(ctx, id)
	}
	keeper, ok := s.Driver.(virt.DiskKeeper)
	if !ok {
		return nil
	}
	failed, err := keeper.FailedDisks(ctx, id, false)
	if err != nil && !errors.Is(err, virt.ErrNotRunning) && !errors.Is(err, virt.ErrNotFound) {
		return fmt.Errorf("read the guest's I/O errors: %w", err)
	}
	for _, which := range disks {
		if v, ok := view.Volume(cluster.VolumeID(which)); slices.Contains(failed, which) && (!ok || !v.Traits.ReadOnly) {
			return fmt.Errorf("the guest has had an I/O error on disk %s", which)
		}
	}
	return nil
}

// FindDamage opens a file that may be in use, checks its size, and reads its first data from the device.
// It returns what is wrong, or "". An error says nothing about the file.
func FindDamage(ctx context.Context, path string, minBytes int64) (string, error) {
	why, err := disk.FindDamage(ctx, path, disk.Raw, minBytes)
	if why != "" || err != nil {
		return why, err
	}
	if _, err = readUncached(path); errors.Is(err, unix.EIO) {
		return "its file cannot be read: " + unix.EIO.Error(), nil
	}
	return "", err
}

// readUncached returns the first block with data. The page cache would answer for a disk that has died.
func readUncached(path string) ([]byte, error) {
	f, err := os.OpenFile(path, os.O_RDONLY|unix.O_DIRECT, 0)
	if errors.Is(err, unix.EINVAL) { // The file system has no direct I/O.
		f, err = os.Open(path)
	}
	if err != nil {
		return nil, err
	}
	defer f.Close()
	size := max(os.Getpagesize(), 64<<10)
	block, err := unix.Mmap(-1, 0, size, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_ANON|unix.MAP_PRIVATE) // It is aligned.
	if err != nil {
		return nil, err
	}
	defer unix.Munmap(block)
	at, _ := f.Seek(0, unix.SEEK_DATA) // It fails for a file that has only holes.
	n, err := unix.Pread(int(f.Fd()), block, at-at%int64(size))
	if err != nil {
		return nil, err
	}
	if n == 0 {
		return nil, io.ErrUnexpectedEOF
	}
	return bytes.Clone(block[:n]), nil
}

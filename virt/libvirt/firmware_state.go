package libvirt

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/durable"
	"github.com/kilonova/kilonova/internal/nvram"
	"github.com/kilonova/kilonova/virt"
)

const (
	// tpmRoot is where libvirt has swtpm keep the state of TPMs, in a directory for each domain's UUID.
	tpmRoot = "/var/lib/libvirt/swtpm"
	// tpmFile, in that directory, is all that a TPM 2.0 keeps over a power cycle.
	tpmFile = "tpm2/tpm2-00.permall"
	// firmwareFile, in the instance's directory, holds a firmwareLabel.
	firmwareFile = "firmware.json"
	// maxFlashBytes is the largest file of variables: that of QEMU's Arm machines.
	maxFlashBytes = 64 * mib
)

var _ virt.FirmwareFiles = (*Driver)(nil)

// firmwareLabel says what an instance's UEFI variables and TPM state on this host belong to. It is
// written after them. A domain that an earlier version built has none.
type firmwareLabel struct {
	Epoch  uint64 `json:"epoch"` // virt.GuestFirmware.Epoch
	Loader string `json:"loader,omitempty"`
}

// firmwarePaths are the files of one instance.
type firmwarePaths struct{ label, variables, tpm string }

func (d *Driver) firmwarePaths(id cluster.InstanceID) (firmwarePaths, error) {
	at, err := d.store.at(id)
	return firmwarePaths{filepath.Join(at.dir, firmwareFile), at.nvram(), filepath.Join(d.tpmDir(id), tpmFile)}, err
}

// tpmDir takes an ID that parseID has accepted.
func (d *Driver) tpmDir(id cluster.InstanceID) string {
	return filepath.Join(d.seen(tpmRoot), string(id))
}

// FirmwareModified implements virt.FirmwareFiles.
func (d *Driver) FirmwareModified(id cluster.InstanceID) (last time.Time, err error) {
	files, err := d.firmwarePaths(id)
	if err != nil {
		return last, err
	}
	for _, path := range []string{files.variables, files.tpm} {
		switch info, err := os.Stat(path); {
		case errors.Is(err, fs.ErrNotExist):
		case err != nil:
			return last, fmt.Errorf("check the firmware state of %s: %w", id, err)
		case info.ModTime().After(last):
			last = info.ModTime()
		}
	}
	return last, nil
}

// FirmwareState implements virt.FirmwareFiles.
func (d *Driver) FirmwareState(ctx context.Context, id cluster.InstanceID, epoch, firmwareEpoch uint64) (cluster.FirmwareState, error) {
	state, err := d.firmwareState(ctx, id, epoch, firmwareEpoch)
	if err != nil {
		return cluster.FirmwareState{}, fmt.Errorf("read the firmware state of %s: %w", id, err)
	}
	return state, nil
}

func (d *Driver) firmwareState(ctx context.Context, id cluster.InstanceID, epoch, firmwareEpoch uint64) (s cluster.FirmwareState, err error) {
	files, err := d.firmwarePaths(id)
	if err != nil {
		return s, err
	}
	label, current, err := d.firmwareLabel(ctx, id, files, epoch, firmwareEpoch)
	if err != nil {
		return s, err
	}
	if !current {
		return s, virt.ErrNotFound
	}
	s.Loader = label.Loader
	if s.Variables, err = packFile(files.variables); err == nil {
		s.TPM, err = packFile(files.tpm)
	}
	return s, err
}

// firmwareLabel reads the label, and reports whether the files are of the given epochs.
func (d *Driver) firmwareLabel(ctx context.Context, id cluster.InstanceID, files firmwarePaths, epoch, firmwareEpoch uint64) (firmwareLabel, bool, error) {
	var label firmwareLabel
	text, err := os.ReadFile(files.label)
	if err == nil {
		if err := json.Unmarshal(text, &label); err != nil {
			return label, false, fmt.Errorf("read %s: %w", files.label, err)
		}
		return label, label.Epoch == firmwareEpoch, nil
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return label, false, err
	}
	if fileSize(files.variables) == 0 {
		return label, false, nil
	}
	_, stamp, err := d.findStamped(ctx, id)
	if errors.Is(err, virt.ErrNotFound) {
		return label, false, nil
	}
	return label, err == nil && stamp.Epoch == epoch, err
}

// packFile returns a file's content compressed, or nil if it is missing or empty. QEMU changes the
// variables in place, so the file is read until two readings agree. The result is then what a power
// loss would have left, from which the firmware recovers.
func packFile(path string) ([]byte, error) {
	const attempts = 10
	var last []byte
	for range attempts {
		content, err := os.ReadFile(path)
		switch {
		case errors.Is(err, fs.ErrNotExist), err == nil && len(content) == 0:
			return nil, nil
		case err != nil:
			return nil, err
		case bytes.Equal(content, last):
			return nvram.Pack(content), nil
		}
		last = content
	}
	return nil, cluster.Errorf(cluster.Unavailable, "%s keeps changing", path)
}

// unpackPart is the reverse of packFile.
func unpackPart(packed []byte) ([]byte, error) { return nvram.Unpack(packed, maxFlashBytes) }

// firmwarePlan is what Build or Receive does with the files of a guest's firmware and TPM.
type firmwarePlan struct {
	image   uefiImage
	files   firmwarePaths
	label   *firmwareLabel    // nil: the guest has no such files
	replace map[string][]byte // the new content by path; nil content deletes the file
}

// planFirmware chooses a guest's UEFI image and the files that it starts with. It changes nothing.
func (d *Driver) planFirmware(ctx context.Context, g virt.Guest, p platform) (plan firmwarePlan, err error) {
	h, err := readProperties(g)
	if err != nil || !p.uefiVars || !h.uefi && g.Hardware.TPM == "" {
		return plan, err
	}
	if plan.files, err = d.firmwarePaths(g.Stamp.Instance); err != nil {
		return plan, err
	}
	label, current, err := d.firmwareLabel(ctx, g.Stamp.Instance, plan.files, g.Stamp.Epoch, g.Firmware.Epoch)
	if err != nil {
		return plan, err
	}
	plan.replace = map[string][]byte{}
	variableBytes := fileSize(plan.files.variables)
	if c := g.Firmware.Committed; c != nil {
		for path, packed := range map[string][]byte{plan.files.variables: c.Variables, plan.files.tpm: c.TPM} {
			if current && fileSize(path) > 0 {
				continue
			}
			if plan.replace[path], err = unpackPart(packed); err != nil {
				return plan, fmt.Errorf("unpack the committed content of %s: %w", path, err)
			}
		}
		if variables, replaced := plan.replace[plan.files.variables]; replaced {
			label.Loader, variableBytes = c.Loader, int64(len(variables))
		}
	}
	if h.uefi {
		err = plan.planUEFI(g, uefiImages(descriptorDirs, p.arch, machine(h, p)), label.Loader, variableBytes)
	}
	plan.label = &firmwareLabel{Epoch: g.Firmware.Epoch, Loader: cmp.Or(plan.image.loader, label.Loader)} // BIOS keeps the variables.
	return plan, err
}

// apply writes the files, and then their label. The instance's directory exists. libvirt gives the
// files their owners when it starts the guest, and creates those that are missing.
func (f firmwarePlan) apply() error {
	if f.label == nil {
		return nil
	}
	for path, content := range f.replace {
		var err error
		switch {
		case content == nil && path == f.files.tpm: // libvirt sets a TPM up only if its directory is missing
			err = os.RemoveAll(filepath.Dir(path))
		case content == nil:
			err = removeFile(path)
		case path == f.files.tpm:
			err = writeTPM(path, content)
		default:
			err = durable.Replace(path, content)
		}
		if err != nil {
			return fmt.Errorf("restore the firmware state: %w", err)
		}
	}
	text, err := json.Marshal(f.label)
	if err != nil {
		return err
	}
	return durable.Replace(f.files.label, text)
}

// writeTPM writes swtpm's file with the directories that libvirt would make for it.
func writeTPM(path string, content []byte) error {
	own := filepath.Dir(path)
	if err := os.MkdirAll(own, 0o700); err != nil {
		return err
	}
	domain := filepath.Dir(own)
	for _, dir := range []string{domain, filepath.Dir(domain)} { // swtpm's user passes through these
		if err := os.Chmod(dir, dirMode); err != nil {
			return err
		}
	}
	return durable.Replace(path, content)
}

// removeTPM deletes the state of an instance's TPM, which lies outside the data directory.
func (d *Driver) removeTPM(id cluster.InstanceID) error {
	if d.cfg.mock() {
		return nil
	}
	dir := d.tpmDir(id)
	if there, err := exists(dir); err != nil || !there {
		return err
	}
	if err := os.RemoveAll(dir); err != nil {
		return err
	}
	return durable.SyncDir(filepath.Dir(dir))
}

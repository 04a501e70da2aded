package vmimport

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"

	"github.com/kilonova/kilonova/internal/nvram"
	"github.com/kilonova/kilonova/internal/xmltree"
)

// The compressed parts travel in the request for the server, which may have 112 KiB in base64.
const maxPackedVariables, maxPackedTPM = 52 << 10, 24 << 10

// FirmwareState is a machine's UEFI variables and TPM state, as a request for a server has them.
type FirmwareState struct {
	Variables []byte `json:"uefi_variables,omitempty"`
	TPM       []byte `json:"tpm,omitempty"`
}

// firmwareFiles is what a source has of a machine's firmware state. A part is nil if it has none.
type firmwareFiles struct {
	variables, tpm *firmwareFile
	tpmModel       string
	enforces       bool // its firmware enforces Secure Boot if the variables say so
	certificates   bool // the variables lack Microsoft's certificates of 2023
}

// firmwareFile is read twice: for the plan, and again when the machine is off.
type firmwareFile struct {
	open    func() (Disk, error)
	extract func([]byte) ([]byte, error)
	limit   int
	lost    error // why it is not kept
}

func (f *firmwareFile) kept() bool { return f != nil && f.lost == nil }

// why returns the reason for a loss as the end of a sentence.
func (f *firmwareFile) why() string {
	if f == nil {
		return ""
	}
	return fmt.Sprintf(": %.400s", f.lost)
}

func (f *firmwareFile) read(ctx context.Context) ([]byte, error) {
	d, err := f.open()
	if err != nil {
		return nil, err
	}
	content, err := d.firstBytes(ctx, nvram.MaxFileBytes)
	if err == nil {
		content, err = f.extract(content)
	}
	if err == nil && len(nvram.Pack(content)) > f.limit {
		return nil, fmt.Errorf("it has more than %d KiB when compressed", f.limit>>10)
	}
	return content, err
}

// try reads the file for the plan. An image that cannot be read while its machine runs counts as kept.
func (f *firmwareFile) try(ctx context.Context) []byte {
	content, err := f.read(ctx)
	if !errors.Is(err, errInUse) {
		f.lost = err
	}
	return content
}

// firstBytes also reads a raw file that a running machine has open.
func (d Disk) firstBytes(ctx context.Context, limit int64) ([]byte, error) {
	if d.raw {
		return d.file.head(limit)
	}
	c, err := d.Open(ctx)
	if err != nil {
		return nil, err
	}
	content := make([]byte, min(d.Bytes, limit))
	_, err = io.ReadFull(io.NewSectionReader(c, 0, d.Bytes), content)
	return content, errors.Join(err, c.Close())
}

// findFirmware tries the files. The variables overrule what the descriptor suggests about Secure Boot.
func (m *Machine) findFirmware(ctx context.Context, variables, tpm func() (Disk, error)) {
	f := &m.firmware
	if m.UEFI && m.UEFIVariables != "" {
		f.variables = &firmwareFile{open: variables, extract: nvram.Variables, limit: maxPackedVariables}
		if s, err := nvram.ParseStore(f.variables.try(ctx)); err == nil {
			_, missing := s.Certificates2023()
			m.SecureBoot, f.certificates = f.enforces && s.SecureBoot(), len(missing) > 0
		}
	}
	if m.TPM && m.TPMState != "" {
		f.tpm = &firmwareFile{open: tpm, extract: nvram.ParseTPM, limit: maxPackedTPM}
		f.tpm.try(ctx)
	}
}

// findProxmoxFirmware takes a configuration that parseProxmox has accepted.
func (m *Machine) findProxmoxFirmware(ctx context.Context, text []byte, open func(proxmoxVolume) (Disk, error)) {
	s, _, _ := proxmoxSettings(text)
	volume := func(key string) func() (Disk, error) {
		return func() (Disk, error) {
			v, _ := parseProxmoxVolume(s[key])
			if filepath.IsAbs(v.id) {
				return Disk{}, errors.New("it is a file of the host instead of a volume")
			}
			v.bytes = 0 // The stated size may include a storage's padding, and swtpm shortens its file.
			return open(v)
		}
	}
	m.firmware.enforces = m.SecureBoot || proxmoxOptions(s["efidisk0"], "file")["efitype"] == "4m"
	m.findFirmware(ctx, volume("efidisk0"), volume("tpmstate0"))
}

// findLibvirtFirmware takes a domain that parseLibvirt has accepted.
func (m *Machine) findLibvirtFirmware(ctx context.Context, text []byte, dirs folders) {
	root, _ := xmltree.Parse(text)
	variables, tpm := root.Child("os", "nvram"), root.Child("devices", "tpm")
	m.UEFIVariables = cmp.Or(m.UEFIVariables, variables.Child("source").Attr("file"), variables.Child("source").Attr("dev"))
	m.firmware.enforces = m.SecureBoot || root.Child("os", "loader").Attr("secure") == "yes"
	if model := tpm.Attr("model"); model == "tpm-crb" {
		m.firmware.tpmModel = model
	}
	inside := "tpm2/tpm2-00.permall"
	if source := tpm.Child("backend", "source"); m.TPMState != "" && source.Attr("path") != "" {
		m.TPMState, inside = source.Attr("path"), map[string]string{"dir": filepath.Base(inside)}[source.Attr("type")]
	}
	m.findFirmware(ctx, func() (Disk, error) {
		return openDisk(dirs.find, m.UEFIVariables, cmp.Or(variables.Attr("format"), "raw"))
	}, func() (Disk, error) {
		if tpm.Child("backend").Attr("version") == "1.2" {
			return Disk{}, errors.New("it is a TPM 1.2")
		}
		// The file has the same name for all machines, so a copy is found by the name of its folder.
		found, err := dirs.find(m.TPMState)
		if err != nil {
			return Disk{}, err
		}
		path, ok := resolved(filepath.Join(found.path, inside))
		if !ok || !dirs.contain(path) {
			return Disk{}, fmt.Errorf("%s has no readable file %s", found, inside)
		}
		return OpenImage(path, "raw")
	})
}

// ResetFirmware leaves the machine's UEFI variables and TPM state behind. Call it before Translate.
func (m *Machine) ResetFirmware() { m.firmware.variables, m.firmware.tpm = nil, nil }

// LimitFirmware applies what the cluster accepts from this user. Call it before Translate.
func (m *Machine) LimitFirmware(admin bool) {
	if m.firmware.tpm.kept() && !admin {
		m.firmware.tpm.lost = errors.New("you are not an administrator")
		m.Refuse("Only an administrator can import its TPM state, because the host parses it. " +
			"Have an administrator run the import, or give --reset-firmware for an empty TPM and new UEFI variables.")
	}
}

// FirmwareState reads the parts that the plan keeps, from a machine that is off.
func (m *Machine) FirmwareState(ctx context.Context) (state FirmwareState, _ error) {
	if f := m.firmware.variables; f.kept() {
		content, err := f.read(ctx)
		if err != nil {
			return state, fmt.Errorf("read the UEFI variables: %w", err)
		}
		if s, err := nvram.ParseStore(content); err == nil && m.SecureBoot != (m.firmware.enforces && s.SecureBoot()) {
			return state, errors.New("its UEFI variables have another setting for Secure Boot than the plan")
		}
		state.Variables = nvram.Pack(content)
	}
	if f := m.firmware.tpm; f.kept() {
		content, err := f.read(ctx)
		if err != nil {
			return state, fmt.Errorf("read the TPM state: %w", err)
		}
		state.TPM = nvram.Pack(content)
	}
	return state, nil
}

// KeptFirmware describes the parts of the firmware state that are kept.
func (m *Machine) KeptFirmware() (lines []string) {
	if m.firmware.variables.kept() {
		lines = append(lines, fmt.Sprintf("Its UEFI variables%s are kept.", aside("in ", m.UEFIVariables)))
	}
	if m.firmware.tpm.kept() {
		lines = append(lines, fmt.Sprintf("Its TPM state%s is kept.", aside("in ", m.TPMState)))
	}
	return lines
}

func (m *Machine) nameFirmwareLosses() {
	f := &m.firmware
	if m.UEFI && !f.variables.kept() {
		m.Warn("Its UEFI variables%s are not imported%s. A Linux guest needs a boot loader at EFI/BOOT/BOOTX64.EFI.",
			aside("in ", m.UEFIVariables), f.variables.why())
	} else if m.SecureBoot && f.certificates {
		m.Warn("It lacks Secure Boot certificates of 2023. `kilonova server certificates --enroll` adds them after the import.")
	}
	if f.tpm.kept() {
		m.Warn("Its TPM will measure another firmware. If it unlocks a disk, suspend BitLocker before the shutdown, or have the recovery key at hand.")
	} else if m.TPM {
		m.Warn("It gets a new, empty TPM%s%s. Have the recovery key at hand if the TPM unlocks a disk, as with BitLocker.",
			aside("in place of ", m.TPMState), f.tpm.why())
	}
}

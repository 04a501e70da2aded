package hostdisk

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"encoding/json"
	"io"
	"os"
	"slices"
	"strings"
)

// UnlockProblem says why the encrypted disks below the root and below a path without links may stay
// locked after a power cut. It returns "" if it sees no reason.
func (h *Host) UnlockProblem(path string) string {
	root, _ := h.fileSystemOf("/")
	data, _ := h.fileSystemOf(path)
	return cmp.Or(h.unlockProblemOf(root, true), h.unlockProblemOf(data, false))
}

func (h *Host) unlockProblemOf(device string, isRoot bool) (problem string) {
	if !strings.HasPrefix(device, "/dev/") {
		return ""
	}
	device = h.resolve(device)
	isLUKS2 := strings.HasPrefix(h.attribute(device, "dm/uuid"), "CRYPT-LUKS2")
	for _, below := range h.related(device, "slaves") {
		if !isLUKS2 {
			problem = cmp.Or(problem, h.unlockProblemOf(below, isRoot))
		} else if tokens, ok := readTokens(h.root + below); ok && !h.hasKeyFile(h.attribute(device, "dm/name")) {
			problem = cmp.Or(problem, h.judgeTokens(below, tokens, isRoot))
		}
	}
	return problem
}

func (h *Host) judgeTokens(device string, tokens map[string]luksToken, isRoot bool) string {
	var clevis, tpm, exempt bool
	for _, t := range tokens {
		clevis = clevis || t.Type == "clevis"
		if t.Type == "systemd-tpm2" && !t.PIN && len(t.Slots) > 0 {
			tpm, exempt = true, exempt || !t.obeysLockout()
		}
	}
	switch {
	case !clevis && !tpm:
		return device + " needs a passphrase or a PIN"
	case isRoot && h.has("/usr/share/initramfs-tools/init") && !h.has("/etc/kernel/postinst.d/dracut") &&
		!(clevis && h.has("/usr/share/initramfs-tools/hooks/clevis")):
		return "its initramfs cannot unlock the root file system on " + device + " without dracut or clevis-initramfs"
	case !clevis && !exempt:
		return "the TPM withholds the key of " + device + " after several power cuts, unless it is enrolled again under Debian 13"
	}
	return ""
}

func (h *Host) has(path string) bool {
	_, err := os.Stat(h.root + path)
	return err == nil
}

// hasKeyFile reports whether a file or a script unlocks a mapping; see crypttab(5).
func (h *Host) hasKeyFile(name string) bool {
	table, _ := os.ReadFile(h.root + "/etc/crypttab")
	for line := range strings.Lines(string(table)) {
		if f := strings.Fields(line); len(f) > 2 && f[0] == name && (!slices.Contains([]string{"none", "-"}, f[2]) || strings.Contains(line, "keyscript=")) {
			return true
		}
	}
	return h.has("/etc/cryptsetup-keys.d/" + name + ".key")
}

// luksToken says how one of a container's keys is found.
type luksToken struct {
	Type  string          `json:"type"`
	Slots []string        `json:"keyslots"`
	PIN   bool            `json:"tpm2-pin"`
	Blob  json.RawMessage `json:"tpm2-blob"`
}

// readTokens reads the JSON area of a LUKS2 header.
func readTokens(device string) (tokens map[string]luksToken, ok bool) {
	const binaryHeader, largestHeader = 4096, 4 << 20
	f, err := os.Open(device)
	if err != nil {
		return nil, false
	}
	defer f.Close()
	var header struct{ Tokens map[string]luksToken }
	magic := make([]byte, 8)
	_, err = io.ReadFull(f, magic)
	ok = err == nil && bytes.Equal(magic, []byte("LUKS\xba\xbe\x00\x02")) &&
		json.NewDecoder(io.NewSectionReader(f, binaryHeader, largestHeader)).Decode(&header) == nil
	return header.Tokens, ok
}

// obeysLockout reports whether the sealed key is known to lack the attribute noDA, as those of
// systemd before 256 do. A TPM counts each power cut as a wrong guess at such a key. The blob has a
// TPM2B_PRIVATE and then a TPM2B_PUBLIC, whose attributes follow its size, type and algorithm.
func (t luksToken) obeysLockout() bool {
	const noDA = 1 << 10
	var blob []byte
	if json.Unmarshal(t.Blob, &blob) != nil || len(blob) < 2 {
		return false
	}
	attributes := 2 + int(binary.BigEndian.Uint16(blob)) + 6
	return len(blob) >= attributes+4 && binary.BigEndian.Uint32(blob[attributes:])&noDA == 0
}

package disks

import (
	"bytes"
	"context"
	"embed"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

// This file gives encrypted volumes a container without a cipher. Real LUKS takes seconds for each key, and fills
// the holes of a disk with noise. The scripts in luks/ stand before qemu-img and qemu-nbd. Their container has a
// header with the passphrase, and then the data. So a wrong key, and a header that is missing or doubled, still show.

const (
	luksMagic       = "LUKS\xba\xbe\n"
	luksHeaderBytes = 505 * pageBytes // as QEMU's; the scripts have it too
)

//go:embed luks
var luksScripts embed.FS

// installLUKS puts the scripts first in the PATH.
func installLUKS() error {
	dir := filepath.Join(scratchDir, "luks")
	if err := os.CopyFS(scratchDir, luksScripts); err != nil {
		return err
	}
	for _, name := range []string{"qemu-img", "qemu-nbd"} {
		if err := os.Chmod(filepath.Join(dir, name), 0o755); err != nil {
			return err
		}
	}
	return os.Setenv("PATH", dir+":"+os.Getenv("PATH"))
}

// readKey returns the passphrase of a container, or nil if the disk is none.
func readKey(from io.ReaderAt) ([]byte, error) {
	header := make([]byte, recordBytes)
	_, err := from.ReadAt(header, 0)
	rest, isContainer := bytes.CutPrefix(header, []byte(luksMagic))
	if key, _, _ := bytes.Cut(rest, []byte("\n")); isContainer {
		return key, err
	}
	return nil, err
}

// unlocked returns the disk as its guest sees it.
func (g guestDisk) unlocked() (guestDisk, error) {
	key, err := readKey(g)
	if key != nil {
		g.start = luksHeaderBytes
	}
	return g, err
}

func (d lastingDriver) Build(ctx context.Context, g virt.Guest) error {
	for _, one := range g.Disks {
		d.host.w.checkKey(one)
	}
	return d.Driver.Build(ctx, g)
}

func (d lastingDriver) AttachDisk(ctx context.Context, id cluster.InstanceID, one virt.Disk) error {
	d.host.w.checkKey(one)
	return d.Driver.AttachDisk(ctx, id, one)
}

// checkKey checks that the hypervisor gets a key for exactly the files that are containers, and that it opens them.
func (w *world) checkKey(d virt.Disk) {
	f, err := os.Open(d.Path)
	if err != nil {
		return // The hypervisor finds that out too.
	}
	defer f.Close()
	if key, err := readKey(f); err == nil && !bytes.Equal(key, d.Secret) {
		w.report(&violation{checkKey, fmt.Sprintf("%s has the key %.8q, and is opened with %.8q", d.Path, key, d.Secret)})
	} else if key != nil {
		w.count(countEncrypted, 1)
	}
}

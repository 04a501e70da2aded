package libvirt

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"strings"

	rpc "github.com/digitalocean/go-libvirt"

	"github.com/kilonova/kilonova/internal/abandon"
	"github.com/kilonova/kilonova/internal/lazyregexp"
)

// savedHeader is libvirt's virQEMUSaveHeader. The definition and the cookie follow it, each with a
// final zero, and are padded to DataBytes so that they can be edited.
type savedHeader struct {
	Magic                                                [16]byte
	Version, DataBytes, WasRunning, Format, CookieOffset uint32
	Unused                                               [14]uint32
}

const (
	savedMagic       = "LibvirtQemudSave"
	maxSavedDataSize = 16 * mib
)

// adaptSaved gives a domain's saved memory the CPU flags and the cache modes of this host. libvirt has no
// call that edits the cookie.
func (d *Driver) adaptSaved(ctx context.Context, dom rpc.Domain) error {
	f, err := os.OpenFile(d.savedFile(dom), os.O_RDWR, 0)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission) {
		return nil // This libvirt has it elsewhere.
	} else if err != nil {
		return err
	}
	defer f.Close()
	err = editSaved(f, func(document []byte) ([]byte, error) {
		var buffered []byte
		if err := abandon.On(ctx, func() error { buffered = withoutDirectIO(document); return nil }); err != nil {
			return nil, err
		}
		return d.adaptCPU(ctx, buffered)
	})
	if err != nil {
		return fmt.Errorf("adapt the saved guest to this host: %w", err)
	}
	return nil
}

var diskElement = lazyregexp.New(`(?s)<disk\s.*?</disk>`)

// withoutDirectIO is avoidDirectIO for the definition of a saved guest, as libvirt formats it.
func withoutDirectIO(document []byte) []byte {
	return diskElement.ReplaceAllFunc(document, func(element []byte) []byte {
		var v diskView
		if xml.Unmarshal(element, &v) != nil || v.Driver.Cache != "none" || v.Source.File == "" || !needsStablePages(v.Source.File) {
			return element
		}
		return []byte(strings.NewReplacer(" cache='none'", " cache='writeback'", " io='native'", "").Replace(string(element)))
	})
}

// editSaved rewrites the definition and the cookie in place. It leaves a format that it does not know to libvirt.
func editSaved(f *os.File, edit func([]byte) ([]byte, error)) error {
	var h savedHeader
	if binary.Read(f, binary.NativeEndian, &h) != nil || string(h.Magic[:]) != savedMagic || h.Version != 2 || h.DataBytes > maxSavedDataSize {
		return nil
	}
	data := make([]byte, h.DataBytes)
	if _, err := io.ReadFull(f, data); err != nil {
		return err
	}
	data = bytes.TrimRight(data, "\x00")
	edited, err := edit(data)
	if err != nil || bytes.Equal(edited, data) || len(edited) >= int(h.DataBytes) {
		return err
	}
	if h.CookieOffset != 0 {
		h.CookieOffset = uint32(bytes.IndexByte(edited, 0) + 1)
	}
	head, _ := binary.Append(nil, binary.NativeEndian, h) // It has a fixed size.
	_, err = f.WriteAt(slices.Concat(head, edited, make([]byte, max(len(data)-len(edited), 0))), 0)
	return errors.Join(err, f.Sync())
}

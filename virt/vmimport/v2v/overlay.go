package v2v

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/nbd"
	"github.com/kilonova/kilonova/virt/vmimport"
)

func overlayName(i int) string { return fmt.Sprintf("disk%d.qcow2", i) }

// watchedDisk counts each read as progress.
type watchedDisk struct {
	*vmimport.Content
	*sandbox
}

func (d watchedDisk) ReadAt(p []byte, offset int64) (int, error) {
	d.stall.Reset(stallTimeout)
	stored := int64(0) // A descriptor can make a disk larger than its file.
	if last := len(d.Data) - 1; last >= 0 {
		stored = min(max(0, d.Data[last].Offset+d.Data[last].Length-offset), int64(len(p)))
	}
	if clear(p[stored:]); stored > 0 {
		if n, err := d.Content.ReadAt(p[:stored], offset); int64(n) < stored || err != nil && !errors.Is(err, io.EOF) {
			return n, err
		}
	}
	return len(p), nil
}

// addOverlay creates the overlay of a disk. virt-v2v trims every file system, which would count all
// free space as changed. An overlay in version 2 of qcow2 ignores trims, and still stores written zeros.
func (s *sandbox) addOverlay(i int, d vmimport.Disk) error {
	create := []string{"qemu-img", "create", "-f", "qcow2", "-o", "compat=0.10"}
	if d.Open != nil {
		content, err := d.Open(s.ctx)
		if err != nil {
			return err
		}
		s.closers = append(s.closers, content.Close)
		server, err := nbd.Serve(watchedDisk{content, s}, d.Bytes, content.Data)
		if err != nil {
			return err
		}
		s.closers = append(s.closers, server.Close)
		if err := server.GrantTo(s.uid); err != nil {
			return err
		}
		create = append(create, "-F", "raw", "-b", server.URI())
	}
	return s.run(append(create, overlayName(i), fmt.Sprint(d.Bytes))...)
}

// changes unpacks an overlay into a sparse file, which outlives the sandbox. The overlay is parsed
// only in the sandbox, because the guest's programs have run there.
func (s *sandbox) changes(i int, size int64) (*vmimport.Content, error) {
	overlay, raw := overlayName(i), fmt.Sprintf("disk%d.raw", i)
	if err := s.run("qemu-img", "rebase", "-f", "qcow2", "-u", "-b", "", overlay); err != nil {
		return nil, err
	}
	var listing []byte
	var ranges []struct {
		Start, Length int64
		Present       bool
	}
	err := s.talk([]string{"qemu-img", "map", "-f", "qcow2", "--output=json", overlay}, func(_ io.WriteCloser, lines *bufio.Scanner) {
		for lines.Scan() {
			listing = append(listing, lines.Bytes()...)
		}
	})
	if err == nil {
		err = json.Unmarshal(listing, &ranges)
	}
	if err != nil {
		return nil, err
	}
	f, err := s.create(raw)
	if err != nil {
		return nil, err
	}
	if err := s.run("qemu-img", "convert", "-f", "qcow2", "-O", "raw", overlay, raw); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	c := &vmimport.Content{ReaderAt: f, Close: f.Close}
	for _, r := range ranges {
		if r.Present && r.Start < size {
			c.Data = append(c.Data, virt.Extent{Offset: r.Start, Length: min(r.Length, size-r.Start)})
		}
	}
	return c, nil
}

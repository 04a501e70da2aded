package vmimport

import (
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"sort"

	"github.com/kilonova/kilonova/virt"
)

// piece is a range of a disk that is stored without compression in a file.
type piece struct {
	virt.Extent
	in  *file
	at  int64  // in the file
	sum string // of a block of an XVA; empty otherwise
}

// pieces is a disk's data in ascending order. What lies between them reads as zeros.
type pieces []piece

// ReadAt implements io.ReaderAt.
func (all pieces) ReadAt(p []byte, offset int64) (int, error) {
	clear(p)
	end := offset + int64(len(p))
	for _, next := range all[sort.Search(len(all), func(i int) bool { return all[i].Offset+all[i].Length > offset }):] {
		if next.Offset >= end {
			break
		}
		from, to := max(next.Offset, offset), min(next.Offset+next.Length, end)
		if err := next.read(p[from-offset:to-offset], from-next.Offset); err != nil {
			return 0, err
		}
	}
	return len(p), nil
}

func (c piece) read(p []byte, skip int64) error {
	if c.sum != "" && int64(len(p)) < c.Length { // The checksum covers the whole piece.
		whole := make([]byte, c.Length)
		err := c.read(whole, 0)
		copy(p, whole[skip:])
		return err
	}
	f, _, err := c.in.open() // A disk may have more files than a process can keep open.
	if err != nil {
		return err
	}
	defer f.Close()
	if _, err := f.ReadAt(p, c.in.offset+c.at+skip); err != nil {
		return fmt.Errorf("read %s: %w", c.in, err)
	}
	if c.sum != "" && !matchesXVASum(p, c.sum) {
		return fmt.Errorf("the block at byte %d of %s does not match its checksum; export or copy it again", c.at, c.in)
	}
	return nil
}

// fileVersions has the version that each file had before its tables were read.
type fileVersions map[file]string

// index records the version of a file, and then lets a function read it.
func (v fileVersions) index(p file, read func(*io.SectionReader) error) error {
	f, size, err := p.open()
	if err != nil {
		return err
	}
	defer f.Close()
	if v[p], err = p.version(f); err != nil {
		return err
	}
	return read(io.NewSectionReader(f, p.offset, size))
}

func (v fileVersions) check() error {
	for p, version := range v {
		if err := p.checkVersion(version); err != nil {
			return err
		}
	}
	return nil
}

// disk describes the disk that consists of the pieces.
func (all pieces) disk(origin file, bytes int64, versions fileVersions) Disk {
	open := func(ctx context.Context) (*Content, error) {
		for p := range versions {
			if err := p.verify(ctx); err != nil {
				return nil, err
			}
		}
		c := &Content{ReaderAt: all, Close: versions.check}
		for _, p := range all {
			if last := len(c.Data) - 1; last >= 0 && c.Data[last].Offset+c.Data[last].Length == p.Offset {
				c.Data[last].Length += p.Length
			} else {
				c.Data = append(c.Data, p.Extent)
			}
		}
		return c, versions.check()
	}
	version := sha256.Sum256(fmt.Append(nil, origin, versions)) // fmt sorts a map by its keys.
	return Disk{Origin: origin.String(), Bytes: bytes, Version: fmt.Sprintf("%x", version), Open: open}
}

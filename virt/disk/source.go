package disk

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/nbd"
)

// Length returns the bytes in a list of extents.
func Length(extents []virt.Extent) (bytes int64) {
	for _, e := range extents {
		bytes += e.Length
	}
	return bytes
}

// checkExtents refuses what is no ascending list within the file: it may come from another node.
func checkExtents(bytes int64, extents []virt.Extent) error {
	const most = MaxSize + MaxSize>>10 // with a LUKS header or the tables of qcow2
	if bytes <= 0 || bytes > most {
		return fmt.Errorf("a file of %d bytes: want 1 to %d", bytes, int64(most))
	}
	at := int64(0)
	for _, e := range extents {
		if e.Offset < at || e.Length <= 0 || e.Length > bytes || e.Offset > bytes-e.Length {
			return fmt.Errorf("extent of %d bytes at %d of %d is out of order or range", e.Length, e.Offset, bytes)
		}
		at = e.Offset + e.Length
	}
	return nil
}

// Source is what a copy reads: a stored disk, or one that is open. The zero value is an empty disk.
type Source struct {
	Location string // a path, or the URI of an RBD image
	Format   string
	Base     virt.RootDisk // if set, its Base replaces the backing file that a qcow2 image names

	// Reader is read in place of Location if it has a File, which must allow concurrent reads.
	Reader virt.ExportedDisk

	// Encrypted marks a LUKS container. It is copied as it is, and so stays thin, unless Secret gives
	// a passphrase that is not the target's. Only a Location can be decrypted.
	Encrypted bool
	Secret    []byte

	// Acquire, if not nil, makes the disk's devices exist until release is called. See Acquired.
	Acquire func(context.Context) (layers virt.BlockLayers, release func(), err error)

	// Frozen marks block devices that never change, so that a copy in their pool can be a layer on them.
	Frozen bool

	header []byte // of the LUKS container whose stored ranges Reader decrypts
}

// SourceOf returns a disk that a hypervisor reads. If the disk is encrypted, a copy must have the
// same passphrase, and keeps the holes that the hypervisor has reported.
func SourceOf(r virt.DiskReader) Source {
	if r.Header != nil {
		r.Data = r.Stored
	}
	return Source{Reader: virt.ExportedDisk{File: spanReader{r}, Bytes: r.Size, Extents: r.Data}, header: r.Header}
}

// DescribeContainer sets Header and Stored from the file of the LUKS volume that out decrypts.
func DescribeContainer(path string, out *virt.DiskReader) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	file, err := FileReader(f)
	const maxHeader = 16 << 20
	header := file.Bytes - out.Size
	if err != nil || header <= 0 || header > maxHeader {
		return err
	}
	for _, e := range file.Extents {
		if start, end := max(e.Offset, header), e.Offset+e.Length; start < end {
			out.Stored = append(out.Stored, virt.Extent{Offset: start - header, Length: end - start})
		}
	}
	out.Header = make([]byte, header)
	_, err = f.ReadAt(out.Header, 0)
	return err
}

// Acquired returns the source with a Location that exists until release is called. Copy and Export call it.
func (s Source) Acquired(ctx context.Context) (_ Source, release func(), err error) {
	if s.Acquire == nil {
		return s, func() {}, nil
	}
	layers, release, err := s.Acquire(ctx)
	if err == nil {
		s.Location, s.Format, s.Acquire = layers[0], layers.Format(0), nil
	}
	return s, release, err
}

// read calls use with the open source, decrypted if it has a Secret. It locks a file as QEMU does,
// so it fails if a guest may write to the file, and no guest opens it meanwhile.
func (s Source) read(ctx context.Context, use func(virt.ExportedDisk) error) error {
	if s.Secret == nil && (s.Reader.File != nil || s.Location == "") {
		return use(s.Reader)
	}
	s, release, err := s.Acquired(ctx)
	if err != nil {
		return err
	}
	defer release()
	if !IsRBD(s.Location) {
		r, err := OpenIdle(s.Location, true)
		if err != nil {
			return err
		}
		defer r.Close()
		if s.Format == string(Raw) && s.Secret == nil {
			r.Bytes = divideUp(r.Bytes, sector) * sector
			return use(r)
		}
	}
	p, err := nbd.Start(ctx, nbd.Source{Path: s.Location, Format: s.Format, Secret: s.Secret, Base: s.Base}, false)
	if err != nil {
		return err
	}
	defer p.Close()
	extents, err := p.Data(ctx)
	if err != nil {
		return err
	}
	return use(virt.ExportedDisk{File: p, Bytes: p.Size(), Extents: extents})
}

// Export writes the source to a new image file in any format.
func (s Source) Export(ctx context.Context, path string, to Format) error {
	return s.read(ctx, func(r virt.ExportedDisk) error {
		if to == Raw {
			return Copy(ctx, Source{Reader: r}, Target{Location: path})
		}
		server, err := nbd.Serve(r.File, r.Bytes, r.Extents)
		if err != nil {
			return err
		}
		err = whileFreeSpace(ctx, filepath.Dir(path), func(ctx context.Context) error { return Export(ctx, server.URI(), Raw, path, to) })
		return cmp.Or(server.Close(), err) // qemu-img does not learn why a read failed.
	})
}

// The bytes of an image file on which QEMU holds a shared lock while it may write to the file, and
// while it lets no other process write to it (QEMU, block/file-posix.c).
const (
	writerLock   = 100 + 1
	noWriterLock = 200 + 1
)

// OpenIdle is FileReader for a path. It fails with virt.ErrUnavailable while QEMU may write to the
// file. With lock, QEMU cannot open the file for writing until the reader is closed.
func OpenIdle(path string, lock bool) (r virt.ExportedDisk, err error) {
	if err := checkPaths(path); err != nil {
		return r, err
	}
	f, err := os.Open(path)
	if err != nil {
		return r, err
	}
	if lock {
		err = unix.FcntlFlock(f.Fd(), unix.F_OFD_SETLK, &unix.Flock_t{Type: unix.F_RDLCK, Start: noWriterLock, Len: 1})
	}
	writer := unix.Flock_t{Type: unix.F_WRLCK, Start: writerLock, Len: 1}
	if err = cmp.Or(err, unix.FcntlFlock(f.Fd(), unix.F_OFD_GETLK, &writer)); err == nil && writer.Type != unix.F_UNLCK {
		err = fmt.Errorf("%w: %w", errWritten, virt.ErrUnavailable)
	}
	if err == nil {
		r, err = FileReader(f)
	}
	if err != nil {
		return r, fmt.Errorf("open %s: %w", path, errors.Join(err, f.Close()))
	}
	return r, nil
}

// FileReader returns the bytes of an open file as a raw disk, whose Close closes the file.
func FileReader(f *os.File) (virt.ExportedDisk, error) {
	list := nbd.ExtentList{Extents: []virt.Extent{}}
	size, err := f.Seek(0, io.SeekEnd)
	if err == nil && isDevice(f.Name()) { // It does not tell its holes.
		list.Add(0, size)
	} else if err == nil {
		err = list.AddFile(context.Background(), f, size)
	}
	return virt.ExportedDisk{Format: string(Raw), Bytes: size, File: f, Extents: list.Extents, Close: f.Close}, err
}

func isDevice(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode()&os.ModeDevice != 0
}

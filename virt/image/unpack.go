package image

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/ovf"
)

// The default limit of unpacking. An archive may unpack to unpackedFloor bytes. Beyond that, it may
// unpack to unpackedRatio times as many bytes as were read from it, up to MaxUnpackedBytes. The ratio
// stops a decompression bomb early, and the floor admits a small system on a mostly empty disk.
const (
	unpackedFloor    = 4 << 30
	unpackedRatio    = 200
	MaxUnpackedBytes = 1 << 40
)

// Unpacker finds and inspects the disk in a file that may be compressed, or an OVA, or both. The zero
// value is ready for use.
type Unpacker struct {
	Dir      string // for temporary files; "" is the system's directory
	MaxBytes int64  // that an archive may unpack to; 0 selects the default limit

	// RawIsAny makes the claim Raw match any hard disk format inside an archive. The disk is checked
	// as what it is. Clients declare archives raw when they do not know what is in them.
	RawIsAny bool

	// Reserve, if set, is called before so many bytes are written to Dir. Its error ends the work.
	Reserve func(bytes int64) error

	// Watch, if set, is called when a step begins to read a file of the given size. The step writes
	// what it reads to the result.
	Watch func(step string, size int64) io.Writer
}

// Disk is a disk that has passed Check. The caller closes it.
type Disk struct {
	Data   *io.SectionReader
	Format Format
	Info   Info

	Archive Kind // the innermost archive that held it; "" if the file itself is the disk
	UEFI    bool // the descriptor of its OVA asks for UEFI

	SecureBoot bool // the descriptor asks for UEFI with Secure Boot

	temporary []*os.File
}

// Close frees the space of the temporary files, which have no names.
func (d *Disk) Close() error {
	var err error
	for _, f := range d.temporary {
		err = errors.Join(err, f.Close())
	}
	d.temporary = nil
	return err
}

// Open returns the disk in a file. If claimed is "", the disk may have any format. An error with the
// code Invalid says what is wrong with the file, and one with the code TooLarge that it unpacks to more
// than the limit. Nothing is left behind after an error or a crash.
func (u Unpacker) Open(ctx context.Context, r io.ReaderAt, size int64, claimed Format) (*Disk, error) {
	from := &source{ctx: ctx, r: r}
	d := &Disk{}
	err := d.set(io.NewSectionReader(from, 0, size))
	if err == nil {
		err = u.unwrap(ctx, d)
	}
	if err == nil {
		err = u.check(d, claimed)
	}
	if from.err != nil {
		err = from.err // A file that cannot be read must not be called damaged.
	}
	if err != nil {
		_ = d.Close() // Nothing is lost with a temporary file.
		return nil, err
	}
	return d, nil
}

// set makes data the current content of the disk, and inspects it.
func (d *Disk) set(data *io.SectionReader) (err error) {
	d.Data = data
	d.Info, err = Inspect(data, data.Size())
	return err
}

// unwrap removes one layer of compression and then one OVA, where there are any.
func (u Unpacker) unwrap(ctx context.Context, d *Disk) error {
	if d.Info.Kind.compressed() {
		if err := u.expand(ctx, d); err != nil {
			return err
		}
	}
	if d.Info.Kind != OVA {
		return nil
	}
	if slices.ContainsFunc(d.Info.Formats, func(f Format) bool { return f != Kernel && f != Ramdisk }) {
		return refuse("it is an OVA and also %s", d.Info.name()) // A file name can look like those two.
	}
	files, err := listOVA(d.Data)
	if err != nil {
		return err
	}
	descriptor, dir, err := readOVF(files)
	if err != nil {
		return err
	}
	name, err := ovaDiskName(descriptor, files, dir)
	if err != nil {
		return err
	}
	if err := u.verifyManifests(files); err != nil {
		return err
	}
	if err = d.set(files[name]); err == nil && d.Info.Kind == Gzip { // OVF allows no other compression.
		err = u.expand(ctx, d)
	}
	d.Archive = OVA
	d.UEFI, d.SecureBoot = ovf.Firmware(descriptor.Root)
	return err
}

// check judges what is left after unwrapping.
func (u Unpacker) check(d *Disk, claimed Format) error {
	d.Format = claimed
	if claimed == "" || claimed == Raw && u.RawIsAny && d.Archive != "" {
		d.Format = Raw
		for _, f := range []Format{ISO, QCOW2, VMDK, VDI, VHD, VHDX} {
			if slices.Contains(d.Info.Formats, f) && (f != ISO || claimed == "") {
				d.Format = f
			}
		}
	}
	if d.Archive == "" {
		return Check(d.Format, d.Info)
	}
	if k := d.Info.Kind; k != "" {
		return notADisk(d.Archive, k)
	}
	if problem := (Policy{}).problem(d.Format, d.Info); problem != "" {
		return refuse("it is %s, and the disk inside is unacceptable: %s", d.Archive, problem)
	}
	return nil
}

func notADisk(outer, inner Kind) error {
	if inner.document() {
		return refuse("it is %s that holds %s, not a disk", outer, inner)
	}
	return refuse("it is %s that holds %s: nested archives are not unpacked, so extract the disk first", outer, inner)
}

// limit returns how many bytes may come out of so many bytes of an archive.
func (u Unpacker) limit(packed int64) int64 {
	if u.MaxBytes > 0 {
		return u.MaxBytes
	}
	return min(max(unpackedFloor, min(packed, MaxUnpackedBytes)*unpackedRatio), MaxUnpackedBytes)
}

func (u Unpacker) tooLarge(kind Kind, packed int64) error {
	return cluster.Errorf(cluster.TooLarge, "image is refused: it is %s that unpacks to more than the limit of %d bytes", kind, u.limit(packed))
}

// expand replaces the content of d, which is compressed, with a temporary file.
func (u Unpacker) expand(ctx context.Context, d *Disk) error {
	kind := d.Info.Kind
	if statedSize(kind, d.Data) > uint64(u.limit(d.Data.Size())) {
		return u.tooLarge(kind, d.Data.Size())
	}
	file, err := os.CreateTemp(u.Dir, "kilonova-*.tmp")
	if err != nil {
		return fmt.Errorf("unpack image: %w", err)
	}
	d.temporary = append(d.temporary, file)
	if err := os.Remove(file.Name()); err != nil {
		return fmt.Errorf("unpack image: %w", err)
	}
	packed := &counter{r: u.watched("unpack", d.Data)}
	r, err := decompress(kind, packed)
	if err != nil {
		return damaged(kind, err)
	}
	defer r.Close()
	size, err := u.copySparse(ctx, file, &expansion{u: u, kind: kind, r: r, packed: packed})
	if err != nil {
		return err
	}
	d.Archive = kind
	return d.set(io.NewSectionReader(file, 0, size))
}

// expansion reads the content of an archive up to the limit, and explains the decoder's errors.
type expansion struct {
	u      Unpacker
	kind   Kind
	r      io.Reader
	packed *counter
	done   int64
}

func (e *expansion) Read(p []byte) (int, error) {
	n, err := e.r.Read(p)
	if e.done == 0 && n > 0 { // A nested archive is refused before all of it is unpacked.
		if inner := archiveKindOf(p[:n]); inner != "" && inner != OVA && inner != tarArchive {
			return 0, notADisk(e.kind, inner)
		}
	}
	if e.done += int64(n); e.done > e.u.limit(e.packed.n) {
		return 0, e.u.tooLarge(e.kind, e.packed.n)
	}
	if err != nil && err != io.EOF {
		return 0, damaged(e.kind, err)
	}
	return n, err
}

// watched returns a reader of the whole file that reports its progress.
func (u Unpacker) watched(step string, file *io.SectionReader) io.Reader {
	r := io.NewSectionReader(file, 0, file.Size())
	if u.Watch == nil {
		return r
	}
	return io.TeeReader(r, u.Watch(step, r.Size()))
}

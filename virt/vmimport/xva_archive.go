package vmimport

import (
	"archive/tar"
	"context"
	"crypto/sha1" // XenServer used it before version 8.1.
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/cespare/xxhash/v2"

	"github.com/kilonova/kilonova/virt"
)

// An XVA is a tar archive of ova.xml and, for each disk, numbered blocks such as Ref:7/00000012, each
// followed by its checksum (stream_vdi.ml in xen-api). A missing number stands for as many zeros as
// the first block is long. An empty block only keeps a connection alive: it takes a number, but no
// space on the disk. The first and the last block are always there. No name becomes a path here.
const (
	xvaDescriptor = "ova.xml"
	maxXVABlock   = 16 << 20
)

// xvaDisk is the blocks of one disk.
type xvaDisk struct {
	blocks    pieces
	next, end int64 // the number and the offset after the last block
}

func readXVA(ctx context.Context, whole file) ([]*Machine, error) {
	var text []byte
	var disks map[string]*xvaDisk
	versions := fileVersions{}
	if err := versions.index(whole, func(r *io.SectionReader) (err error) {
		text, disks, err = parseXVAArchive(ctx, r, &whole)
		return err
	}); err != nil {
		return nil, fmt.Errorf("read the XVA %s, which may be truncated or damaged: %w", whole, err)
	}
	unused := maps.Clone(disks)
	all, err := parseXVA(text, func(reference string, size int64) (Disk, error) {
		found := disks[reference]
		delete(unused, reference)
		if found == nil {
			return Disk{}, errors.New("the XVA has no data for it; it is truncated, or an export of metadata only")
		}
		d := found.blocks.disk(file{path: whole.path, member: reference}, size, versions)
		if found.end != size {
			return d, errOtherSize(d, found.end, size)
		}
		return d, nil
	})
	if err == nil {
		leaveFiles(all, slices.Sorted(maps.Keys(unused)))
	}
	return all, err
}

// parseXVAArchive returns the descriptor, and the disks by their references. It reads no block.
func parseXVAArchive(ctx context.Context, r *io.SectionReader, in *file) ([]byte, map[string]*xvaDisk, error) {
	archive, disks := tar.NewReader(r), map[string]*xvaDisk{}
	text, err := nextMember(archive, maxDescriptor, xvaDescriptor)
	for ; err == nil; err = ctx.Err() {
		h, err := archive.Next()
		if errors.Is(err, io.EOF) {
			return text, disks, nil
		} else if err != nil {
			return nil, nil, err
		} else if h.Typeflag == tar.TypeDir {
			continue
		}
		reference, suffix, _ := strings.Cut(h.Name, "/")
		if disks[reference] == nil {
			disks[reference] = &xvaDisk{}
		}
		d := disks[reference]
		n, err := strconv.ParseInt(suffix, 10, 32)
		if err != nil || h.Typeflag != tar.TypeReg || h.Size > maxXVABlock || n < d.next || d.next == 0 && (n > 0 || h.Size == 0) || len(disks) > maxTotalDevices {
			return nil, nil, fmt.Errorf("%.100q is not the next block of a disk", h.Name)
		}
		at, _ := r.Seek(0, io.SeekCurrent) // It cannot fail.
		sum, err := nextMember(archive, 2*sha1.Size+2, h.Name+".xxhash", h.Name+".checksum")
		if err != nil {
			return nil, nil, err
		}
		if n > d.next {
			d.end += (n - d.next) * d.blocks[0].Length
		}
		if h.Size > 0 {
			d.blocks = append(d.blocks, piece{virt.Extent{Offset: d.end, Length: h.Size}, in, at, string(sum)})
		}
		d.next, d.end = n+1, d.end+h.Size
	}
	return nil, nil, err
}

// nextMember reads the next file of an archive, which must have one of the names and 1 to limit bytes.
func nextMember(archive *tar.Reader, limit int64, names ...string) ([]byte, error) {
	h, err := archive.Next()
	if err != nil {
		return nil, fmt.Errorf("find %.100q: %w", names[0], err)
	}
	if !slices.Contains(names, h.Name) || h.Typeflag != tar.TypeReg || h.Size == 0 || h.Size > limit {
		return nil, fmt.Errorf("it has %.100q with %d bytes in place of %.100q", h.Name, h.Size, names[0])
	}
	return io.ReadAll(archive)
}

func matchesXVASum(block []byte, sum string) bool {
	if sum = strings.ToLower(strings.TrimSpace(sum)); len(sum) == 2*sha1.Size {
		return sum == fmt.Sprintf("%x", sha1.Sum(block))
	}
	return sum == fmt.Sprintf("%016x", xxhash.Sum64(block))
}

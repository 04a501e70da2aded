package openstacktest

import (
	"crypto/sha512"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"sync"
)

// Disk is the content of a volume or a root disk: zeros, with a text at TextOffset.
type Disk struct {
	GiB  int
	Text string

	// LUKS1 stands for a guest that has encrypted the whole disk, which qemu-img then cannot
	// convert.
	LUKS1 bool
}

// TextOffset is where a Disk has its text.
const TextOffset = 39 << 20

func (d Disk) bytes() int64 { return int64(d.GiB) << 30 }

// ReadAt implements io.ReaderAt for a disk without an end.
func (d Disk) ReadAt(data []byte, offset int64) (int, error) {
	clear(data)
	switch at := TextOffset - offset; {
	case at >= 0 && at < int64(len(data)):
		copy(data[at:], d.Text)
	case at < 0 && -at < int64(len(d.Text)):
		copy(data, d.Text[-at:])
	}
	return len(data), nil
}

// encode returns the disk in the format raw or qcow2.
func (d Disk) encode(format, dir string) (*io.SectionReader, error) {
	if format == "raw" {
		return io.NewSectionReader(d, 0, d.bytes()), nil
	}
	raw, err := os.CreateTemp(dir, "")
	if err != nil {
		return nil, err
	}
	_, err = raw.WriteAt([]byte(d.Text), TextOffset)
	if err := errors.Join(err, raw.Truncate(d.bytes()), raw.Close()); err != nil {
		return nil, err
	}
	converted := raw.Name() + "." + format
	out, err := exec.Command("qemu-img", "convert", "-c", "-f", "raw", "-O", format, raw.Name(), converted).CombinedOutput()
	if err != nil {
		return nil, fmt.Errorf("run qemu-img: %w: %s", err, out)
	}
	data, err := os.ReadFile(converted)
	return io.NewSectionReader(strings.NewReader(string(data)), 0, int64(len(data))), err
}

// rawHashes has the hashes of raw disks, each of which takes seconds.
var rawHashes sync.Map

// hash returns the SHA-512 of encoded data.
func hash(data *io.SectionReader) string {
	source, _, size := data.Outer()
	if known, ok := rawHashes.Load(source); ok {
		return known.(string)
	}
	sum := sha512.New()
	_, _ = io.Copy(sum, io.NewSectionReader(source, 0, size)) // Neither side can fail.
	value := hex.EncodeToString(sum.Sum(nil))
	if disk, isRaw := source.(Disk); isRaw {
		rawHashes.Store(disk, value)
	}
	return value
}

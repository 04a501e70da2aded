package vmimport

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"os"
	"slices"

	"github.com/kilonova/kilonova/virt/nbd"
)

// qcow2Info is what "qemu-img info" prints.
type qcow2Info struct {
	Snapshots []struct{}
	Specific  struct {
		Data struct {
			Compat  string
			Bitmaps []struct {
				Name  string
				Flags []string
			}
		}
	} `json:"format-specific"`
}

var errNotQCOW2 = errors.New("it is not a qcow2 file")

// readQCOW2 leaves out block devices, on which no lock would show that another host uses the image.
func readQCOW2(ctx context.Context, d Disk) (info qcow2Info, err error) {
	if d.file.path == "" {
		return info, errors.New("the file of disk " + d.Name + " was not found; give --disk-dir")
	}
	stat, statErr := os.Stat(d.file.path)
	head, err := d.file.head(4)
	if err = cmp.Or(statErr, err); err != nil || d.raw || string(head) != "QFI\xfb" || !stat.Mode().IsRegular() {
		return info, cmp.Or(err, errNotQCOW2)
	}
	out, err := control(ctx, "qemu-img", "info", "--force-share", "--output=json", "-f", "qcow2", d.file.path)
	err = cmp.Or(err, json.Unmarshal([]byte(out), &info))
	return info, err
}

func (i qcow2Info) bitmap(name string) (flags []string, found bool) {
	for _, b := range i.Specific.Data.Bitmaps {
		if b.Name == name {
			return b.Flags, true
		}
	}
	return nil, false
}

// trackableImage fails unless a dirty bitmap in the image would record all of its changes.
func trackableImage(ctx context.Context, d Disk) (qcow2Info, error) {
	info, err := readQCOW2(ctx, d)
	switch {
	case err != nil:
	case info.Specific.Data.Compat != "1.1":
		err = errors.New("its version of qcow2 has no bitmaps")
	case len(info.Snapshots) > 0:
		err = errors.New("a revert to one of its internal snapshots would not be tracked")
	}
	return info, err
}

// imageChanges reads a dirty bitmap of an image that is not in use.
func imageChanges(ctx context.Context, d Disk, bitmap string) (Extents, error) {
	info, err := trackableImage(ctx, d)
	if flags, _ := info.bitmap(bitmap); err != nil || !slices.Equal(flags, []string{"auto"}) {
		return nil, cmp.Or(err, errors.New("its bitmap was disabled or not saved, as after a crash"))
	}
	p, err := nbd.Start(ctx, nbd.Source{Path: d.file.path, Format: "qcow2", Bitmap: bitmap}, false)
	if err != nil {
		return nil, err
	}
	defer p.Close()
	changes, err := p.Changed(ctx, bitmap)
	return append(Extents{}, changes...), err
}

// removeBitmap relies on QEMU's locks, which refuse an image that is in use.
func removeBitmap(ctx context.Context, d Disk, bitmap string) error {
	info, err := readQCOW2(ctx, d)
	if _, found := info.bitmap(bitmap); found {
		_, err = control(context.WithoutCancel(ctx), "qemu-img", "bitmap", "--remove", "-f", "qcow2", d.file.path, bitmap)
	} else if errors.Is(err, errNotQCOW2) {
		return nil
	}
	return err
}

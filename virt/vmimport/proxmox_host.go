package vmimport

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/kilonova/kilonova/internal/lazyregexp"
	"github.com/kilonova/kilonova/virt/nbd"
)

// activateVolume is what Proxmox does before it starts a machine. pvesm has no command for it.
const activateVolume = `PVE::Storage::activate_volumes(PVE::Storage::config(), [@ARGV])`

// volumeOwner finds the ID of a machine in that of its volume.
var volumeOwner = lazyregexp.New(`[:/](?:vm|base)-(\d+)-[^/]*$`)

// ownedByThisHost reports whether a configuration in /etc/pve is not that of another node's machine.
// own is the folder of this node's machines. For a copy outside the nodes' folders, the volume's name decides.
func (v proxmoxVolume) ownedByThisHost(own, path string) bool {
	own, _ = resolved(own)
	dir, found := resolved(filepath.Dir(path))
	if id := volumeOwner.FindStringSubmatch(v.id); id != nil && own != "" && filepath.Base(dir) != filepath.Base(own) {
		_, found = resolved(filepath.Join(own, id[1]+".conf"))
		return found
	}
	return found && dir == own
}

func output(ctx context.Context, program string, args ...string) (string, error) {
	return outputOf(exec.CommandContext(ctx, program, args...))
}

func outputOf(cmd *exec.Cmd) (string, error) {
	out, err := cmd.Output()
	if exit := new(exec.ExitError); errors.As(err, &exit) {
		err = fmt.Errorf("%s: %w: %.300s", cmd.Args[0], err, strings.TrimSpace(string(exit.Stderr)))
	}
	return strings.TrimSpace(string(out)), err
}

// openOnHost asks the storage manager of a Proxmox host for the volume. The device of a stopped
// machine is usually missing, so it is activated. It stays so, which lets a second run continue.
func (v proxmoxVolume) openOnHost(ctx context.Context, owned bool) (d Disk, err error) {
	path, err := output(ctx, "pvesm", "path", "--", v.id)
	_, exists := resolved(path)
	switch {
	case err != nil:
	case !owned && (!exists || strings.HasPrefix(path, "/dev/")): // A device may be a stale replica, or in use there.
		err = errors.New("its machine belongs to another Proxmox host; run the import there")
	case strings.HasPrefix(path, "rbd:"):
		d, err = parseRBDAddress(path).disk(ctx)
	case !filepath.IsAbs(path):
		err = fmt.Errorf("%s is not a file, a block device or an RBD image; copy it to a file with qemu-img", v.id)
	default:
		if !exists {
			if _, err := output(ctx, "perl", "-MPVE::Storage", "-e", activateVolume, "--", v.id); err != nil {
				return d, fmt.Errorf("activate %s: %w", v.id, err)
			}
		}
		d, err = OpenImage(path, v.formatOf(v.name))
	}
	if err == nil && d.Bytes < v.bytes {
		err = errOtherSize(d, d.Bytes, v.bytes)
	}
	return d, err
}

// rbdImage is a volume in Ceph, which Proxmox names as in "rbd:pool/image:conf=/a:id=admin:keyring=/b".
type rbdImage struct {
	name, user string
	options    map[string]string
}

func parseRBDAddress(address string) rbdImage {
	fields := strings.Split(strings.ReplaceAll(strings.TrimPrefix(address, "rbd:"), `\:`, "\x00"), ":")
	options := map[string]string{}
	for _, field := range fields[1:] {
		key, value, _ := strings.Cut(field, "=")
		options[key] = strings.ReplaceAll(value, "\x00", ":")
	}
	return rbdImage{fields[0], cmp.Or(options["id"], "admin"), options}
}

// withConfiguration calls use with a temporary file that has all of the image's options, because
// QEMU's image options cannot name a keyring.
func (r rbdImage) withConfiguration(use func(path string) error) (err error) {
	var text []byte
	if path := r.options["conf"]; path != "" {
		if text, err = os.ReadFile(path); err != nil {
			return err
		}
	}
	text = fmt.Appendf(text, "\n[client.%s]\n", r.user)
	for _, names := range [][2]string{{"keyring", "keyring"}, {"mon_host", "mon_host"}, {"auth_supported", "auth_client_required"}} {
		if value := r.options[names[0]]; value != "" {
			text = fmt.Appendf(text, "%s = %s\n", names[1], strings.ReplaceAll(value, ";", ",")) // A semicolon begins a comment.
		}
	}
	f, err := os.CreateTemp("", "kilonova-ceph-*.conf")
	if err != nil {
		return err
	}
	defer os.Remove(f.Name())
	_, err = f.Write(text)
	if err = errors.Join(err, f.Close()); err != nil {
		return err
	}
	return use(f.Name())
}

// describe asks Ceph about the image. A client that may write to it is among its watchers.
func (r rbdImage) describe(ctx context.Context) (Disk, error) {
	var got struct {
		ID       string
		Size     int64
		Modified string `json:"modify_timestamp"`
		Watchers []any
	}
	err := r.withConfiguration(func(conf string) error {
		for _, verb := range []string{"info", "status"} {
			out, err := output(ctx, "rbd", verb, "--conf", conf, "--id", r.user, "--format", "json", r.name)
			if err = cmp.Or(err, json.Unmarshal([]byte(out), &got)); err != nil {
				return err
			}
		}
		return nil
	})
	if err == nil && got.Modified == "" {
		err = fmt.Errorf("%s has no modification time; copy it to a file with qemu-img", r.name)
	}
	return Disk{Origin: "the RBD image " + r.name, Bytes: got.Size, Version: got.ID + " " + got.Modified, inUse: len(got.Watchers) > 0}, err
}

func (r rbdImage) disk(ctx context.Context) (Disk, error) {
	d, err := r.describe(ctx)
	unchanged := func(ctx context.Context) error {
		now, err := r.describe(ctx)
		if err == nil && now.Version != d.Version {
			err = fmt.Errorf("%s has changed since the import began", d.Origin)
		}
		return err
	}
	d.Open = func(ctx context.Context) (*Content, error) {
		if err := unchanged(ctx); err != nil {
			return nil, err
		}
		var image *nbd.Disk
		if err := r.withConfiguration(func(conf string) (err error) {
			image, err = nbd.Open(ctx, nbd.Source{Path: "rbd:" + r.name + ":id=" + r.user + ":conf=" + conf, Format: "raw"})
			return err
		}); err != nil {
			return nil, err
		}
		return &Content{ReaderAt: image, Data: image.Data, Close: func() error { return errors.Join(image.Close(), unchanged(ctx)) }}, nil
	}
	return d, err
}

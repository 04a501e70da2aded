package backupfiles

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backup/repository"
	"github.com/kilonova/kilonova/internal/backup/store"
	"github.com/kilonova/kilonova/node/backups"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/nbd"
)

const (
	// startTimeout limits the build of the appliance, and the boot. Both are slow without KVM.
	startTimeout = 10 * time.Minute

	// maxOutage is how long a read waits for the target. The VM's kernel gives up after 5 minutes.
	maxOutage = time.Minute
)

// vm is a VM with the disks of one backup. It implements clusterapi.BackupTree.
type vm struct {
	fish *guestfish
	log  *slog.Logger

	repo    *backups.Repository
	readers []*repository.DiskReader
	servers []*nbd.Server

	fileSystems []fileSystem
	mounted     string // the device
}

// startVM boots a VM that runs until ctx ends. Its errors are for the user.
func startVM(ctx context.Context, view *cluster.View, b *cluster.Backup, kvm bool, log *slog.Logger) (machine, error) {
	inputs, err := checkHost()
	if err != nil {
		return nil, err
	}
	v, uid := &vm{log: log}, newVMUser()
	if err := v.openDisks(ctx, view, b); err != nil {
		v.close()
		return nil, v.unreadable(err)
	}
	if err = v.boot(ctx, inputs, uid, kvm); err != nil {
		log.Warn("failed to start the VM that reads files from a backup", "err", err)
		err = cluster.Errorf(cluster.Conflict, "The VM that reads the backup did not start. An administrator finds the reason in the node's log.")
	} else {
		err = v.findFileSystems(b.Stored.Disks)
	}
	if err = v.explain("/", err); err != nil {
		v.close()
		return nil, err
	}
	return v, nil
}

func (v *vm) openDisks(ctx context.Context, view *cluster.View, b *cluster.Backup) (err error) {
	target, ok := view.BackupTarget(b.Target)
	if !ok {
		return repository.ErrNotFound
	}
	if v.repo, err = backups.Open(ctx, view, target); err != nil {
		return err
	}
	ctx = store.WithRetryFor(ctx, maxOutage)
	manifest, err := v.repo.Manifest(ctx, b.Stored.Manifest)
	if err != nil {
		return err
	}
	if manifest.Project != string(b.Stored.Project) {
		return fmt.Errorf("the manifest is %w: it belongs to another project than the backup", repository.ErrDamaged)
	}
	for _, disk := range b.Stored.Disks {
		reader, err := v.repo.OpenDisk(ctx, manifest, disk.Name)
		if err != nil {
			return err
		}
		v.readers = append(v.readers, reader)
		server, err := nbd.Serve(reader, reader.Size(), []virt.Extent{{Length: reader.Size()}})
		if err != nil {
			return err
		}
		v.servers = append(v.servers, server)
	}
	return nil
}

func (v *vm) boot(ctx context.Context, inputs string, uid int, kvm bool) error {
	building, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	if err := buildAppliance(building, inputs); err != nil {
		return err
	}
	home, err := newVMHome(uid)
	defer os.RemoveAll(home) // QEMU keeps its files open, so they disappear when it ends.
	if err != nil {
		return err
	}
	if v.fish, err = startGuestfish(guestfishCommand(ctx, uid, home, kvm)); err != nil {
		return err
	}
	for _, server := range v.servers {
		if err := server.GrantTo(uid); err != nil {
			return err
		}
		if _, err := v.fish.text("add-drive", "", "format:raw", "readonly:true", "protocol:nbd", "server:unix:"+server.Socket()); err != nil {
			return err
		}
	}
	v.fish.timeout = startTimeout
	_, launchErr := v.fish.text("launch") // It also prints warnings, such as about KVM.
	v.fish.timeout = stallTimeout
	if _, err := v.fish.text("ping-daemon"); err != nil {
		return errors.Join(launchErr, err)
	}
	return nil
}

func (v *vm) stopped() <-chan struct{} { return v.fish.exited }

func (v *vm) close() {
	if v.fish != nil {
		v.fish.kill()
		v.fish.closeFiles()
	}
	for _, reader := range v.readers {
		reader.Close()
	}
	for _, server := range v.servers {
		_ = server.Close() // explain has reported its error.
	}
	if v.repo != nil {
		v.repo.Close()
	}
}

// ReadBytes implements clusterapi.BackupTree.
func (v *vm) ReadBytes() (sum int64) {
	for _, reader := range v.readers {
		sum += reader.ReadBytes()
	}
	return sum
}

// explain turns the result of an operation on a path into one for the user. After a failed read from
// the target, no result can be trusted, so it stops the VM.
func (v *vm) explain(path string, err error) error {
	for _, server := range v.servers {
		if readErr := server.Err(); readErr != nil {
			v.fish.kill()
			return v.unreadable(readErr)
		}
	}
	var message commandError
	switch {
	case errors.Is(err, errLongLine):
		return errLongPath
	case errors.Is(err, errStopped):
		v.log.Warn("the VM that reads files from a backup has stopped", "err", err)
		return cluster.Errorf(cluster.Conflict, "The VM that reads the backup has stopped or does not respond. A file system may be damaged.")
	case errors.Is(err, errTooMuch):
		return cluster.Errorf(cluster.Conflict, "%.200s has more data than its file system can hold. It may be damaged, or contain large sparse files.", escape(path))
	case !errors.As(err, &message):
		return err
	case message.endsWith("No such file or directory", "Not a directory", "File name too long"):
		return errNoPath(path)
	case message.endsWith("cancelled by daemon"): // libguestfs gives no reason once a transfer has begun.
		return cluster.Errorf(cluster.Conflict, "%.200s cannot be read completely. Its file system may be damaged.", escape(path))
	case message.endsWith("Too many levels of symbolic links"):
		return cluster.Errorf(cluster.Invalid, "%.200s leads into a loop of symbolic links.", escape(path))
	}
	return cluster.Errorf(cluster.Conflict, "%.200s cannot be read, and its file system may be damaged: %v", escape(path), message)
}

func (e commandError) endsWith(reasons ...string) bool {
	return slices.ContainsFunc(reasons, func(r string) bool { return strings.HasSuffix(string(e), r) })
}

func errNoPath(path string) error {
	return cluster.Errorf(cluster.NotFound, "The backup has no file or folder %.200s.", escape(path))
}

// unreadable explains an error of the target without the addresses that only administrators may see.
func (v *vm) unreadable(err error) error {
	v.log.Warn("failed to read a backup for its files", "err", err)
	switch {
	case errors.Is(err, repository.ErrDamaged):
		return cluster.Errorf(cluster.Conflict, "The backup is damaged: a part of it is missing or was altered.")
	case errors.Is(err, repository.ErrNotFound):
		return cluster.Errorf(cluster.Conflict, "The backup is no longer on its target.")
	case errors.Is(err, store.ErrArchived):
		return cluster.Errorf(cluster.Conflict, "A part of the backup is in an archive storage class, from which it must be restored first.")
	}
	return cluster.Errorf(cluster.Conflict, "This node cannot read the backup's target. An administrator finds the reason in the node's log.")
}

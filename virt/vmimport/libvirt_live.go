package vmimport

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"html"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/internal/xmltree"
)

// liveLibvirt reads a domain of this host through a backup job in pull mode, and tracks its qcow2
// images with a checkpoint (https://libvirt.org/formatbackup.html). The guest keeps writing to its
// own files, so nothing has to be merged, and the loss of a scratch file loses none of its data.
type liveLibvirt struct {
	LiveOptions
	domain  string // its UUID or its name
	disks   []Disk
	read    func() (*Machine, error) // from the user's description
	tracked map[string]bool
	others  []string // its disks that are not described; nil before Plan
}

func newLiveLibvirt(m *Machine, text []byte, dirs folders) func(LiveOptions) Live {
	read := func() (*Machine, error) {
		return parseLibvirt(text, func(name, format string) (Disk, error) { return openDisk(dirs.find, name, format) })
	}
	return func(o LiveOptions) Live {
		return &liveLibvirt{LiveOptions: o, domain: strings.TrimPrefix(m.ID, "libvirt "), disks: m.Disks, read: read, tracked: map[string]bool{}}
	}
}

// control runs a program that may change the source. The terminal's signals do not reach it.
func control(ctx context.Context, program string, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Env, cmd.SysProcAttr = append(os.Environ(), "LC_ALL=C.UTF-8", "LANGUAGE="), &syscall.SysProcAttr{Setpgid: true}
	return outputOf(cmd)
}

const libvirtSystem = "--connect=qemu:///system"

func (l *liveLibvirt) virsh(ctx context.Context, verb string, args ...string) (string, error) {
	return control(ctx, "virsh", append([]string{libvirtSystem, verb, "--domain=" + l.domain}, args...)...)
}

// info returns the fields that a command of virsh prints.
func (l *liveLibvirt) info(ctx context.Context, verb string) (map[string]string, error) {
	out, err := l.virsh(ctx, verb)
	fields := map[string]string{}
	for line := range strings.Lines(out) {
		key, value, _ := strings.Cut(line, ":")
		fields[key] = strings.TrimSpace(value)
	}
	return fields, err
}

func (l *liveLibvirt) xml(ctx context.Context, verb string) (*xmltree.Element, error) {
	out, err := l.virsh(ctx, verb)
	if err != nil {
		return nil, err
	}
	return xmltree.Parse([]byte(out))
}

// checkDisks fails unless the described files are those that the domain writes to. It returns the
// names of its other disks, which the user may have left out on purpose.
func (l *liveLibvirt) checkDisks(ctx context.Context) (others []string, err error) {
	root, err := l.xml(ctx, "dumpxml")
	if err != nil {
		return nil, err
	}
	found, others := 0, []string{}
	for _, disk := range slices.DeleteFunc(root.Child("devices").All("disk"), isRemovable) {
		name, source := disk.Child("target").Attr("dev"), disk.Child("source")
		i := slices.IndexFunc(l.disks, func(d Disk) bool { return d.Name == name })
		if i < 0 {
			if l.others != nil && !slices.Contains(l.others, name) {
				return nil, fmt.Errorf("the domain has the new disk %s; repeat `virsh dumpxml`", name)
			}
			others = append(others, name)
			continue
		}
		path := cmp.Or(source.Attr("file"), source.Attr("dev"))
		if volume := source.Attr("volume"); path == "" && volume != "" {
			if path, err = control(ctx, "virsh", libvirtSystem, "vol-path", "--pool="+source.Attr("pool"), "--vol="+volume); err != nil {
				return nil, err
			}
		}
		if path, _ = resolved(path); path == l.disks[i].file.path && disk.Child("transient") == nil {
			found++
		}
	}
	if found != len(l.disks) {
		return nil, errors.New("the domain writes to other files than the described ones; repeat `virsh dumpxml`")
	}
	return others, nil
}

func (l *liveLibvirt) Plan(ctx context.Context) (WarmPlan, error) {
	plan := WarmPlan{Untracked: map[string]string{},
		Snapshot: "The run takes a snapshot with a backup job of libvirt, which keeps overwritten blocks in " + l.TempDir + ", and removes it afterwards."}
	info, err := l.info(ctx, "dominfo")
	if err == nil {
		l.others, err = l.checkDisks(ctx)
	}
	switch {
	case err != nil:
		return plan, err
	case os.Geteuid() != 0:
		return plan, errors.New("only root can read a running domain")
	case info["Persistent"] != "yes":
		return plan, errors.New("the domain is transient, so its shutdown would look like a migration; run `virsh define` first")
	case info["State"] == "shut off":
		return plan, errors.New("it is suspended to a file; start it first")
	}
	if busy, own, err := l.job(ctx, l.Prefix); err != nil || busy && !own {
		return plan, cmp.Or(err, errors.New("libvirt runs another job for it, such as a backup; wait for its end"))
	}
	for _, name := range l.others {
		plan.Snapshot += " Disk " + name + " is not in the description, and is left out."
	}
	for _, d := range l.disks {
		_, err := trackableImage(ctx, d)
		if l.tracked[d.Name] = err == nil; err != nil {
			plan.Untracked[d.Name] = err.Error()
		}
	}
	return plan, cmp.Or(l.checkIOThreads(ctx), l.room(ctx))
}

// checkIOThreads asks the running QEMU for its version, because the installed one may be newer.
func (l *liveLibvirt) checkIOThreads(ctx context.Context) error {
	root, err := l.xml(ctx, "dumpxml")
	if err != nil || number(root.Value("iothreads")) == 0 {
		return err
	}
	var reply struct{ Return qemuVersion }
	out, err := l.virsh(ctx, "qemu-monitor-command", `{"execute":"query-version"}`)
	if err = cmp.Or(err, json.Unmarshal([]byte(out), &reply)); err != nil {
		return err
	}
	return reply.Return.checkIOThreads()
}

func (l *liveLibvirt) room(context.Context) error {
	var s unix.Statfs_t
	if err := unix.Statfs(l.TempDir, &s); err != nil {
		return fmt.Errorf("check --temp-dir: %w", err)
	}
	return CheckRoom("--temp-dir "+l.TempDir, int64(s.Bavail)*s.Bsize)
}

// job reports whether the running domain has a job, and whether that is a backup whose socket's name has a prefix.
func (l *liveLibvirt) job(ctx context.Context, prefix string) (busy, own bool, err error) {
	info, err := l.info(ctx, "domjobinfo")
	if err != nil || info["Operation"] != "Backup" {
		return info["Job type"] != "None", false, err
	}
	backup, err := l.xml(ctx, "backup-dumpxml")
	if err != nil && strings.Contains(err.Error(), "no domain backup job present") { // It has just ended.
		return false, false, nil
	}
	return true, err == nil && strings.HasPrefix(filepath.Base(backup.Child("server").Attr("socket")), prefix), err
}

// socket returns a path in the domain's private folder, where AppArmor and SELinux let QEMU listen.
func (l *liveLibvirt) socket(ctx context.Context) (string, error) {
	info, err := l.info(ctx, "dominfo")
	start := "/var/lib/libvirt/qemu/domain-" + info["Id"] + "-"
	dirs, _ := filepath.Glob(start + "*")
	for _, dir := range dirs {
		if len(dirs) == 1 || strings.HasPrefix(start+info["Name"], dir) { // libvirt shortens the name.
			return filepath.Join(dir, l.Name), err
		}
	}
	return "", cmp.Or(err, errors.New("the domain has no folder in /var/lib/libvirt/qemu"))
}

func (l *liveLibvirt) Begin(ctx context.Context) (*Snapshot, error) {
	socket, err := l.socket(ctx)
	if err != nil {
		return nil, err
	}
	var disks, bitmaps string
	for i, d := range l.disks {
		name, scratch := html.EscapeString(d.Name), html.EscapeString(filepath.Join(l.TempDir, fmt.Sprintf("%s-%d.scratch", l.Name, i)))
		disks += fmt.Sprintf(`<disk name="%s" backup="yes" type="file"><scratch file="%s"/></disk>`, name, scratch)
		if l.tracked[d.Name] {
			bitmaps += fmt.Sprintf(`<disk name="%s" checkpoint="bitmap"/>`, name)
		}
	}
	documents := map[string]string{"backupxml": fmt.Sprintf(`<domainbackup mode="pull"><server transport="unix" socket="%s"/><disks>%s</disks></domainbackup>`,
		html.EscapeString(socket), disks)}
	if bitmaps != "" {
		documents["checkpointxml"] = fmt.Sprintf(`<domaincheckpoint><name>%s</name><disks>%s</disks></domaincheckpoint>`, l.Name, bitmaps)
	}
	dir, err := os.MkdirTemp("", SnapshotPrefix)
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	var args []string
	for option, text := range documents {
		if err := os.WriteFile(filepath.Join(dir, option), []byte(text), 0o600); err != nil {
			return nil, err
		}
		args = append(args, "--"+option, filepath.Join(dir, option))
	}
	_, err = l.virsh(ctx, "backup-begin", args...)
	return &Snapshot{
		Open: func(ctx context.Context, d Disk) (*Content, error) { return openExport(ctx, socket, d.Name, d) },
		End:  func(ctx context.Context) error { _, err := l.endJob(ctx, l.Name); return err },
		Room: l.room,
	}, err
}

// endJob ends the backup job of a run, and reports whether the domain has a process.
func (l *liveLibvirt) endJob(ctx context.Context, prefix string) (active bool, err error) {
	for aborted := false; ; aborted = true {
		_, own, jobErr := l.job(ctx, prefix)
		if own && !aborted {
			_, jobErr = l.virsh(ctx, "domjobabort")
		}
		// The state is read last, because a shutdown also ends the job, and fails those commands.
		if active, err = l.active(ctx); !active || err != nil {
			return false, err
		} else if !own || jobErr != nil {
			return true, jobErr
		} else if aborted && !backoff.Sleep(ctx, pollEvery) {
			return true, ctx.Err()
		}
	}
}

func (l *liveLibvirt) active(ctx context.Context) (bool, error) {
	state, err := l.virsh(ctx, "domstate", "--reason")
	if state == "shut off (migrated)" {
		err = errors.New("the domain has migrated to another host")
	}
	return !strings.HasPrefix(state, "shut off"), err
}

func (l *liveLibvirt) Shutdown(ctx context.Context) error {
	_, err := l.virsh(ctx, "shutdown")
	return err
}

func (l *liveLibvirt) Off(ctx context.Context) (bool, error) {
	if active, err := l.active(ctx); active || err != nil {
		return false, err
	}
	info, err := l.info(ctx, "dominfo")
	return info["State"] == "shut off" && info["Managed save"] == "no", err
}

func (l *liveLibvirt) Changes(ctx context.Context, d Disk) (Extents, error) {
	if !l.tracked[d.Name] {
		return nil, nil
	}
	return imageChanges(ctx, d, l.Name)
}

func (l *liveLibvirt) Remove(ctx context.Context, prefix string) error {
	active, err := l.endJob(ctx, prefix)
	if err != nil {
		return err
	}
	files, _ := os.ReadDir(l.TempDir) // libvirt removes its scratch files, unless the host crashes.
	for _, f := range files {
		if strings.HasPrefix(f.Name(), prefix) && strings.HasSuffix(f.Name(), ".scratch") {
			_ = os.Remove(filepath.Join(l.TempDir, f.Name()))
		}
	}
	names, err := l.virsh(ctx, "checkpoint-list", "--name")
	for name := range strings.SplitSeq(names, "\n") {
		if err != nil || !strings.HasPrefix(name, prefix) {
			continue
		}
		args := []string{"--checkpointname=" + name}
		if !active { // libvirt deletes bitmaps only through a running QEMU.
			args = append(args, "--metadata")
			for _, d := range l.disks {
				err = errors.Join(err, removeBitmap(ctx, d, name))
			}
		}
		if err == nil {
			_, err = l.virsh(ctx, "checkpoint-delete", args...)
		}
	}
	return err
}

func (l *liveLibvirt) Describe(ctx context.Context) (*Machine, error) {
	m, readErr := l.read()
	_, disksErr := l.checkDisks(ctx)
	off, err := l.Off(ctx)
	if err = cmp.Or(readErr, disksErr, err); err != nil {
		return nil, err
	}
	m.Running = !off || slices.ContainsFunc(m.Disks, func(d Disk) bool { return d.inUse })
	return m, nil
}

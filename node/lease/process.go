package lease

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/cluster"
)

// process is the QEMU of an instance.
type process struct {
	id  cluster.InstanceID
	pid int
	dir string // in /proc
}

// processes finds the QEMUs of instances by their command lines, as libvirt writes them.
func processes(proc string, ids []cluster.InstanceID) ([]process, error) {
	entries, err := os.ReadDir(proc)
	if err != nil {
		return nil, err
	}
	wanted := make(map[string]cluster.InstanceID, len(ids))
	for _, id := range ids {
		wanted[string(id)] = id
	}
	var found []process
	for _, e := range entries {
		pid, err := strconv.Atoi(e.Name())
		if err != nil {
			continue
		}
		dir := filepath.Join(proc, e.Name())
		guest, err := guestOf(dir)
		if err != nil {
			return nil, err
		}
		if id, ok := wanted[guest]; ok {
			found = append(found, process{id, pid, dir})
		}
	}
	return found, nil
}

// guestOf gives the UUID of the guest that a process is the QEMU of; "" when it is none. The command line is read of what is called QEMU alone: it lies in the
// process's own memory, and reading it may take as long as a disk that this process waits for.
func guestOf(dir string) (string, error) {
	name, err := os.ReadFile(filepath.Join(dir, "comm"))
	if err != nil || !bytes.Contains(name, []byte("qemu")) {
		return "", exhausted(err)
	}
	line, err := os.ReadFile(filepath.Join(dir, "cmdline"))
	if err != nil {
		return "", exhausted(err)
	}
	args := bytes.Split(line, []byte{0})
	if !strings.Contains(filepath.Base(string(args[0])), "qemu") {
		return "", nil
	}
	for i, arg := range args[:len(args)-1] {
		if string(arg) == "-uuid" {
			return string(args[i+1]), nil
		}
	}
	return "", nil
}

// exhausted returns err if it is a lack of resources, which does not show that a process has ended.
func exhausted(err error) error {
	if errors.Is(err, unix.EMFILE) || errors.Is(err, unix.ENFILE) || errors.Is(err, unix.ENOMEM) {
		return err
	}
	return nil
}

// Processes signals QEMU processes without libvirt. Its value is where procfs is mounted.
type Processes string

// SignalGuests implements Guests.
func (proc Processes) SignalGuests(ids []cluster.InstanceID, s unix.Signal) (found []cluster.InstanceID, err error) {
	all, err := processes(string(proc), ids)
	for _, p := range all {
		found, err = append(found, p.id), errors.Join(err, p.signal(s))
	}
	return found, err
}

// kill ends the process.
func (p process) kill() error { return p.signal(unix.SIGKILL) }

// signal sends a signal to the process, and to no other that has its number by now.
func (p process) signal(s unix.Signal) error {
	fd, err := unix.PidfdOpen(p.pid, 0)
	if errors.Is(err, unix.ESRCH) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("open process %d: %w", p.pid, err)
	}
	defer unix.Close(fd)
	if guest, err := guestOf(p.dir); guest != string(p.id) || s == unix.SIGSTOP && p.stopped() {
		return err
	}
	if err = unix.PidfdSendSignal(fd, s, nil, 0); err == nil && s == unix.SIGSTOP {
		err = p.stopThreads()
	}
	if err != nil && !errors.Is(err, unix.ESRCH) && !errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("send %s to process %d: %w", unix.SignalName(s), p.pid, err)
	}
	return nil
}

func (p process) stopped() bool {
	stat, _ := os.ReadFile(filepath.Join(p.dir, "stat"))
	return bytes.Contains(stat, []byte(") T "))
}

// stopThreads sends SIGSTOP to each thread. Linux gives a process's signal to one thread, and stops
// the others only when that one handles it. It may be waiting for a disk while the vCPUs run.
func (p process) stopThreads() error {
	threads, err := os.ReadDir(filepath.Join(p.dir, "task"))
	for _, t := range threads {
		id, _ := strconv.Atoi(t.Name())
		if err := unix.Tgkill(p.pid, id, unix.SIGSTOP); err != nil && !errors.Is(err, unix.ESRCH) {
			return err
		}
	}
	return err
}

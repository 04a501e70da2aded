package disks

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// This file sees the syncs of a worker and of its children without any change to the product. A seccomp filter
// holds up each fsync and fdatasync until this process has copied the file (see seccomp_unotify(2) and unsynced.go).

// syncRequest is struct seccomp_notif.
type syncRequest struct {
	id             uint64
	thread, flags  uint32
	call, arch     uint32
	programCounter uint64
	args           [6]uint64
}

// syncResponse is struct seccomp_notif_resp.
type syncResponse struct {
	id    uint64
	value int64
	errno int32
	flags uint32
}

// runAndWatchSyncs starts a worker from a thread that has the filter, which the worker inherits.
func runAndWatchSyncs(cmd *exec.Cmd) error {
	done := make(chan error)
	go func() {
		runtime.LockOSThread() // The thread ends with this goroutine, and its filter with it.
		listener, err := filterSyncs()
		if err != nil {
			done <- fmt.Errorf("install a seccomp filter: %w", err)
			return
		}
		stop, stopper, err := os.Pipe()
		if err != nil {
			done <- errors.Join(err, unix.Close(listener))
			return
		}
		served := make(chan error)
		go func() { served <- errors.Join(serveSyncs(listener, stop), unix.Close(listener)) }()
		done <- errors.Join(cmd.Run(), stopper.Close(), <-served, stop.Close())
	}()
	return <-done
}

func filterSyncs() (listener int, err error) {
	filter := []unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS}, // the number of the system call
		{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: unix.SYS_FSYNC, Jt: 2},
		{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: unix.SYS_FDATASYNC, Jt: 1},
		{Code: unix.BPF_RET | unix.BPF_K, K: unix.SECCOMP_RET_ALLOW},
		{Code: unix.BPF_RET | unix.BPF_K, K: unix.SECCOMP_RET_USER_NOTIF},
	}
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	fd, _, errno := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER,
		unix.SECCOMP_FILTER_FLAG_NEW_LISTENER|unix.SECCOMP_FILTER_FLAG_SPEC_ALLOW, uintptr(unsafe.Pointer(&program)))
	if errno != 0 {
		return 0, errno
	}
	_ = unix.IoctlSetInt(int(fd), unix.SECCOMP_IOCTL_NOTIF_SET_FLAGS, unix.SECCOMP_USER_NOTIF_FD_SYNC_WAKE_UP) // It is only faster.
	return int(fd), nil
}

// serveSyncs answers the listener until stop is closed.
func serveSyncs(listener int, stop *os.File) error {
	buffer := make([]byte, 1<<16)
	for {
		fds := []unix.PollFd{{Fd: int32(listener), Events: unix.POLLIN}, {Fd: int32(stop.Fd()), Events: unix.POLLIN}}
		switch _, err := unix.Poll(fds, -1); {
		case err == unix.EINTR:
			continue
		case err != nil || fds[1].Revents != 0:
			return err
		}
		var request syncRequest
		if _, _, errno := unix.Syscall(unix.SYS_IOCTL, uintptr(listener), unix.SECCOMP_IOCTL_NOTIF_RECV, uintptr(unsafe.Pointer(&request))); errno != 0 {
			continue // A signal has interrupted the call, which is repeated.
		}
		process := fmt.Sprint("/proc/", request.thread)
		response := syncResponse{id: request.id, flags: unix.SECCOMP_USER_NOTIF_FLAG_CONTINUE}
		if err := noteSync(process+"/root", fmt.Sprint(process, "/fd/", request.args[0]), buffer); err != nil {
			response.errno, response.flags = -int32(unix.EIO), 0
		}
		_, _, _ = unix.Syscall(unix.SYS_IOCTL, uintptr(listener), unix.SECCOMP_IOCTL_NOTIF_SEND, uintptr(unsafe.Pointer(&response))) // The caller may be gone.
	}
}

// noteSync copies an open file of a process with some root directory.
func noteSync(root, open string, buffer []byte) error {
	path, err := os.Readlink(open)
	if err != nil || strings.HasPrefix(path, scratchDir+"/") || strings.HasPrefix(path, sharedDir+"/") || slices.ContainsFunc(strings.Split(path, "/"), keepsUnsynced) {
		return nil
	}
	info, err := os.Stat(open)
	if err != nil || !info.Mode().IsRegular() {
		return err
	}
	synced, err := syncedCopy(open)
	if err != nil {
		return err
	}
	to, err := os.Create(root + synced)
	if err != nil {
		return err
	}
	err = eachExtent(open, buffer, func(offset int64, data []byte) error {
		_, err := to.WriteAt(data, offset)
		return err
	})
	if strings.HasPrefix(path, backupDir+"/") || strings.HasPrefix(path, offSiteDir+"/") || strings.Contains(path, "/images/") {
		err = errors.Join(err, addSkippedTime(root, open))
	}
	return errors.Join(err, to.Truncate(info.Size()), to.Close())
}

// addSkippedTime moves a new file's time, which the kernel has set, past the days that the run has skipped.
func addSkippedTime(root, path string) error {
	text, err := os.ReadFile(root + skippedFile)
	if err != nil {
		return nil // It has skipped none.
	}
	skipped, err := time.ParseDuration(string(text))
	return errors.Join(err, os.Chtimes(path, time.Time{}, time.Now().Add(skipped)))
}

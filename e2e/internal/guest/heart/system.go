package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"sync"
	"syscall"
	"time"
	"unsafe"
)

// Where things are in the guest's ramdisk. The directories are there when it starts.
const (
	diskPath   = "/disk"   // the guest's own
	otherPath  = "/other"  // another guest's, while it is looked into
	configPath = "/config" // the config drive
)

// The labels of the file systems that the guest looks for.
const (
	rootLabel   = "kilonova"
	configLabel = "config-2" // as OpenStack has it
)

// Disks take a moment after their drivers.
const (
	diskWait = time.Second
	diskPoll = 20 * time.Millisecond
)

func mountKernel() error {
	return errors.Join(
		syscall.Mount("proc", "/proc", "proc", 0, ""),
		syscall.Mount("sysfs", "/sys", "sysfs", 0, ""),
		syscall.Mount("dev", "/dev", "devtmpfs", 0, ""),
	)
}

// findDisks loads the drivers and gives the disks that have one of the two labels, in the order of their names.
func (h *heart) findDisks() map[string][]string {
	wait := diskWait
	if _, err := os.Stat("/sys/bus/xen/devices/vbd-51712"); err == nil { // Xen adds its disks, from this first one on, in the background.
		wait = 2 * time.Minute
	}
	for began := time.Now(); ; time.Sleep(diskPoll) {
		h.drivers.look()
		found := map[string][]string{}
		for _, pattern := range []string{"/dev/vd*", "/dev/sd*", "/dev/sr*", "/dev/xvd*"} {
			devices, _ := filepath.Glob(pattern)
			for _, d := range devices {
				if l := labelOf(d); l == rootLabel || l == configLabel {
					found[l] = append(found[l], d)
				}
			}
		}
		if len(found) == 2 || time.Since(began) > wait {
			return found
		}
	}
}

// labelOf reads the label of a file system: ext4 has it in its superblock, ISO 9660 in its first volume descriptor.
func labelOf(device string) string {
	f, err := os.Open(device)
	if err != nil {
		return ""
	}
	defer f.Close()
	for _, at := range []struct {
		magic  string
		offset int64 // of the magic
		label  int64
	}{{"\x53\xef", 1024 + 56, 1024 + 120}, {"CD001", 32769, 32808}} {
		magic, label := make([]byte, len(at.magic)), make([]byte, 16)
		if _, err := f.ReadAt(magic, at.offset); err != nil || string(magic) != at.magic {
			continue
		}
		if _, err := f.ReadAt(label, at.label); err == nil {
			return trimLabel(label)
		}
	}
	return ""
}

func trimLabel(label []byte) string {
	end := len(label)
	for end > 0 && (label[end-1] == 0 || label[end-1] == ' ') {
		end--
	}
	return string(label[:end])
}

// tools puts busybox's commands where a shell finds them. Guests that run no shell do without.
var tools = sync.OnceFunc(func() {
	_ = os.Setenv("PATH", "/bin")
	if out, err := exec.Command("/bin/busybox", "--install", "-s", "/bin").CombinedOutput(); err != nil {
		fmt.Println("install busybox:", err, string(out))
	}
})

// quieten has the serial console not repeat the orders that come in on it, and the kernel not print into other lines, but for the gravest messages.
func quieten() {
	const consoleLevel = 8 // of syslog(2)
	_, _, _ = syscall.Syscall(syscall.SYS_SYSLOG, consoleLevel, 0, 1)
	f, err := os.OpenFile(serialTTY(), os.O_RDWR|syscall.O_NOCTTY, 0)
	if err != nil {
		return
	}
	defer f.Close()
	var t syscall.Termios
	if _, _, e := syscall.Syscall(syscall.SYS_IOCTL, f.Fd(), syscall.TCGETS, uintptr(unsafe.Pointer(&t))); e != 0 {
		return
	}
	t.Lflag &^= syscall.ECHO
	_, _, _ = syscall.Syscall(syscall.SYS_IOCTL, f.Fd(), syscall.TCSETS, uintptr(unsafe.Pointer(&t)))
}

// slowMonitor lets the kernel delay the timers of Go's monitor thread, which is the first that the
// runtime starts. While the program runs, that thread otherwise wakes every 20 microseconds, and
// each timer interrupt is expensive on an emulated processor.
func slowMonitor() {
	threads, _ := os.ReadDir("/proc/self/task")
	monitor := 0
	for _, t := range threads {
		if id, _ := strconv.Atoi(t.Name()); id != os.Getpid() && (monitor == 0 || id < monitor) {
			monitor = id
		}
	}
	_ = os.WriteFile("/proc/"+strconv.Itoa(monitor)+"/timerslack_ns", []byte("20000000"), 0) // It only saves time.
}

// startCPUs starts the CPUs that the kernel's command line has left off. It comes before the drivers,
// which give a device a queue for each running CPU.
func startCPUs() {
	switches, _ := filepath.Glob("/sys/devices/system/cpu/cpu[1-9]*/online")
	for _, path := range switches {
		if err := os.WriteFile(path, []byte("1"), 0); err != nil {
			fmt.Println("start a CPU:", err)
		}
	}
}

// Command heart is the small guest's only program, process 1 of its ramdisk. It loads the drivers
// for the hardware that it finds, reads its name and addresses from the config drive, runs the user
// data, and counts. One program does all of this because emulated machines start programs slowly.
//
// Five times a second it writes the next number to the guest's disk with a checksum, and only then
// prints the number and this boot's ID to the serial console. A reader can tell a guest that kept
// running (same ID, higher numbers) from one that rebooted, and the next boot reports whether a
// printed number is missing from the disk. It also reports disks and NICs as they come and go, runs
// commands from the serial console, and powers off when the power button is pressed.
//
// It is compiled from its own sources when the guest is built, so it imports only the standard
// library.
package main

import (
	"crypto/rand"
	"encoding/hex"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"time"
)

// slowKey is SlowKey of package guest.
const slowKey = "count-slowly"

const (
	beat       = 200 * time.Millisecond
	slowBeat   = time.Second
	lookEvery  = time.Second // the time between two looks at the hardware
	ringPath   = diskPath + "/ring"
	consoleTTY = "/dev/console"
)

func main() {
	if len(os.Args) > 1 && os.Args[1] == rateVerb {
		printWriteRate(os.Args[2:])
		return
	}
	if err := mountKernel(); err != nil {
		fmt.Println("mount what the kernel tells:", err)
		os.Exit(1) // The kernel says that process 1 is gone.
	}
	startCPUs()
	slowMonitor()
	out, err := os.OpenFile(consoleTTY, os.O_WRONLY|syscall.O_NOCTTY, 0)
	if err != nil {
		os.Exit(1)
	}
	h := &heart{out: out, beat: beat, leave: make(chan struct{}, 1)}
	h.begin()
	h.run()
}

// heart is the running guest.
type heart struct {
	drivers *drivers
	ring    *ring // nil without a disk
	now     record
	leave   chan struct{}
	tallies map[string]*tally // by device; nil: the guest does not count on its volumes
	beat    time.Duration     // the time between two numbers

	mu  sync.Mutex // of whole lines
	out *os.File
}

// say prints one fact. It reaches the console in one piece.
func (h *heart) say(format string, args ...any) {
	h.line("KILONOVA-GUEST " + fmt.Sprintf(format, args...))
}

func (h *heart) line(text string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	_, _ = h.out.WriteString(text + "\r\n")
}

// begin finds out who and where the guest is, reads what the boots before this one left, runs the user data, and lets the console and the button be
// heard.
func (h *heart) begin() {
	h.say("KERNEL %s", fact("/proc/sys/kernel/osrelease"))
	var err error
	if h.drivers, err = readDrivers(); err != nil {
		h.say("NODRIVERS %v", err)
	}
	disks := h.findDisks()
	quieten() // before anything is said that somebody waits for
	me := h.readConfig(disks[configLabel])
	ips := h.configure(me.network)
	_, err = os.Stat(sshServer)
	hasSSH := err == nil
	if hasSSH {
		ips = h.joinCloud(&me, ips)
	}
	if me.Meta[volumesKey] != "" {
		h.tallies = map[string]*tally{}
	}
	if me.Meta[slowKey] != "" {
		h.beat = slowBeat
	}
	h.openDisks(disks[rootLabel])
	if hasSSH {
		h.serveSSH(&me)
	}
	h.userData(me.userData)
	go h.listen()
	h.watchButton() // A press before the device is open would be lost.
	h.say("READY uuid=%s ip=%s", me.UUID, strings.Join(ips, ","))
}

// openDisks counts on the first of the disks, and tells what is on the others.
func (h *heart) openDisks(disks []string) {
	var id [4]byte
	_, _ = rand.Read(id[:])
	h.now = record{boot: 1, id: hex.EncodeToString(id[:])}
	state := scanned{}
	for i, d := range disks {
		if i > 0 {
			h.peek(d)
			continue
		}
		err := syscall.Mount(d, diskPath, "ext4", 0, "")
		if err == nil {
			h.ring, state, err = openRing(ringPath, os.O_RDWR|os.O_CREATE|syscall.O_DIRECT|syscall.O_SYNC)
		}
		if err != nil {
			h.say("NODISK %s: %v", d, err)
			continue
		}
		h.now.boot, h.now.count = state.last.boot+1, state.last.count
	}
	if len(disks) == 0 {
		h.say("NODISK no file system with label %s; counting in memory", rootLabel)
	}
	h.say("BOOT boot=%d count=%d id=%s records=%d", h.now.boot, h.now.count, h.now.id, state.records)
	if state.lost != "" {
		h.say("LOST %s", state.lost)
	}
}

// peek tells what the ring of another guest's disk holds.
func (h *heart) peek(device string) {
	if syscall.Mount(device, otherPath, "ext4", syscall.MS_RDONLY, "") != nil {
		return
	}
	defer func() { _ = syscall.Unmount(otherPath, 0) }()
	r, state, err := openRing(otherPath+"/ring", os.O_RDONLY)
	if err != nil {
		h.say("SEEN %s unreadable %v", device[len("/dev/"):], err)
		return
	}
	_ = r.file.Close()
	h.say("SEEN %s %v", device[len("/dev/"):], state)
}

// userData runs a script that the user gave the server.
func (h *heart) userData(script []byte) {
	if !strings.HasPrefix(string(script), "#!") {
		return
	}
	tools()
	if err := os.WriteFile("/userdata", script, 0o700); err != nil {
		h.say("USERDATA %v", err)
		return
	}
	h.say("USERDATA begin")
	cmd := exec.Command("/userdata")
	cmd.Stdout, cmd.Stderr = h.out, h.out
	_ = cmd.Run()
	h.say("USERDATA end status=%d", cmd.ProcessState.ExitCode())
}

// run counts until the guest is told to leave.
func (h *heart) run() {
	seen := hardware{}
	var changes changeDetector
	every := time.NewTicker(h.beat)
	for n := 0; ; n++ {
		if n%int(lookEvery/h.beat) == 0 && changes.due() {
			h.drivers.look()
			seen = h.look(seen)
			if h.tallies != nil {
				h.takeVolumes()
			}
		}
		h.count()
		if h.tallies != nil {
			h.countOnVolumes()
		}
		select {
		case <-every.C:
		case <-h.leave:
			h.powerOff()
		}
	}
}

// count writes the next number to the disk, and prints it once it is there.
func (h *heart) count() {
	next := h.now
	next.count++
	if h.ring != nil {
		found, err := h.ring.read(h.now.count)
		if readFailed(err) { // Linux 6.12 also fails the reads of an ext4 whose journal it could not write.
			h.say("UNWRITTEN count=%d %v", next.count, err)
			return
		}
		if h.ring.began && (err != nil || found != h.now) {
			h.say("FOREIGN expected=%v found=%v %v", h.now, found, err)
		}
		if err := h.ring.write(next); err != nil {
			h.say("UNWRITTEN count=%d %v", next.count, err)
			return
		}
	}
	h.now = next
	h.line(fmt.Sprintf("count %d %s", next.count, next.id))
}

func (h *heart) powerOff() {
	h.say("POWEROFF count=%d", h.now.count)
	if h.ring != nil {
		_ = h.ring.file.Close()
	}
	_ = syscall.Unmount("/mnt", 0)
	_ = syscall.Unmount(diskPath, 0)
	syscall.Sync()
	_ = syscall.Reboot(syscall.LINUX_REBOOT_CMD_POWER_OFF)
	select {}
}

package disks

import (
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// hasVirtualClock reports whether the program was built with the tag faketime, whose clock starts in 2009.
func hasVirtualClock() bool { return time.Now().Year() == 2009 }

// dice decide the timing of guests and links. They start alike in every run, so that a replay is close to the original.
var dice = struct {
	sync.Mutex
	*rand.Rand
}{Rand: rand.New(rand.NewPCG(1, 1))}

// draw returns a number below n.
func draw(n uint64) uint64 {
	dice.Lock()
	defer dice.Unlock()
	return dice.Uint64N(n)
}

// realTime returns the time that files get.
func realTime() time.Time {
	var now unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_REALTIME, &now) // This clock always exists.
	return time.Unix(now.Unix())
}

// startClock advances the virtual clock to the real date.
func startClock() error {
	time.Sleep(time.Until(realTime()))
	return serveChildren()
}

// serveChildren stops the clock while qemu-img or qemu-nbd works, as they run in real time. It also
// keeps the scheduler polling the network for them, which no thread does with the virtual clock.
func serveChildren() error {
	fd, err := unix.InotifyInit1(unix.IN_NONBLOCK | unix.IN_CLOEXEC)
	if err != nil {
		return err
	}
	for _, name := range []string{"prlimit", "qemu-nbd"} { // prlimit starts qemu-img.
		path, err := exec.LookPath(name)
		if err == nil {
			_, err = unix.InotifyAddWatch(fd, path, unix.IN_OPEN)
		}
		if err != nil {
			return err
		}
	}
	go func() {
		starts := os.NewFile(uintptr(fd), "inotify")
		buffer := make([]byte, 4096)
		for turn := 1; ; turn++ {
			var deadline time.Time
			switch exist, busy := children(); {
			case busy:
				pause := time.Millisecond
				if turn%16 == 0 { // Other goroutines run only once the runtime notices the pause, which can take it 20 ms.
					pause = 22 * time.Millisecond
				}
				_ = unix.Nanosleep(&unix.Timespec{Nsec: int64(pause)}, nil)
				continue
			case exist:
				deadline = time.Now().Add(10 * time.Millisecond)
			}
			_ = starts.SetReadDeadline(deadline)
			_, _ = starts.Read(buffer) // It only waits.
		}
	}()
	return nil
}

// children reports whether other processes exist in the worker's namespace, and whether one has work to
// do. Only qemu-nbd can be idle.
func children() (exist, busy bool) {
	processes, _ := filepath.Glob("/proc/[0-9]*")
	for _, p := range processes {
		if p == "/proc/1" {
			continue
		}
		threads, _ := filepath.Glob(p + "/task/*/stat")
		for _, thread := range threads {
			stat, err := os.ReadFile(thread)
			_, state, _ := strings.Cut(string(stat), ") ")
			name, _ := os.ReadFile(p + "/comm")
			idle := string(name) == "qemu-nbd\n" && (strings.HasPrefix(state, "S") || strings.HasPrefix(state, "Z"))
			exist, busy = true, busy || err == nil && !idle
		}
	}
	return exist, busy
}

package backups

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"regexp"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/e2e/internal/guest"
	"github.com/kilonova/kilonova/e2e/internal/harness"
)

const (
	mib       = 1 << 20
	diskBytes = 1 << 30

	// Each step writes its number to one block: an even step to the root disk, an odd one to the
	// volume. The blocks lie in a window, of which one half holds data at first and the other is a hole.
	blockBytes   = 4096
	windowBlocks = 4096
	stride       = 37

	// The guest first copies this part of its boot partition to the start of each disk's test area.
	fillSourceMiB = 2
	fillMiB       = 24
	windowMiB     = 16 // where the window begins in the test area

	// The test area of the root disk lies behind its partitions. The guest's own file system changes
	// in ways that the sequence does not describe.
	rootAreaMiB        = 128
	fileSystemStartMiB = 49
	fileSystemEndMiB   = 65
)

// areaMiB is where the test area begins on the root disk and on the volume.
var areaMiB = [2]int{rootAreaMiB, 0}

// writerScript takes the two devices as arguments. A step is printed when it is on the disk.
var writerScript = fmt.Sprintf(`n=1; while :; do
if [ $((n %% 2)) = 0 ]; then d=$1; at=%d; else d=$2; at=%d; fi;
printf "%%0%dd" $n | dd of=/dev/$d obs=%[3]d seek=$((at + n * %d %% %d)) conv=notrunc,fsync || break;
echo "step $n done" >/dev/console; n=$((n + 1)); usleep 20000;
done; echo "step $n failed" >/dev/console`, windowBlock(0), windowBlock(1), blockBytes, stride, windowBlocks)

func windowBlock(disk int) int { return (areaMiB[disk] + windowMiB) * mib / blockBytes }

// startWriter fills the test areas, and starts the sequence.
func (f *fixture) startWriter(root, volume string) {
	for disk, device := range []string{root, volume} {
		f.Command(fmt.Sprintf("dd if=/dev/%s of=/dev/%s bs=1M skip=%d seek=%d count=%d conv=notrunc,fsync",
			root, device, fillSourceMiB, areaMiB[disk], fillMiB))
	}
	f.Command(fmt.Sprintf("sh -c '%s' writer %s %s >/dev/null 2>&1 &", strings.ReplaceAll(writerScript, "\n", " "), root, volume))
}

var stepLine = regexp.MustCompile(`step (\d+) (done|failed)`)

// step returns the last step that the guest has completed. A failed write fails the test, unless the
// guest was powering off: Linux disables its virtio disks while the writer still runs.
func (f *fixture) step() (n int) {
	f.T.Helper()
	f.Eventually("the guest reports a step", harness.BootLimit, func() error {
		text, err := f.Console(f.Via, f.ID)
		lines := stepLine.FindAllStringSubmatch(text, -1)
		if err != nil || len(lines) == 0 {
			return fmt.Errorf("there is none: %v", err)
		}
		last := lines[len(lines)-1]
		n, err = strconv.Atoi(last[1])
		if last[2] == "failed" {
			if !guest.ReadConsole(text[:strings.LastIndex(text, last[0])]).Off {
				f.T.Fatalf("the guest's write of step %d failed", n)
			}
			n--
		}
		return err
	})
	return n
}

// awaitWrites waits until the guest has written more to both disks.
func (f *fixture) awaitWrites() {
	f.T.Helper()
	want := f.step() + 10
	f.Eventually("the guest continues to write", harness.ActLimit, func() error {
		if n := f.step(); n < want {
			return fmt.Errorf("it is at step %d, not %d", n, want)
		}
		return nil
	})
}

// diskFiles are raw images of the root disk and the volume.
type diskFiles [2]string

// reference computes the start of a disk after n steps. The rest of the disk is zeros.
func (f *fixture) reference(disk, n int) []byte {
	content := make([]byte, (windowBlock(disk)+windowBlocks)*blockBytes)
	if disk == 0 {
		copy(content, f.image)
	}
	copy(content[areaMiB[disk]*mib:], f.image[fillSourceMiB*mib:][:fillMiB*mib])
	for i := 1; i <= n; i++ {
		if i%2 == disk {
			copy(content[(windowBlock(disk)+i*stride%windowBlocks)*blockBytes:], fmt.Sprintf("%0*d", blockBytes, i))
		}
	}
	return content
}

// lastStep finds the highest step on either disk.
func (f *fixture) lastStep(files diskFiles) (n int) {
	window := make([]byte, windowBlocks*blockBytes)
	for disk, path := range files {
		file, err := os.Open(path)
		f.Must(err)
		defer file.Close()
		_, err = file.ReadAt(window, int64(windowBlock(disk))*blockBytes)
		f.Must(err)
		for at := 0; at < len(window); at += blockBytes {
			if i, err := strconv.Atoi(string(window[at : at+blockBytes])); err == nil {
				n = max(n, i)
			}
		}
	}
	return n
}

// checkOneMoment checks that both disks are exactly as they were after one and the same step, which
// it returns.
func (f *fixture) checkOneMoment(files diskFiles) int {
	f.T.Helper()
	n := f.lastStep(files)
	got, want := make([]byte, mib), make([]byte, mib)
	for disk, path := range files {
		file, err := os.Open(path)
		f.Must(err)
		defer file.Close()
		reference := f.reference(disk, n)
		for at := 0; at < diskBytes; at += mib {
			if at >= len(reference) {
				if _, err := file.Seek(int64(at), unix.SEEK_DATA); errors.Is(err, unix.ENXIO) {
					break // The rest is a hole.
				}
			}
			_, err := file.ReadAt(got, int64(at))
			f.Must(err)
			clear(want[copy(want, reference[min(at, len(reference)):]):])
			inFileSystem := disk == 0 && at >= fileSystemStartMiB*mib && at < fileSystemEndMiB*mib
			if !inFileSystem && !bytes.Equal(got, want) {
				f.T.Fatalf("%s differs from the disk after step %d, within the MiB at offset %d", path, n, at)
			}
		}
		f.checkSize(path)
	}
	return n
}

func (f *fixture) checkSize(path string) {
	f.T.Helper()
	info, err := os.Stat(path)
	f.Must(err)
	if info.Size() != diskBytes {
		f.T.Fatalf("%s has %d bytes, want %d", path, info.Size(), diskBytes)
	}
}

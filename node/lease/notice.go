package lease

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/cluster"
)

// Notice is what a daemon lets its watchdog know.
type Notice struct {
	Until     time.Duration        `json:"until"` // by BootTime; when the lease ends
	Grace     time.Duration        `json:"grace"` // after that, the daemon's own time to end the instances
	Stop      time.Duration        `json:"stop"`  // how long a whole lease is
	Boot      string               `json:"boot"`  // of the machine: another one has another BootTime
	Kill      time.Duration        `json:"kill"`
	Device    string               `json:"device"` // hardware watchdog to be fed while all is well; "": none
	Instances []cluster.InstanceID `json:"instances"`

	// Instances that the hypervisor was told to start here, and that are not this node's any more: their guests are ended whatever the lease is.
	Barred []cluster.InstanceID `json:"barred,omitempty"`
	Orders []Order              `json:"orders,omitempty"` // for a later daemon

	// Deadlines are those of the guests that are frozen instead of powered off. They are also among
	// Instances, so a watchdog of an earlier version kills them.
	Deadlines []Deadline `json:"deadlines,omitempty"`
}

// watches tells whether there is anything for a watchdog to do, or may be.
func (n *Notice) watches() bool { return len(n.Instances)+len(n.Barred)+len(n.Deadlines) > 0 }

// Post replaces the notice. It needs no more room than the notices before it, so it works when others have filled the file system.
func (b *Store) Post(n Notice) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	path := filepath.Join(b.dir, noticeFile)
	text, err := json.Marshal(n)
	if err == nil {
		err = replace(path, seal(text))
	}
	if errors.Is(err, os.ErrNotExist) { // somebody has tidied up
		if err = b.prepare(); err == nil {
			err = replace(path, seal(text))
		}
	}
	switch {
	case err == nil:
		reserve(path) // it may be the spare one when there is no room
	case errors.Is(err, unix.ENOSPC):
		err = b.exchange(seal(text))
	}
	if err != nil {
		return fmt.Errorf("write lease file: %w", err)
	}
	return nil
}

// exchange writes over a file that has room, and has that and the last notice change their names. Should the machine's power go the notice may be torn, which replace leaves to
// no file system: it is for a full one alone.
func (b *Store) exchange(text []byte) error {
	path := filepath.Join(b.dir, noticeFile)
	spare := filepath.Join(b.dir, spareFile)
	f, err := os.OpenFile(spare, os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	info, err := f.Stat()
	if err == nil {
		rest := max(0, int(info.Size())-len(text)) // to cut it off would give its room away
		_, err = f.WriteAt(append(text, bytes.Repeat([]byte{' '}, rest)...), 0)
	}
	if err := errors.Join(err, f.Close()); err != nil {
		return err
	}
	if unix.Renameat2(unix.AT_FDCWD, spare, unix.AT_FDCWD, path, unix.RENAME_EXCHANGE) == nil {
		return nil
	}
	return os.Rename(spare, path) // the first one, or a file system that exchanges no names
}

// readings is how often a notice is read that is written over meanwhile: each time there is a newer one.
const readings = 10

// Read gives the notice; fs.ErrNotExist when there is none.
func (b *Store) Read() (Notice, error) {
	var n Notice
	var text []byte
	err := errTorn
	for i := 0; i < readings && errors.Is(err, errTorn); i++ {
		if text, err = os.ReadFile(filepath.Join(b.dir, noticeFile)); err == nil {
			err = unbroken(text)
		}
	}
	if err == nil {
		err = json.Unmarshal(text, &n)
	}
	if err != nil {
		return n, fmt.Errorf("read lease file: %w", err)
	}
	return n, nil
}

// errTorn is that a notice was written over while it was read: whoever opened it was held up for as long as it took to post two others.
var errTorn = errors.New("the file was overwritten while it was read")

// sealing opens a notice: the sum of what follows, as its first field.
const sealing = `{"sum":"%08x",`

// seal lets whoever reads a notice know that it is of one piece.
func seal(text []byte) []byte {
	return append(fmt.Appendf(nil, sealing, crc32.ChecksumIEEE(text[1:])), text[1:]...)
}

// unbroken is errTorn when a notice is not as it was sealed.
func unbroken(text []byte) error {
	text = bytes.TrimRight(text, " ")
	head := len(fmt.Sprintf(sealing, 0))
	if len(text) >= head && bytes.Equal(text, seal(text[head-1:])) {
		return nil
	}
	return errTorn
}

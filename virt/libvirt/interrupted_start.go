package libvirt

import (
	"encoding/xml"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	rpc "github.com/digitalocean/go-libvirt"
)

var errInterruptedStart = errors.New("libvirtd was killed while it started this guest, and refuses every operation on it")

// checkInterruptedStart returns errInterruptedStart, with the remedy, for a domain whose start was
// recorded by an earlier libvirtd before QEMU had a process ID.
//
// libvirt 9.0 loads such a domain as "paused (starting up)" but skips its recovery
// (qemuProcessReconnectHelper), so the start job never ends and even a destroy times out. The API
// does not tell this from a slow start, so the check reads libvirt's status file. A file that
// cannot be read counts as a start in progress.
func (d *Driver) checkInterruptedStart(dom rpc.Domain) error {
	path := d.statusFile(dom)
	daemon, err := os.Stat(filepath.Join(filepath.Dir(path), "driver.pid"))
	if err != nil || daemon.ModTime().After(time.Now()) { // After a clock step, file ages mean nothing.
		return nil
	}
	file, err := os.Open(path)
	if err != nil {
		return nil
	}
	defer file.Close()
	if info, err := file.Stat(); err != nil || !info.ModTime().Before(daemon.ModTime()) {
		return nil
	}
	var status struct {
		PID string `xml:"pid,attr"`
	}
	if xml.NewDecoder(file).Decode(&status) != nil || status.PID != "0" {
		return nil
	}
	return fmt.Errorf("%w: on its host, delete %s and restart libvirtd", errInterruptedStart, file.Name())
}

package libvirt

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	rpc "github.com/digitalocean/go-libvirt"

	"github.com/kilonova/kilonova/virt"
)

// qmp sends one command to QEMU's monitor, and reads what it returns.
func (d *Driver) qmp(ctx context.Context, dom rpc.Domain, command string, arguments map[string]any, out any) error {
	if err := d.checkNotFrozen(instanceID(dom.UUID)); err != nil {
		return err
	}
	request, err := json.Marshal(struct {
		Execute   string         `json:"execute"`
		Arguments map[string]any `json:"arguments,omitempty"`
	}{command, arguments})
	if err != nil {
		return err
	}
	text, err := ask(ctx, d.rpc, command, func(l *rpc.Libvirt) (string, error) {
		return l.QEMUDomainMonitorCommand(dom, string(request), 0)
	})
	if err != nil {
		return err
	}
	if err := readQMP(text, out); err != nil {
		return fmt.Errorf("%s: %w", command, err)
	}
	return nil
}

// blockNode is a layer of a disk in QEMU.
type blockNode struct {
	Name   string `json:"node-name"`
	File   string `json:"file"`
	Driver string `json:"drv"`

	Bitmaps []dirtyBitmap `json:"dirty-bitmaps"` // the newest first
}

func (d *Driver) namedNodes(ctx context.Context, dom rpc.Domain) (nodes []blockNode, err error) {
	err = d.qmp(ctx, dom, "query-named-block-nodes", map[string]any{"flat": true}, &nodes)
	return nodes, err
}

// blockDevice is a disk's device in QEMU.
type blockDevice struct {
	path string // in QEMU's tree of objects
	node string // the top block node, which may be the filter of a mirror or of a backup
	size int64  // in bytes

	keySecret string // the ID of QEMU's secret if the top node decrypts a LUKS container, or ""

	readOnly bool
	stopped  bool // a request has failed, and is repeated when the guest resumes
}

func (d *Driver) blockDevices(ctx context.Context, dom rpc.Domain) (map[virt.DiskID]blockDevice, error) {
	var all []struct {
		Device   string `json:"qdev"` // a path, or the name of a device
		Status   string `json:"io-status"`
		Inserted struct {
			ReadOnly bool   `json:"ro"`
			Node     string `json:"node-name"`
			File     string `json:"file"`
			Image    struct {
				Size int64 `json:"virtual-size"`
			} `json:"image"`
		} `json:"inserted"`
	}
	if err := d.qmp(ctx, dom, "query-block", nil, &all); err != nil {
		return nil, err
	}
	moved, err := d.movedDisks(ctx, dom)
	if err != nil {
		return nil, err
	}
	devices := map[virt.DiskID]blockDevice{}
	for _, b := range all {
		below := strings.TrimPrefix(b.Device, peripherals+"/")
		alias, _, _ := strings.Cut(below, "/")
		if id := moved.diskOf(alias); id != "" {
			devices[id] = blockDevice{peripherals + "/" + below, b.Inserted.Node, b.Inserted.Image.Size, keySecretOf(b.Inserted.File),
				b.Inserted.ReadOnly, b.Status != "" && b.Status != "ok"}
		}
	}
	return devices, nil
}

// keySecretOf reads QEMU's name of a node's file, which spells out the options of an encrypted one.
func keySecretOf(file string) string {
	var options struct {
		Driver string `json:"driver"`
		Secret string `json:"key-secret"`
	}
	if json.Unmarshal([]byte(strings.TrimPrefix(file, "json:")), &options) != nil || options.Driver != "luks" {
		return ""
	}
	return options.Secret
}

// readQMP reads QEMU's answer to a command.
func readQMP(text string, out any) error {
	var answer struct {
		Return json.RawMessage `json:"return"`
		Error  *struct {
			Class string `json:"class"`
			Text  string `json:"desc"`
		} `json:"error"`
	}
	if err := json.Unmarshal([]byte(text), &answer); err != nil {
		return fmt.Errorf("read QMP response: %w", err)
	}
	switch {
	case answer.Error != nil:
		return fmt.Errorf("QEMU returned an error: %s (%s)", answer.Error.Text, answer.Error.Class)
	case answer.Return == nil:
		return errors.New("read QMP response: it has no return value")
	case out == nil:
		return nil
	}
	if err := json.Unmarshal(answer.Return, out); err != nil {
		return fmt.Errorf("read QMP response: %w", err)
	}
	return nil
}

package rbd

import (
	"bufio"
	"context"
	_ "embed"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
)

// Ceph holds back every write to a full pool unless the client sets the flag FULL_TRY, and a
// deletion is a series of writes. The program rbd sets the flag only for some of them: not to move
// an image to the trash, which is the only way to delete one that has clones, and not to open a
// namespace. So on a full pool, a script runs the same commands through Ceph's Python bindings,
// which are installed with the program ceph.

//go:embed full.py
var fullPoolScript string

// ForDeleting returns a client on which List, Info, Remove, Trash and Purge work also if the pool
// or its data pool is full. It is for one deletion, and for no other calls.
func (c *Client) ForDeleting(ctx context.Context) *Client {
	deleting := *c
	deleting.full = c.isFull(ctx)
	return &deleting
}

// isFull returns false if the monitors do not say. The next command then reports what is wrong.
func (c *Client) isFull(ctx context.Context) bool {
	type pool struct {
		Name  string `json:"pool_name"`
		Flags string `json:"flags_names"`
	}
	var pools []pool
	out, err := c.Ceph(ctx, "osd", "pool", "ls", "detail", "--format", "json")
	return err == nil && json.Unmarshal(out, &pools) == nil && slices.ContainsFunc(pools, func(p pool) bool {
		return (p.Name == c.cfg.Pool || p.Name == c.cfg.DataPool) && slices.Contains(strings.Split(p.Flags, ","), "full")
	})
}

// runOnFullPool runs one command of rbd with the script.
func (c *Client) runOnFullPool(ctx context.Context, args []string) ([]byte, error) {
	python, err := cephPython()
	if err != nil {
		return nil, err
	}
	argv := slices.Concat(python, []string{"-I", "-c", fullPoolScript, c.conf, c.cfg.User, c.cfg.Pool, c.cfg.Namespace}, args)
	return c.execute(ctx, describe("rbd", args), argv)
}

// cephPython returns the interpreter of the program ceph, which has Ceph's bindings.
func cephPython() ([]string, error) {
	path, err := exec.LookPath("ceph")
	if err != nil {
		return nil, fmt.Errorf("ceph: %w", errNotInstalled)
	}
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	line, _, _ := bufio.NewReader(f).ReadLine() // An unreadable file gets the default.
	if command, ok := strings.CutPrefix(string(line), "#!"); ok && strings.Contains(command, "python") {
		return strings.Fields(command), nil
	}
	return []string{"python3"}, nil
}

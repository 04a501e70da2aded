package main

import (
	"context"
	"errors"
	"fmt"
	"os"

	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
)

// withLabInMemory gives each of three hosts a loop device over memory, so that the machine's disk limits nothing.
// Unlike a slowDevice, it costs this process no CPU time.
func (b *bench) withLabInMemory(ctx context.Context, act func(*labCluster) error) error {
	var all slowDevices
	defer func() {
		for _, d := range all {
			d.open.Close()
		}
	}()
	prepare := func(ctx context.Context, c *cloud.Cloud) error {
		for range c.Nodes {
			d, err := newMemoryDevice(ctx)
			if err != nil {
				return fmt.Errorf("create a device in memory: %w", err)
			}
			all = append(all, d)
		}
		return all.mount(ctx, c)
	}
	return b.withLabOptions(ctx, cloud.Options{Nodes: 3, Flags: []string{"--disk-ratio", "1000"}, Prepare: prepare}, act)
}

func newMemoryDevice(ctx context.Context) (*slowDevice, error) {
	fd, err := unix.MemfdCreate("device", unix.MFD_CLOEXEC)
	if err != nil {
		return nil, err
	}
	defer unix.Close(fd)
	if err := unix.Ftruncate(fd, slowDeviceBytes); err != nil {
		return nil, err
	}
	d := &slowDevice{}
	if d.path, err = output(ctx, "losetup", "--find", "--show", fmt.Sprintf("/proc/%d/fd/%d", os.Getpid(), fd)); err != nil {
		return nil, err
	}
	d.open, err = os.Open(d.path)
	_, detachErr := output(context.WithoutCancel(ctx), "losetup", "--detach", d.path)
	return d, errors.Join(err, detachErr)
}

// trim gives the space of deleted files back to the machine.
func (t *labCluster) trim(ctx context.Context) error {
	for _, n := range t.cloud.Nodes {
		if _, err := n.Host.Run(ctx, "fstrim", n.Host.DataDir()); err != nil {
			return err
		}
	}
	return nil
}

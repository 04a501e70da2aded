package main

import (
	"context"
	"os"
	"path/filepath"

	"github.com/kilonova/kilonova/e2e/internal/ceph"
)

const cephServerName = "on-ceph"

// showCeph starts a Ceph on another host, and shows a guest on it and a container in Swift.
func (t *tour) showCeph(ctx context.Context) error {
	if !t.ceph {
		return nil
	}
	var storage *ceph.Cluster
	err := t.progress.step("starting a Ceph monitor and an OSD on another host", func() (err error) {
		storage, err = ceph.Start(ctx, t.cloud.Lab, 1)
		return err
	})
	if err != nil {
		return err
	}
	if err := t.bootOnCeph(ctx, storage); err != nil {
		return err
	}
	return t.showSwift(ctx, storage)
}

func (t *tour) bootOnCeph(ctx context.Context, storage *ceph.Cluster) error {
	err := t.progress.step("kilonova ceph add "+ceph.VolumeType, func() error { return storage.Register(ctx, t.via) })
	if err != nil {
		return err
	}
	pool, err := t.via.Kilonova(ctx, "ceph", "show", ceph.VolumeType)
	if err != nil {
		return err
	}
	t.progress.quote(pool)
	if _, err := t.openstack(ctx, "volume", "create", "--type", ceph.VolumeType, "--image", "tiny", "--size", "1", cephServerName); err != nil {
		return err
	}
	if err := t.progress.step("waiting for the volume", func() error { return t.waitStatusOf(ctx, "volume", cephServerName, "available") }); err != nil {
		return err
	}
	if _, err := t.openstack(ctx, "server", "create", "--volume", cephServerName, "--flavor", "tiny", "--network", "private",
		"--key-name", keyName, "--wait", cephServerName); err != nil {
		return err
	}
	if _, err := t.waitBoot(ctx, cephServerName); err != nil {
		return err
	}
	images, err := storage.Run(ctx, "rbd", "ls", "--long", ceph.Pool)
	if err != nil {
		return err
	}
	t.progress.say("%s runs from a clone in Ceph (rbd ls --long %s):", cephServerName, ceph.Pool)
	t.progress.quote(images)
	return nil
}

func (t *tour) showSwift(ctx context.Context, storage *ceph.Cluster) error {
	var commands [][]string
	err := t.progress.step("starting radosgw", func() (err error) {
		commands, err = storage.ServeSwift(ctx, t.cloud)
		return err
	})
	if err != nil {
		return err
	}
	file := filepath.Join(t.cloud.Lab.Dir(), "hello.txt")
	if err := os.WriteFile(file, []byte("hello\n"), 0o644); err != nil {
		return err
	}
	commands = append(commands, []string{"container", "create", "notes"}, []string{"object", "create", "--name", "hello.txt", "notes", file})
	if err := t.openstackAll(ctx, commands); err != nil {
		return err
	}
	objects, err := t.openstack(ctx, "object", "list", "--long", "notes")
	if err == nil {
		t.progress.quote(objects)
	}
	return err
}

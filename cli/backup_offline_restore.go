package cli

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backup/repository"
	"github.com/kilonova/kilonova/internal/durable"
)

// descriptionFile is where a restore writes what the manifest says about the backup.
const descriptionFile = "backup.json"

// offlineRestore writes a backup to files.
type offlineRestore struct {
	dir     string
	disks   []string
	salvage bool
}

func offlineBackupRestore() offlineCommand {
	r := new(offlineRestore)
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	flags.StringVar(&r.dir, "to", "", "with --dir or --s3: write the files to this directory")
	flags.StringArrayVar(&r.disks, "disk", nil, "with --dir or --s3: restore only this disk; may be repeated")
	flags.BoolVar(&r.salvage, "salvage", false, "with --dir or --s3: write zeros where a disk is damaged, and list those ranges")
	return offlineCommand{args: cobra.ExactArgs(1), flags: flags, run: r.run,
		help: `With --dir or --s3, the command needs no cluster, and writes files to the directory of --to: a
sparse raw image NAME.raw for each disk, and backup.json, which describes the server or volume. A
backup of the cluster state becomes cluster.backup, for "kilonova node init --restore". The files
are not encrypted, even those of an encrypted volume. No existing file is overwritten.

A damaged disk yields no file, unless you pass --salvage. The command fails in both cases.`}
}

// restoredFile is a file that a restore writes. The description has no disk.
type restoredFile struct {
	path string
	disk repository.Disk
	gaps []repository.Range // that were damaged, and are zeros in the file
}

var restoredFileColumns = []column[restoredFile]{
	{"File", "file", func(f restoredFile) any { return f.path }},
	{"Disk", "disk", func(f restoredFile) any { return f.disk.Name }},
	{"Size", "size_bytes", func(f restoredFile) any { return bytesSize(f.disk.Size) }},
	{"", "gaps", func(f restoredFile) any {
		gaps := []map[string]int64{}
		for _, g := range f.gaps {
			gaps = append(gaps, map[string]int64{"offset": g.Offset, "length": g.Length})
		}
		return gaps
	}},
}

// diskFileName is never a path, whatever the disk is called.
func diskFileName(m *repository.Manifest, disk string) string {
	switch {
	case m.Kind == string(cluster.BackupOfCluster) && disk == cluster.BackupClusterDisk:
		return "cluster.backup"
	case m.Kind == string(cluster.BackupOfServer) && disk == cluster.BackupFirmwareDisk:
		return "firmware.json"
	case disk == cluster.BackupProjectDisk:
		return "project.json"
	}
	return url.PathEscape(disk) + ".raw"
}

// plan returns the files of the chosen disks, none of which exists.
func (r *offlineRestore) plan(m *repository.Manifest) (files []restoredFile, err error) {
	var names []string
	for _, d := range m.Disks {
		names = append(names, d.Name)
		if len(r.disks) > 0 && !slices.Contains(r.disks, d.Name) {
			continue
		}
		path := filepath.Join(r.dir, diskFileName(m, d.Name))
		if _, err := os.Lstat(path); err == nil {
			return nil, fmt.Errorf("%s already exists: choose another directory, or other disks with --disk", path)
		}
		files = append(files, restoredFile{path: path, disk: d})
	}
	for _, name := range r.disks {
		if !slices.Contains(names, name) {
			return nil, fmt.Errorf("backup %s has no disk %q; its disks are: %s", m.ID, name, cell(names))
		}
	}
	return files, nil
}

func (r *offlineRestore) run(cmd *cobra.Command, repo *repository.Repository, out printer, args []string) error {
	if r.dir == "" {
		return usagef("give --to, the directory for the restored files")
	}
	m, err := findOfflineBackup(cmd, repo, args[0])
	if err != nil {
		return err
	}
	files, err := r.plan(m)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(r.dir, 0o700); err != nil {
		return err
	}
	description, err := r.describe(m)
	if err != nil {
		return err
	}
	written, faults := []restoredFile{description}, []string(nil)
	for _, f := range files {
		// A damaged disk does not keep the others from being restored.
		switch err := f.restore(cmd, repo, m, r.salvage); {
		case err == nil:
			written = append(written, f)
		case errors.Is(err, repository.ErrDamaged):
			faults = append(faults, err.Error())
		default:
			return fmt.Errorf("restore %s: %w", f.path, err)
		}
	}
	if err := printList(out, restoredFileColumns, written); err != nil || len(faults) == 0 {
		return cmp.Or(err, gapsIn(written))
	}
	return fmt.Errorf("%d of %d disks were not restored; --salvage writes what is left of them:%s",
		len(faults), len(files), indented(faults))
}

// gapsIn returns an error that lists the gaps of salvaged files, or nil if they have none.
func gapsIn(files []restoredFile) error {
	var lines []string
	for _, f := range files {
		for _, g := range f.gaps {
			lines = append(lines, fmt.Sprintf("%s: %d bytes at offset %d", f.path, g.Length, g.Offset))
		}
	}
	if len(lines) == 0 {
		return nil
	}
	return fmt.Errorf("the backup is damaged, and these ranges were written as zeros:%s", indented(lines))
}

// describe writes the description, unless an earlier restore of the same backup has done so.
func (r *offlineRestore) describe(m *repository.Manifest) (restoredFile, error) {
	var disks []map[string]any
	for _, d := range m.Disks {
		disks = append(disks, map[string]any{"name": d.Name, "size_bytes": d.Size, "file": diskFileName(m, d.Name)})
	}
	text, err := json.MarshalIndent(struct {
		repository.Info
		Disks []map[string]any `json:"disks"`
	}{m.Info, disks}, "", "  ")
	if err != nil {
		return restoredFile{}, err
	}
	text = append(escapeControls(text), '\n')
	file := restoredFile{path: filepath.Join(r.dir, descriptionFile), disk: repository.Disk{Size: int64(len(text))}}
	if info, err := os.Stat(file.path); err == nil && info.Size() == file.disk.Size {
		if have, _ := os.ReadFile(file.path); bytes.Equal(have, text) {
			return file, nil
		}
	}
	return file, createWhole(file.path, func(f *os.File) error {
		_, err := f.Write(text)
		return err
	})
}

func (f *restoredFile) restore(cmd *cobra.Command, repo *repository.Repository, m *repository.Manifest, salvage bool) error {
	disk, err := repo.OpenDisk(cmd.Context(), m, f.disk.Name)
	if err != nil {
		return err
	}
	defer disk.Close()
	report, end := offlineProgress(cmd.ErrOrStderr(), filepath.Base(f.path))
	defer end()
	return createWhole(f.path, func(to *os.File) (err error) {
		if !salvage {
			return disk.CopyToFile(cmd.Context(), to, report)
		}
		f.gaps, err = disk.SalvageToFile(cmd.Context(), to, report)
		return err
	})
}

// createWhole creates a private file that gets its name only when it is complete and synced, and
// only if that name is free.
func createWhole(path string, write func(*os.File) error) error {
	f, err := os.CreateTemp(filepath.Dir(path), ".incomplete-*")
	if err != nil {
		return err
	}
	defer os.Remove(f.Name())
	if err = write(f); err == nil {
		err = f.Sync()
	}
	if err := errors.Join(err, f.Close()); err != nil {
		return err
	}
	if err = durable.RenameNoReplace(f.Name(), path); errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("%s already exists: choose another directory", path)
	} else if err != nil {
		return err
	}
	return durable.SyncDir(filepath.Dir(path))
}

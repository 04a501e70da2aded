package main

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/guest"
	"github.com/kilonova/kilonova/e2e/internal/lab"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

const (
	filesVolumeGiB      = 10
	maxFilesReadPercent = 5
)

// fillVolume makes an ext4 with 2,000 small files on the only volume below the data directory $0.
// Its free space holds text, so that all of the volume is data. The text repeats, which keeps the
// backup cheap; the figure counts the bytes of the disk, however the target stores them.
const fillVolume = `cd "$0"; disk=$(echo volumes/*/disk)
yes 0123456789abcde | dd of="$disk" bs=4M iflag=fullblock,count_bytes count="$(stat -c %s "$disk")" conv=notrunc oflag=direct status=none
for d in $(seq 40); do mkdir -p tree/$d; for f in $(seq 50); do echo "file $d/$f" >tree/$d/$f; done; done
mke2fs -q -F -t ext4 -E nodiscard,lazy_itable_init=1,lazy_journal_init=1 -d tree "$disk"`

// measureBackupFiles downloads one small file from a backup that no VM has opened yet.
func measureBackupFiles(ctx context.Context, b *bench) error {
	env, err := guest.LibguestfsEnv(lab.CacheDir())
	if err != nil {
		return err
	}
	options := cloud.Options{Nodes: 1, DiskMiB: (filesVolumeGiB + 4) << 10, Flags: []string{"--disk-ratio", "10"}, Env: func(string) []string { return env }}
	return b.withLabOptions(ctx, options, func(t *labCluster) (err error) {
		n := t.cloud.Nodes[0]
		run := func(args ...string) (out string) {
			if err == nil {
				out, err = n.Kilonova(ctx, args...)
			}
			return out
		}
		// A volume gets its file from an import. The server has nothing to boot, and never writes.
		dir := n.Host.DataDir()
		_, err = n.Host.Run(ctx, "sh", "-ec", `cd "$0"; mkdir target; truncate -s "$1"G blank.raw; echo 'virtio0: local:1/blank.raw' >blank.conf`, dir, fmt.Sprint(filesVolumeGiB))
		if run("import", "run", dir+"/blank.conf", "--name", "blank"); err == nil {
			_, err = n.Host.Run(ctx, "sh", "-ec", fillVolume, dir)
		}
		run("backup", "target", "add", "disk", "--dir", dir+"/target")
		run("backup", "create", "--server", "blank", "--name", "full")
		began := time.Now()
		first := run("backup", "files", "full", "/sda/20/25", "--to", "-")
		cold := time.Since(began)
		var backup clusterapi.Backup
		var files clusterapi.BackupFiles
		if shown := run("backup", "show", "full", "--output", "json"); err == nil {
			err = json.Unmarshal([]byte(shown), &backup)
		}
		if err == nil {
			err = t.cloud.Get(ctx, n, "/cluster/v1/backups/"+backup.ID+"/files", &files)
		}
		began = time.Now()
		second := run("backup", "files", "full", "/sda/30/35", "--to", "-")
		if err != nil {
			return err
		}
		if first != "file 20/25\n" || second != "file 30/35\n" {
			return fmt.Errorf("the downloaded files hold %q and %q", first, second)
		}
		name := fmt.Sprintf("one small file from a backup of %d GiB, ", filesVolumeGiB)
		b.add(
			figure{Name: name + "read", Unit: "%", Limit: maxFilesReadPercent, Values: []float64{100 * float64(files.ReadBytes) / float64(backup.ReadBytes)}},
			figure{Name: name + "time with the start of the VM", Unit: "s", Values: []float64{cold.Seconds()}},
			figure{Name: name + "time of the next file", Unit: "s", Values: []float64{time.Since(began).Seconds()}},
		)
		return nil
	})
}

package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/internal/backup/repository"
	"github.com/kilonova/kilonova/internal/backup/store"
	"github.com/kilonova/kilonova/virt/nbd"
)

// backupVerb makes this program take one backup, so that its time and memory can be measured alone.
const backupVerb = "take-backup"

type backupJob struct {
	ID, Disk, Target string
	Key              repository.Key
	Parent           string // if empty, the repository is created
	Changed          []repository.Range
}

// runBackupJob takes the backup that a file describes, and prints its final progress as JSON.
func runBackupJob(ctx context.Context, file string, out io.Writer) error {
	var job backupJob
	text, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	if err := errors.Join(json.Unmarshal(text, &job), os.MkdirAll(job.Target, 0o700)); err != nil {
		return err
	}
	st, err := store.Open(store.Config{Dir: job.Target})
	if err != nil {
		return err
	}
	open := repository.Open
	if job.Parent == "" {
		open = repository.Init
	}
	repo, err := open(ctx, st, job.Key, repository.Owner{Token: "bench"})
	if err != nil {
		return err
	}
	disk, err := nbd.Open(ctx, nbd.Source{Path: job.Disk, Format: "raw"})
	if err != nil {
		return err
	}
	defer disk.Close()
	src := repository.Source{Name: "disk", Reader: disk, Size: disk.Size, Parent: job.Parent, Changed: job.Changed}
	for _, e := range disk.Data {
		src.Data = append(src.Data, repository.Range{Offset: e.Offset, Length: e.Length})
	}
	w, err := repo.Begin(ctx, repository.Info{ID: job.ID, Kind: "volume"})
	if err != nil {
		return err
	}
	defer w.Close()
	progress, err := w.WriteDisk(ctx, src)
	if err == nil {
		_, err = w.Commit(ctx)
	}
	if err != nil {
		return err
	}
	return json.NewEncoder(out).Encode(progress)
}

// writeChunks writes n runs of 1 MiB at even distances to a file of the given size, and returns
// where. Like the data of a system disk, it is partly compressible: a quarter of each run is random,
// and the rest is taken from this program. No two runs are equal.
func writeChunks(path string, size int64, n int, seed byte) (written []repository.Range, err error) {
	const piece = 256 << 10
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	program, err := os.Open(self)
	if err != nil {
		return nil, err
	}
	defer program.Close()
	info, err := program.Stat()
	if err != nil {
		return nil, err
	}
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	random, chunk := rand.NewChaCha8([32]byte{seed}), make([]byte, repository.ChunkSize)
	err = f.Truncate(size)
	for i, next := 0, int64(0); i < n && err == nil; i++ {
		random.Read(chunk[:piece])
		// The program is read in a cycle, which is longer than the window of zstd -3.
		if next+repository.ChunkSize > info.Size() {
			next = 0
		}
		if _, err = program.ReadAt(chunk[piece:], next); err != nil {
			break
		}
		next += repository.ChunkSize - piece
		offset := size / repository.ChunkSize * int64(i) / int64(n) * repository.ChunkSize
		written = append(written, repository.Range{Offset: offset, Length: repository.ChunkSize})
		_, err = f.WriteAt(chunk, offset)
	}
	return written, errors.Join(err, f.Sync())
}

// commandCost is what a command took.
type commandCost struct {
	seconds, peakMiB float64
	output           []byte
}

// timeCommand runs a command after the writes of earlier ones have reached the disk.
func timeCommand(cmd *exec.Cmd) (cost commandCost, err error) {
	unix.Sync()
	var stdout, stderr bytes.Buffer
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	began := time.Now()
	if err := cmd.Start(); err != nil {
		return cost, err
	}
	done := make(chan error, 1)
	go func() { done <- cmd.Wait() }()
	for {
		select {
		case err := <-done:
			if err != nil {
				return cost, fmt.Errorf("%s: %w: %s%s", cmd, err, &stdout, &stderr)
			}
			cost.seconds, cost.output = time.Since(began).Seconds(), stdout.Bytes()
			return cost, nil
		case <-time.After(10 * time.Millisecond):
			cost.peakMiB = max(cost.peakMiB, peakMiBOf(cmd.Process.Pid))
		}
	}
}

// peakMiBOf returns the largest resident size that a process has had, or 0 if it has ended. The
// figure of wait(2) is of no use, because it includes the size of the parent.
func peakMiBOf(pid int) float64 {
	var kib float64
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	_, rest, _ := strings.Cut(string(status), "VmHWM:")
	_, _ = fmt.Sscan(rest, &kib)
	return kib / 1024
}

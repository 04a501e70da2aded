package cli

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backup/repository"
	"github.com/kilonova/kilonova/internal/backup/store"
	"github.com/kilonova/kilonova/internal/cephtest"
)

// savedTarget is a backup target whose cluster is gone.
type savedTarget struct {
	*cli
	repo  *repository.Repository
	key   repository.Key
	flags string // that name the target and its key
}

func newSavedTarget(t *testing.T, config store.Config, flags string) savedTarget {
	s := savedTarget{cli: &cli{t: t}, key: repository.NewKey()}
	st, err := store.Open(config)
	s.check(err)
	t.Cleanup(func() { st.Close() })
	s.repo, err = repository.Init(t.Context(), st, s.key, repository.Owner{Token: "gone"})
	s.check(err)
	s.flags = flags + " --recovery-key-file " + s.file("\ufeff"+s.key.Text()+"\r\n\r\n")
	return s
}

func (s savedTarget) check(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s savedTarget) file(content string) string {
	path := filepath.Join(s.t.TempDir(), "file")
	s.check(os.WriteFile(path, []byte(content), 0o600))
	return path
}

func (s savedTarget) save(info repository.Info, disks map[string][]byte) {
	w, err := s.repo.Begin(s.t.Context(), info)
	s.check(err)
	defer w.Close()
	for name, data := range disks {
		_, err := w.WriteDisk(s.t.Context(), repository.Source{Name: name, Reader: bytes.NewReader(data), Size: int64(len(data))})
		s.check(err)
	}
	_, err = w.Commit(s.t.Context())
	s.check(err)
}

func (s savedTarget) wantFiles(dir string, want map[string][]byte) {
	s.t.Helper()
	if entries, _ := os.ReadDir(dir); len(entries) != len(want)+1 {
		s.t.Errorf("the directory holds %v, want the description and %d files", entries, len(want))
	}
	for name, data := range want {
		if got, err := os.ReadFile(filepath.Join(dir, name)); err != nil || !bytes.Equal(got, data) {
			s.t.Errorf("%s differs from what was saved: %v", name, err)
		}
	}
}

// listAndRestore saves a server and the cluster state, and gets both back as files.
func (s savedTarget) listAndRestore() {
	t := s.t
	root := make([]byte, 5<<20+7)
	copy(root[1<<20-3:], "across two chunks")
	copy(root[len(root)-3:], "end")
	description, err := cluster.EncodeBackupDescription(&cluster.Backup{ID: "shown", Kind: cluster.BackupOfServer,
		Project: "p", Saved: &cluster.BackupContents{ProjectName: "shop", Server: &cluster.SavedServer{Spec: cluster.Spec{Name: "web-1"}}}})
	s.check(err)
	s.save(repository.Info{ID: "b1", Kind: "server", Name: "nightly\x1b[2J", Description: description},
		map[string][]byte{"root": root, "../up": []byte("second disk")})
	s.save(repository.Info{ID: "b2", Kind: "cluster", Name: "state"}, map[string][]byte{"cluster": []byte("the state")})

	list := s.must("backup list %s", s.flags)
	if !strings.Contains(list, "web-1") || !strings.Contains(list, "shop") || !strings.Contains(list, "b2") || strings.Contains(list, "\x1b") {
		t.Errorf("the list is:\n%s", list)
	}
	if out := s.must("backup verify -o json %s", s.flags); strings.Count(out, `"intact"`) != 2 {
		t.Errorf("the verification says:\n%s", out)
	}
	to := filepath.Join(t.TempDir(), "new")
	s.must("backup restore shown --to %s %s", to, s.flags)
	s.wantFiles(to, map[string][]byte{"root.raw": root, "..%2Fup.raw": []byte("second disk")})
	info, err := os.Stat(to + "/root.raw")
	s.check(err)
	if used := info.Sys().(*syscall.Stat_t).Blocks * 512; used > 1<<20 || info.Mode().Perm() != 0o600 {
		t.Errorf("the image takes %d bytes and has the mode %v", used, info.Mode())
	}
	if text, _ := os.ReadFile(to + "/backup.json"); !json.Valid(text) || !bytes.Contains(text, []byte("web-1")) {
		t.Errorf("the description is %s", text)
	}
	s.fails("already exists", "backup restore b1 --to %s %s", to, s.flags)
	s.fails("backup.json already exists", "backup restore state --to %s %s", to, s.flags)
	to = t.TempDir()
	s.must("backup restore state --to %s %s", to, s.flags)
	s.wantFiles(to, map[string][]byte{"cluster.backup": []byte("the state")})
}

func TestOfflineBackup_ListsAndRestoresFromADirectory(t *testing.T) {
	dir := t.TempDir()
	newSavedTarget(t, store.Config{Dir: dir}, "--dir "+dir).listAndRestore()
}

func TestOfflineBackup_ListsAndRestoresFromRadosgw(t *testing.T) {
	ceph, setup := cephtest.Local(t, 1), savedTarget{cli: &cli{t: t}}
	g, err := ceph.StartGateway(t.Context())
	setup.check(err)
	user, err := g.AddUser(t.Context(), "backups")
	setup.check(err)
	setup.check(g.CreateBucket(t.Context(), user, "bucket"))
	config := &store.S3Config{URL: g.URL + "/bucket/site", AccessKey: user.AccessKey, SecretKey: user.SecretKey}
	t.Setenv(s3AccessKeyVariable, user.AccessKey)
	s := newSavedTarget(t, store.Config{S3: config}, "--s3 "+config.URL+" --secret-key-file "+setup.file(user.SecretKey+"\r\n"))
	s.listAndRestore()

	s.check(s.repo.Delete(t.Context(), "b1"))
	if report, err := s.repo.Collect(t.Context(), repository.CollectOptions{}); err != nil || report.DeletedChunks != 6 {
		t.Errorf("the collection gives %+v, %v; want four chunks and two indexes deleted", report, err)
	}
	s.must("backup verify state %s", s.flags)
}

// One disk of a backup has an altered chunk. The other disk is restored, and no partial file stays.
func TestOfflineBackup_DamagedDiskLeavesNoFile(t *testing.T) {
	dir, to := t.TempDir(), t.TempDir()
	s := newSavedTarget(t, store.Config{Dir: dir}, "--dir "+dir)
	s.save(repository.Info{ID: "b1", Kind: "server"}, map[string][]byte{"bad": {1}, "good": []byte("intact")})
	chunks, _ := filepath.Glob(dir + "/chunks/*/*/*")
	for _, path := range chunks {
		if data, _ := os.ReadFile(path); len(data) == 30 { // one byte, sealed
			data[20] ^= 1
			s.check(os.WriteFile(path, data, 0o600))
		}
	}
	s.fails("its content was altered", "backup restore b1 --to %s %s", to, s.flags)
	s.wantFiles(to, map[string][]byte{"good.raw": []byte("intact")})
	s.fails("1 of 1 backups cannot be restored", "backup verify b1 %s", s.flags)

	s.save(repository.Info{ID: "b2", Kind: "server"}, nil)
	manifests, _ := filepath.Glob(dir + "/backups/b1.*")
	s.check(os.Truncate(manifests[0], 40))
	out, _, err := s.run(strings.Fields("backup list " + s.flags)...)
	if !strings.Contains(out, "b2") || err == nil || !strings.Contains(err.Error(), "b1") {
		t.Errorf("with a damaged manifest the list is %q, %v", out, err)
	}
}

func TestOfflineBackup_BadInputGetsAClearError(t *testing.T) {
	dir := t.TempDir()
	s := newSavedTarget(t, store.Config{Dir: dir}, "--dir "+dir)
	s.save(repository.Info{ID: "b1", Name: "twin"}, map[string][]byte{"root": {1}})
	s.save(repository.Info{ID: "b2", Name: "twin"}, nil)
	to := " --to " + filepath.Join(t.TempDir(), "never")
	t.Setenv(recoveryKeyVariable, "")
	for line, want := range map[string]string{
		"list --dir " + dir: "give --recovery-key-file",
		"list --dir " + dir + " --recovery-key-file " + s.file(repository.NewKey().Text()): "does not belong",
		"list --dir " + dir + " --recovery-key-file " + s.file(s.key.Text()[:30]):          "incomplete",
		"list --dir " + dir + " --recovery-key-file /dev/zero":                             "larger than",
		"list --dir " + dir + " --recovery-key-file " + s.key.Text():                       "no such file",
		"list " + s.flags + " --dir " + t.TempDir():                                        "no backup repository",
		"list " + s.flags + " --dir " + dir + "/missing":                                   "does not exist",
		"list " + s.flags + " --s3 https://s3.example/bucket":                              "either --dir or --s3",
		"list " + s.flags + " --os-cloud x":                                                "needs a cluster",
		"restore b1" + to:                                                                  "needs --dir or --s3",
		"restore b1 " + s.flags:                                                            "give --to",
		"restore none " + s.flags + to:                                                     "not found",
		"restore twin " + s.flags + to:                                                     "give the ID",
		"restore b1 --disk vdz " + s.flags + to:                                            "its disks are: root",
	} {
		_, _, err := s.run(strings.Fields("backup " + line)...)
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), s.key.Text()[6:20]) {
			t.Errorf("backup %s: got %v, want an error with %q", line, err, want)
		}
	}
	t.Setenv(recoveryKeyVariable, s.key.Text())
	s.must("backup list --dir %s", dir)
}

// A target has lost its marker file and one chunk. The rest of the disk can still be had.
func TestOfflineBackup_SalvagesADiskWithoutTheMarker(t *testing.T) {
	dir, to := t.TempDir(), t.TempDir()
	s := newSavedTarget(t, store.Config{Dir: dir}, "--dir "+dir)
	disk := bytes.Repeat([]byte{1}, repository.ChunkSize+1)
	s.save(repository.Info{ID: "b1", Kind: "volume"}, map[string][]byte{"data": disk})
	chunks, err := s.repo.Chunks(t.Context(), "b1")
	s.check(err)
	s.check(os.Remove(filepath.Join(dir, chunks[1])))
	s.check(os.Remove(filepath.Join(dir, store.Marker)))

	s.fails("does not belong", "backup list --dir %s --recovery-key-file %s", dir, s.file(repository.NewKey().Text()))
	s.fails("1 of 1 backups cannot be restored", "backup verify %s", s.flags)
	s.fails("--salvage", "backup restore b1 --to %s %s", to, s.flags)
	s.fails("data.raw: 1048576 bytes at offset 0", "backup restore b1 --salvage --to %s %s", to, s.flags)
	clear(disk[:repository.ChunkSize])
	s.wantFiles(to, map[string][]byte{"data.raw": disk})
}

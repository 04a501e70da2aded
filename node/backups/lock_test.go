package backups

import (
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backup/s3test"
)

// lockingBucket adds Object Lock to a node's S3 server.
type lockingBucket struct {
	mu       sync.Mutex
	locks    map[string]int // that were granted, by path
	chunk    string         // the path of the first chunk of data
	lost     bool           // that chunk is gone
	refusals int            // how often the lock of a manifest is still refused
}

func (n *testNode) useObjectLock() *lockingBucket {
	b := &lockingBucket{locks: map[string]int{}}
	n.useS3().Intercept(b.serve)
	n.do(&cluster.UpdateBackupTarget{ID: "t", Policy: &cluster.BackupTargetPolicy{ObjectLock: true}})
	n.run()
	return b
}

func (b *lockingBucket) serve(w http.ResponseWriter, r *http.Request) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch query, path := r.URL.Query(), r.URL.Path; {
	case query.Has("object-lock"):
		io.WriteString(w, "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled></ObjectLockConfiguration>")
	case b.lost && path == b.chunk:
		s3test.Refuse(w, http.StatusNotFound, "NoSuchKey")
	case b.lost && "/"+s3test.Bucket+"/"+query.Get("prefix") == b.chunk:
		io.WriteString(w, "<ListBucketResult/>")
	case !query.Has("retention"):
		if b.chunk == "" && r.Method == http.MethodPut && strings.Contains(path, "/chunks/") {
			b.chunk = path
		}
		return false
	case b.refusals > 0 && strings.Contains(strings.TrimPrefix(path, "/"+s3test.Bucket), "/backups/"):
		b.refusals--
		s3test.Refuse(w, http.StatusForbidden, "AccessDenied")
	case r.Method == http.MethodPut:
		b.locks[path]++
	}
	return true
}

func (b *lockingBucket) set(lost bool, refusals int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.lost, b.refusals = lost, refusals
}

// granted returns the locks of chunks since the last call.
func (b *lockingBucket) granted() (chunks int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for path, count := range b.locks {
		if strings.Contains(path, "/chunks/") {
			chunks += count
		}
	}
	clear(b.locks)
	return chunks
}

func (n *testNode) awaitLock(id cluster.BackupID, damaged bool) {
	n.t.Helper()
	n.await("the backup is locked", func(v *cluster.View) bool {
		b, _ := v.Backup(id)
		return b.Protection.Locked && b.Stored.Damaged == damaged
	})
}

// The bucket has lost a chunk, and refuses the first passes. The other chunks are locked once, and the
// backup is marked as damaged. When the chunk is back, it is locked too.
func TestLock_ResumesAndEndsDespiteALostChunk(t *testing.T) {
	n := newTestNode(t)
	bucket := n.useObjectLock()
	n.take(cluster.CreateBackup{ID: "b", Server: server})
	bucket.set(true, 6)
	n.do(&cluster.ProtectBackup{ID: "b", For: 365 * day})
	n.awaitLock("b", true)
	rest := bucket.granted()

	bucket.set(false, 0)
	n.do(&cluster.VerifyBackup{ID: "b"})
	n.awaitLock("b", false)
	if all := bucket.granted(); rest == 0 || rest != all-1 {
		t.Errorf("the damaged backup took %d locks of chunks, and the whole one %d", rest, all)
	}
}

// Neither a short extension nor other backups between two protected ones lock a chunk again.
func TestLock_ReusesEarlierLocks(t *testing.T) {
	n := newTestNode(t)
	bucket := n.useObjectLock()
	n.take(cluster.CreateBackup{ID: "a", Server: server, Protect: 30 * day})
	first := bucket.granted()
	n.take(cluster.CreateBackup{ID: "b", Server: server})
	n.take(cluster.CreateBackup{ID: "c", Server: server, Protect: time.Hour})
	n.take(cluster.CreateBackup{ID: "d", Server: server, Protect: 29 * day})
	n.do(&cluster.ProtectBackup{ID: "d", For: 29*day + time.Second})
	n.awaitLock("d", false)
	if again := bucket.granted(); first == 0 || again != 0 {
		t.Errorf("the first backup took %d locks of chunks, and the others %d", first, again)
	}
}

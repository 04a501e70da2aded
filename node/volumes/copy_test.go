package volumes

import (
	"bytes"
	"errors"
	"testing"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/testenv"
	"github.com/kilonova/kilonova/virt/disk"
	"github.com/kilonova/kilonova/virt/nbd"
)

func withSecret(from Source, secret []byte) Source {
	from.Encrypted, from.Secret = secret != nil, secret
	return from
}

// revert creates a volume from a snapshot that has its passphrase.
func (s subject) revert(to Ref, n SnapshotRef, bytes int64) error {
	from, err := s.b.ReadSnapshot(n)
	s.must(err)
	return Copy(s.Context(), s.b, to, withSecret(from, to.Secret), bytes)
}

// filePools returns the default pool, the shared directory and a second directory with its own store.
func filePools(t *testing.T) map[string]Backend {
	all := directories(t, t.TempDir()).builtIn
	return map[string]Backend{
		"local": all[cluster.BackendLocal], "shared": all[cluster.BackendShared], "second": directories(t, "").builtIn[cluster.BackendLocal],
	}
}

func TestCopy_BetweenEveryPair(t *testing.T) { testPairs(t, filePools(t), nil) }

func TestCopy_EncryptedBetweenEveryPair(t *testing.T) {
	testenv.Slow(t)
	testPairs(t, filePools(t), []byte("passphrase"))
}

// testPairs copies a thin disk from each backend to each. The copy has the same content, and is as
// thin. With a secret the disk is encrypted, and each pair also decrypts it and encrypts a plain one.
func testPairs(t *testing.T, pools map[string]Backend, secret []byte) {
	const size = 32 * mib
	for a, source := range pools {
		s := subject{t, source}
		plain, original := s.scattered(Ref{Name: "plain-" + a}, size), s.scattered(Ref{Name: a, Secret: secret}, size)
		for b, target := range pools {
			t.Run(a+" to "+b, func(t *testing.T) {
				s, to, name := subject{t, source}, subject{t, target}, a+"-"+b
				thin := func(v Ref) {
					// Ceph counts in objects of 4 MiB. The data is in two, and a LUKS header may add two.
					if used, was := to.allocated(v), s.allocated(original); used > max(was+was/5, 4*to.granularity(v)) {
						t.Errorf("%s has %d bytes allocated, and its source %d", v.Name, used, was)
					}
				}
				thin(s.copyTo(original, to, Ref{Name: name, Secret: secret}, size))
				if secret != nil {
					s.copyTo(original, to, Ref{Name: name + "-decrypted"}, size)
					dense := s.copyTo(plain, to, Ref{Name: name + "-encrypted", Secret: secret}, size)
					thin(to.copyTo(dense, to, Ref{Name: name + "-again"}, size))
				}
			})
		}
	}
}

// stored returns a volume's own file or image.
func (s subject) stored(v Ref) Source {
	d, err := s.b.Disk(v)
	s.must(err)
	return withSecret(Source{Location: d.Path, Format: d.Format}, v.Secret)
}

// scattered creates a volume, and writes a few small pieces to it as a guest would.
func (s subject) scattered(v Ref, size int64) Ref {
	s.must(Copy(s.Context(), s.b, v, Source{}, size))
	p, err := nbd.Start(s.Context(), nbd.Source{Path: s.stored(v).Location, Format: "raw", Secret: v.Secret}, true)
	s.must(err)
	defer p.Close()
	for i, at := range []int64{0, mib, size - 4096} {
		_, err := p.WriteAt(bytes.Repeat([]byte{byte(i + 1)}, 4096), at)
		s.must(err)
	}
	s.must(p.Sync())
	return v
}

// copyTo copies a volume, and compares what a guest sees of both.
func (s subject) copyTo(v Ref, to subject, as Ref, size int64) Ref {
	s.Helper()
	s.must(Copy(s.Context(), to.b, as, s.stored(v), size))
	if !bytes.Equal(s.plain(s.stored(v), v.Secret), to.plain(to.stored(as), as.Secret)) {
		s.Errorf("%s differs from %s", as.Name, v.Name)
	}
	return as
}

func (s subject) allocated(v Ref) int64 {
	used, err := disk.DataBytes(s.Context(), s.stored(v).Location)
	s.must(err)
	return used
}

func (s subject) granularity(v Ref) int64 {
	if disk.IsRBD(s.stored(v).Location) {
		return 4 * mib
	}
	return 4096
}

// A copy fails after its last write. It leaves no volume, and the next attempt creates it.
func testAbortedCopy(s subject) {
	v, stop := Ref{Name: "v"}, errors.New("stop")
	ctx := disk.WithCopyOptions(s.Context(), disk.CopyOptions{Progress: func(done, total int64) error {
		if done == total {
			return stop
		}
		return nil
	}})
	if err := Copy(ctx, s.b, v, s.image("first"), mib); !errors.Is(err, stop) {
		s.Errorf("the copy ends with %v", err)
	}
	s.wantMissing(v)
	s.want(s.create("v", "second"), "second", mib)
}

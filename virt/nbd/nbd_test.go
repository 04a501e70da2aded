package nbd

import (
	"bytes"
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kilonova/kilonova/internal/testenv"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/nbd/wire"
)

const mib = 1 << 20

var sampleData = []virt.Extent{{Offset: mib, Length: 64 << 10}, {Offset: 5 * mib, Length: mib}}

// sample returns the contents of a disk of 8 MiB with random bytes in sampleData.
func sample() []byte {
	content := make([]byte, 8*mib)
	random := rand.NewChaCha8([32]byte{})
	for _, e := range sampleData {
		random.Read(content[e.Offset : e.Offset+e.Length])
	}
	return content
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

type readerFunc func(p []byte, offset int64) (int, error)

func (f readerFunc) ReadAt(p []byte, offset int64) (int, error) { return f(p, offset) }

// convert has qemu-img copy from a server to a new file.
func convert(t *testing.T, s *Server, options ...string) (string, error) {
	testenv.NeedPrograms(t, "qemu-img", "qemu-nbd")
	path := filepath.Join(t.TempDir(), "a,b.img")
	out, err := exec.Command("qemu-img", slices.Concat([]string{"convert", "-f", "raw"}, options, []string{s.URI(), path})...).CombinedOutput()
	if err != nil {
		err = errors.New(string(out))
	}
	return path, err
}

// readAll reads a disk with concurrent requests, into a buffer that is not zeroed.
func readAll(t *testing.T, r io.ReaderAt, size int64) []byte {
	got := bytes.Repeat([]byte{0xff}, int(size))
	var wg sync.WaitGroup
	for at := int64(0); at < size; at += 700_001 {
		wg.Go(func() {
			if _, err := r.ReadAt(got[at:min(at+700_001, size)], at); err != nil {
				t.Error(err)
			}
		})
	}
	wg.Wait()
	return got
}

// qemu-img copies a served disk without reading its holes, and Open reads the copy back.
func TestServeAndOpen_RoundTripThroughQEMU(t *testing.T) {
	content := sample()
	for _, format := range []string{"raw", "qcow2"} {
		var read atomic.Int64
		s, err := Serve(readerFunc(func(p []byte, offset int64) (int, error) {
			read.Add(int64(len(p)))
			return copy(p, content[offset:]), nil
		}), int64(len(content)), sampleData)
		check(t, err)
		path, err := convert(t, s, "-O", format)
		check(t, errors.Join(err, s.Close()))
		if want := int64(mib + 64<<10); read.Load() != want {
			t.Errorf("%s: qemu-img read %d bytes, want %d", format, read.Load(), want)
		}

		d, err := Open(t.Context(), Source{Path: path, Format: format})
		check(t, err)
		if !bytes.Equal(readAll(t, d, d.Size), content) {
			t.Errorf("%s: the contents differ", format)
		}
		// qemu-img allocates the first block of a raw file.
		if got := slices.DeleteFunc(d.Data, func(e virt.Extent) bool { return e.Offset == 0 }); !slices.Equal(got, sampleData) {
			t.Errorf("%s: data ranges are %v, want %v", format, got, sampleData)
		}
		if n, err := d.ReadAt(make([]byte, 10), d.Size-4); n != 4 || err != io.EOF {
			t.Errorf("%s: a read past the end returned %d, %v", format, n, err)
		}
		check(t, d.Close())
		if _, err := d.ReadAt(make([]byte, 1), 0); err == nil || errors.Is(err, io.EOF) {
			t.Errorf("%s: a read after Close returned %v", format, err)
		}
	}
}

func TestServe_ReadErrorReachesTheCallerWithItsCause(t *testing.T) {
	cause := errors.New("chunk is missing")
	s, err := Serve(readerFunc(func([]byte, int64) (int, error) { return 0, cause }), 8*mib, sampleData)
	check(t, err)
	if _, err := convert(t, s, "-O", "raw"); err == nil {
		t.Error("qemu-img succeeded")
	}
	if err := s.Close(); !errors.Is(err, cause) {
		t.Errorf("Close returned %v", err)
	}
}

func TestServe_RefusesRangesOutOfOrderOrPastTheEnd(t *testing.T) {
	for _, data := range [][]virt.Extent{{sampleData[1], sampleData[0]}, {{Offset: 8 * mib, Length: 1}}} {
		if _, err := Serve(nil, 8*mib, data); err == nil {
			t.Errorf("%v was accepted", data)
		}
	}
}

// Encrypt is set by the external test package, because package disk imports this one.
var Encrypt func(ctx context.Context, from, to string, bytes int64, secret []byte) error

func TestOpen_DecryptsLUKSWithoutShowingThePassphrase(t *testing.T) {
	testenv.Slow(t)
	content := sample()
	s, err := Serve(bytes.NewReader(content), int64(len(content)), sampleData)
	check(t, err)
	plain, err := convert(t, s, "-O", "raw")
	check(t, errors.Join(err, s.Close()))
	path := plain + ".luks"
	check(t, Encrypt(t.Context(), plain, path, int64(len(content)), []byte("sesame")))

	d, err := Open(t.Context(), Source{Path: path, Format: "raw", Secret: []byte("sesame")})
	check(t, err)
	defer d.Close()
	if !bytes.Equal(readAll(t, d, d.Size), content) {
		t.Error("the contents differ")
	}
	line, err := os.ReadFile("/proc/" + strconv.Itoa(d.reader.(*Process).cmd.Process.Pid) + "/cmdline")
	if err != nil || bytes.Contains(line, []byte("sesame")) {
		t.Errorf("the command line is %q, %v", line, err)
	}
	_, err = Open(t.Context(), Source{Path: path, Format: "luks", Secret: []byte("wrong")})
	if err == nil || !strings.Contains(err.Error(), "Invalid password") {
		t.Errorf("a wrong passphrase gave %v", err)
	}
}

func TestOpen_ReadFailsOnceTheFileIsModified(t *testing.T) {
	path := filepath.Join(t.TempDir(), "disk")
	check(t, os.WriteFile(path, []byte("old"), 0o600))
	check(t, os.Chtimes(path, time.Time{}, time.Now().Add(-time.Hour)))
	d, err := Open(t.Context(), Source{Path: path, Format: "raw"})
	check(t, err)
	defer d.Close()
	check(t, os.WriteFile(path, []byte("new"), 0o600))
	if _, err := d.ReadAt(make([]byte, 3), 0); !errors.Is(err, virt.ErrBackupInterrupted) {
		t.Errorf("the read returned %v", err)
	}
}

// scriptedConn is a peer that sends fixed bytes.
type scriptedConn struct {
	net.Conn
	io.Reader
}

func (c scriptedConn) Read(p []byte) (int, error)  { return c.Reader.Read(p) }
func (c scriptedConn) Write(p []byte) (int, error) { return len(p), nil }
func (c scriptedConn) Close() error                { return nil }

// No bytes make either side panic or hang.
func FuzzPeer(f *testing.F) {
	f.Add(appendFixed(nil, greeting{wire.MagicGreeting, wire.MagicOption, wire.FlagFixedNewstyle}))
	f.Add(append(appendFixed(nil, chunkHeader{wire.MagicChunk, 0, wire.ChunkData, 0, 9}), 0, 0, 0, 0, 0, 0, 0, 9, 1))
	f.Add(errorReply(requestHeader{}, wire.ErrnoIO))
	session := appendFixed(appendFixed(make([]byte, 4), optionHeader{wire.MagicOption, wire.OptStructured, 0}), optionHeader{wire.MagicOption, wire.OptGo, 0})
	f.Add(appendFixed(session, requestHeader{wire.MagicRequest, 0, wire.CmdRead, 1, 0, 16}))
	f.Fuzz(func(t *testing.T, input []byte) {
		if c, err := Connect(context.Background(), scriptedConn{Reader: bytes.NewReader(input)}, "", ""); err == nil {
			c.Close()
		}
		s := &Server{disk: bytes.NewReader(make([]byte, 64)), size: 64}
		s.serve(scriptedConn{Reader: bytes.NewReader(input)})
		if len(input) >= 20 {
			r := &request{offset: 8, buffer: make([]byte, 64), status: map[uint32][]byte{}}
			_ = r.decodeChunk(bytes.NewReader(input[20:]), chunkHeader{Type: be.Uint16(input[6:]), Length: be.Uint32(input[16:])})
		}
	})
}

func TestExtentList_StaysWithinItsLimitAndCoversEverything(t *testing.T) {
	var l ExtentList
	offsets := make([]int64, maxExtents+1000)
	for i := 1; i < len(offsets); i++ {
		offsets[i] = offsets[i-1] + 1024 + int64(i%7)*2048
	}
	for _, at := range offsets {
		l.Add(at, 512)
	}
	if len(l.Extents) > maxExtents || len(l.Extents) < maxExtents/8 {
		t.Fatalf("the list has %d extents", len(l.Extents))
	}
	rest := l.Extents
	for _, at := range offsets {
		if rest[0].Offset+rest[0].Length <= at {
			rest = rest[1:]
		}
		if at < rest[0].Offset || at+512 > rest[0].Offset+rest[0].Length {
			t.Fatalf("offset %d is not covered", at)
		}
	}
}

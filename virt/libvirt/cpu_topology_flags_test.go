package libvirt

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

// cookieOf is the cookie of libvirt 9.0 for a guest with that many cores in a socket.
func cookieOf(cores int) string {
	return fmt.Sprintf(`<cookie>
  <cpu mode='custom' match='exact' check='full'>
    <model fallback='forbid'>EPYC-Rome</model>
    <topology sockets='2' dies='1' cores='%d' threads='1'/>
    <feature policy='require' name='x2apic'/>
    <feature policy='disable' name='ht'/>
  </cpu>
  <slirpHelper/>
</cookie>`, cores)
}

func requireHT(document []byte) ([]byte, error) {
	return setTopologyFlags(document, "require", "ht", "cmp_legacy"), nil
}

func TestTopologyFlags_AreSetOnlyForSeveralThreadsInASocket(t *testing.T) {
	got, _ := requireHT([]byte(cookieOf(2)))
	for _, want := range []string{`check="full"`, `policy="require" name="ht"`, `policy="require" name="cmp_legacy"`, `name="x2apic"`, "EPYC-Rome", `cores="2"`, "<slirpHelper/>"} {
		if bytes.Count(got, []byte(want)) != 1 || bytes.Contains(got, []byte("disable")) {
			t.Errorf("want %s once, and nothing disabled, in %s", want, got)
		}
	}
	for _, same := range []string{cookieOf(1), strings.Replace(cookieOf(2), "'full'", "'partial'", 1), "<cpu mode='host-passthrough' check='none'/>"} {
		if got, _ := requireHT([]byte(same)); string(got) != same {
			t.Errorf("%s became %s", same, got)
		}
	}
}

// packetOf encodes a call with a number, a definition, a cookie and flags.
func packetOf(procedure uint32, definition, cookie []byte) (p []byte) {
	words := func(all ...uint32) { p, _ = binary.Append(p, binary.BigEndian, all) }
	text := func(s []byte) {
		words(uint32(len(s)))
		p = slices.Concat(p, s, make([]byte, -len(s)&3))
	}
	words(0, remoteProgram, 1, procedure, 0, 7, 0, 3)
	text([]byte("bandwidth"))
	words(4, 0, 100)
	text([]byte("parallel.connections"))
	words(1, 4)
	text([]byte("destination_xml"))
	words(paramString)
	text(definition)
	text(cookie)
	words(0x41)
	binary.BigEndian.PutUint32(p, uint32(len(p)))
	return p
}

type recordingConn struct {
	net.Conn
	written []byte
}

func (c *recordingConn) Write(p []byte) (int, error) {
	c.written = append(c.written, p...)
	return len(p), nil
}

func TestIncomingCalls_OnlyTheArrivingCPUChanges(t *testing.T) {
	old := []byte(cookieOf(2) + "\x00")
	edited, _ := requireHT(old)
	other := packetOf(migratePrepareParams+1, old, old)
	for _, size := range []int{1, 7, 1 << 20} {
		daemon := &recordingConn{}
		c := &incomingCalls{Conn: daemon, edit: requireHT}
		for part := range slices.Chunk(slices.Concat(other, packetOf(migratePrepareParams, old, old), other), size) {
			if n, err := c.Write(part); n != len(part) || err != nil {
				t.Fatalf("it took %d of %d bytes: %v", n, len(part), err)
			}
		}
		if want := slices.Concat(other, packetOf(migratePrepareParams, edited, edited), other); !bytes.Equal(daemon.written, want) {
			t.Errorf("in parts of %d bytes, libvirt gets\n%q, want\n%q", size, daemon.written, want)
		}
	}
}

func FuzzIncomingCalls(f *testing.F) {
	whole := packetOf(migratePrepareParams, []byte(cookieOf(2)), nil)
	f.Add(whole)
	f.Add(slices.Concat([]byte{0, 0, 0, 50}, whole[4:50]))
	f.Fuzz(func(t *testing.T, stream []byte) {
		daemon := &recordingConn{}
		_, err := (&incomingCalls{Conn: daemon, edit: func(b []byte) ([]byte, error) { return b, nil }}).Write(stream)
		if len(daemon.written) > len(stream) || err != nil && !errors.Is(err, errBadPacket) {
			t.Errorf("%d bytes became %d: %v", len(stream), len(daemon.written), err)
		}
	})
}

// savedImage is a file of saved memory.
func savedImage(definition, cookie []byte) []byte {
	h := savedHeader{Magic: [16]byte([]byte(savedMagic)), Version: 2, DataBytes: 4096, WasRunning: 1, CookieOffset: uint32(len(definition) + 1)}
	head, _ := binary.Append(nil, binary.NativeEndian, h)
	return slices.Concat(head, definition, []byte{0}, cookie, make([]byte, 4095-len(definition)-len(cookie)), []byte("memory"))
}

func editImage(t *testing.T, image []byte) ([]byte, error) {
	f, err := os.Create(filepath.Join(t.TempDir(), "save"))
	if err == nil {
		defer f.Close()
		_, err = f.WriteAt(image, 0)
	}
	if err != nil {
		t.Fatal(err)
	}
	err = editSaved(f, requireHT)
	edited, _ := os.ReadFile(f.Name())
	return edited, err
}

func TestEditSaved_KeepsTheCookieAndTheMemoryInTheirPlaces(t *testing.T) {
	old := []byte(cookieOf(2))
	edited, _ := requireHT(old)
	if got, err := editImage(t, savedImage(old, old)); err != nil || !bytes.Equal(got, savedImage(edited, edited)) {
		t.Errorf("the file is %q: %v", bytes.ReplaceAll(got, []byte{0, 0}, nil), err)
	}
}

func FuzzEditSaved(f *testing.F) {
	f.Add(savedImage([]byte("<domain/>"), []byte(cookieOf(2))))
	f.Fuzz(func(t *testing.T, image []byte) {
		if got, _ := editImage(t, image); len(got) != len(image) {
			t.Errorf("%d bytes became %d", len(image), len(got))
		}
	})
}

// A guest with two cores of a named model is suspended and resumed, and then migrated. libvirt accepts the CPU that it is given.
func TestQEMU_GuestWithSeveralCoresResumesAndMigrates(t *testing.T) {
	j := packedJourney(t, func(g *virt.Guest) { g.VCPUs, g.Tuning.Sockets, g.Tuning.Cores = 2, 1, 2 })
	j.driver.cfg.CPUMode, j.driver.cfg.CPUModel = cluster.CPUCustom, "qemu64"
	j.must("build with a named model", j.driver.Build(j.ctx, j.guest))
	j.start()
	j.must("save", j.driver.Save(j.ctx, j.id))
	j.must("restore", j.driver.Start(j.ctx, j.id))
	j.must("migrate", j.driver.Migrate(j.ctx, j.id, j.landing, virt.MigrateOptions{CopyDisks: []virt.DiskID{virt.DiskRoot}}, nil))
	j.arrived()
	live, err := j.there.driver.readDomain(j.ctx, j.there.dom(), 0)
	j.must("read the definition", err)
	if text, _ := live.CPU.Marshal(); live.CPU.Check != "full" || !strings.Contains(text, `name="ht"`) {
		t.Errorf("its CPU is %s", text)
	}
}

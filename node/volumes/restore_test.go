package volumes

import (
	"bytes"
	"testing"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/testenv"
	"github.com/kilonova/kilonova/virt"
)

// A disk with a hole is restored to a larger volume, plain and encrypted. The hole must read as zeros
// in both, although the unwritten sectors of a LUKS container do not.
func testRestore(s subject) {
	data := make([]byte, 3*mib)
	copy(data, "first")
	copy(data[2*mib:], "last")
	from := virt.ExportedDisk{
		Bytes: 3 * mib, File: bytes.NewReader(data), Extents: []virt.Extent{{Length: mib}, {Offset: 2 * mib, Length: mib}},
	}
	restore := func(s subject, v Ref) {
		s.must(Copy(s.Context(), s.b, v, Source{Reader: from}, 4*mib))
		content, release, err := readIdle(s.Context(), s.b, v)
		s.must(err)
		if got := s.plain(content, v.Secret); len(got) != 4*mib || !bytes.HasPrefix(got, data) {
			s.Errorf("the %s volume has %d bytes, or other data", v.Name, len(got))
		}
		release()
	}
	restore(s, Ref{Name: "plain"})
	s.Run("encrypted", func(t *testing.T) {
		testenv.Slow(t)
		restore(subject{t, s.b}, Ref{Name: "encrypted", Secret: []byte("passphrase")})
	})
}

// The daemon has not rebuilt the domain since a restore replaced the server's disks, so the hypervisor
// must not copy its volumes. It may once the new domain exists.
func TestVolumes_AreNotCopiedFromADomainFromBeforeARestore(t *testing.T) {
	h := newVolumeHost(t)
	id := h.server()
	h.stop()
	now, _ := h.Local().Instance(id)
	in := now.Clone()
	for restored, want := range map[uint64]bool{0: false, in.Epoch: false, in.Epoch + 1: true} {
		in.Mode.Restored = restored
		err := h.vols.CheckRestored(t.Context(), in)
		if (err != nil) != want || want && cluster.CodeOf(err) != cluster.Unavailable {
			t.Errorf("a domain of epoch %d with disks restored for epoch %d gives %v", in.Epoch, restored, err)
		}
	}
}

package imports

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/kilonova/kilonova/virt/disk"
)

// A later request replaces data with zeros, with a writer of its own and with a shared one.
func TestTarget_WritesZerosOverEarlierData(t *testing.T) {
	for _, share := range []bool{false, true} {
		to, path := &target{}, filepath.Join(t.TempDir(), "disk")
		if err := disk.CreateRaw(path, 1<<20); err != nil {
			t.Fatal(err)
		}
		for _, b := range []byte{1, 0} {
			data := bytes.Repeat([]byte{b}, 1<<20)
			err := to.fill(t.Context(), path, share, frames{push: func(w io.WriterAt) error { _, err := w.WriteAt(data, 0); return err }})
			if got, _ := os.ReadFile(path); err != nil || !bytes.Equal(got, data) || (to.open != nil) != share {
				t.Errorf("the disk is not filled with %d, or has the shared writer %v: %v", b, to.open, err)
			}
		}
		to.closeIdle()
	}
}

package scratch

import (
	"bytes"
	"os"
	"slices"
	"testing"
)

func TestFile_ReadsBackWhatItStoresEncryptedAndWithoutAName(t *testing.T) {
	dir := t.TempDir()
	var reported error
	f, err := Create(dir, 1<<20, func(err error) { reported = err })
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	want := make([]byte, 1<<20)
	for _, at := range []int{0, blockBytes, 4 * blockBytes} {
		copy(want[at+512:], bytes.Repeat([]byte("a secret"), 128))
		if _, err := f.WriteAt(slices.Clone(want[at:at+blockBytes]), int64(at)); err != nil {
			t.Fatal(err)
		}
	}
	got := make([]byte, len(want))
	if _, err := f.ReadAt(got[1024:], 1024); err != nil || !bytes.Equal(got[1024:], want[1024:]) {
		t.Errorf("the contents differ, or the read failed: %v", err)
	}
	if _, err := f.file.ReadAt(got, 0); err != nil || bytes.Contains(got, []byte("a secret")) {
		t.Errorf("the file holds plaintext, or cannot be read: %v", err)
	}
	if err := f.WriteZeroes(3*blockBytes, blockBytes); err != nil {
		t.Fatal(err)
	}
	got = bytes.Repeat([]byte{7}, len(want))
	copy(want[2*blockBytes:3*blockBytes], got)
	const start, end = 601, 4*blockBytes + 700
	if err := f.Overlay(got[start:end], start); err != nil || !bytes.Equal(got[start:end], want[start:end]) {
		t.Errorf("the overlay differs, or failed: %v", err)
	}
	if names, _ := os.ReadDir(dir); len(names) > 0 {
		t.Errorf("the directory has %v", names)
	}
	if _, err := f.WriteAt(make([]byte, 512), 1); err == nil || reported == nil {
		t.Errorf("an unaligned write returned %v and reported %v", err, reported)
	}
}

package durable

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
)

// Both ways to rename move a file to a free name, and leave a name that is taken alone.
func TestRenameNoReplace_NeverReplacesAFile(t *testing.T) {
	for name, rename := range map[string]func(from, to string) error{"flag": RenameNoReplace, "link": renameByLink} {
		dir := t.TempDir()
		first, second, to := filepath.Join(dir, "first"), filepath.Join(dir, "second"), filepath.Join(dir, "to")
		if err := errors.Join(Replace(first, []byte("1")), Replace(second, []byte("2")), rename(first, to)); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if _, err := os.Stat(first); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("%s: the old name is left: %v", name, err)
		}
		if err := rename(second, to); !errors.Is(err, fs.ErrExist) {
			t.Errorf("%s: onto an existing file: %v", name, err)
		}
		for path, want := range map[string]string{to: "1", second: "2"} {
			if got, err := os.ReadFile(path); err != nil || string(got) != want {
				t.Errorf("%s: %s holds %q, %v; want %q", name, path, got, err, want)
			}
		}
	}
}

// The server made the link, and the client's repeated request finds it. That is a success.
func TestRenameByLink_AcceptsItsOwnLink(t *testing.T) {
	from, to := filepath.Join(t.TempDir(), "from"), filepath.Join(t.TempDir(), "to")
	if err := errors.Join(Replace(from, nil), os.Link(from, to), renameByLink(from, to)); err != nil {
		t.Fatal(err)
	}
}

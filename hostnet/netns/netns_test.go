package netns

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/vishvananda/netlink"

	"github.com/kilonova/kilonova/internal/testenv"
)

// A namespace and its links outlive the process that made them. A mount point that a crash left
// without its mount counts as no namespace.
func TestDir_FindsItsNamespacesAfterARestart(t *testing.T) {
	testenv.NeedRoot(t)
	path := t.TempDir()
	if err := os.WriteFile(filepath.Join(path, "kn-a"), nil, 0o444); err != nil {
		t.Fatal(err)
	}
	first, err := OpenDir(path)
	if err != nil {
		t.Fatal(err)
	}
	ns, err := first.Ensure("kn-a")
	if err != nil {
		t.Fatal(err)
	}
	if err := ns.LinkAdd(&netlink.Bridge{LinkAttrs: netlink.LinkAttrs{Name: "only-here"}}); err != nil {
		t.Error(err)
	}
	first.Close()

	second, err := OpenDir(path)
	if err != nil {
		t.Fatal(err)
	}
	defer second.Close()
	if names, _ := second.List("kn-"); !slices.Equal(names, []string{"a"}) {
		t.Errorf("the namespaces are %q, want a", names)
	}
	if ns, err = second.Get("kn-a"); err != nil {
		t.Fatal(err)
	}
	if _, err := ns.LinkByName("only-here"); err != nil {
		t.Errorf("the link is gone: %v", err)
	}
	if _, err := second.Host().LinkByName("only-here"); err == nil {
		t.Error("the link is in the host's namespace")
	}
	if err := second.Remove("kn-a"); err != nil {
		t.Fatal(err)
	}
	if _, err := second.Get("kn-a"); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("after Remove, Get returns %v", err)
	}
}

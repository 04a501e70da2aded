package backupfiles

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

// deadLinkGuestfish has a file system whose only entry, /current, is a link to nothing.
const deadLinkGuestfish = `while read -r command rest; do case $command in
echo) echo "$rest" ;;
-ls0) printf 'current\0' ;;
-lstatnslist) printf '[0] = {\n  st_dev: 1\n  st_mode: 41471\n}\n' ;;
-readlink) echo /releases/7 ;;
-realpath) echo "realpath: /current: No such file or directory" >&2 ;;
esac; done`

func TestList_SaysWhereALinkPoints(t *testing.T) {
	fish, err := startGuestfish(exec.Command("sh", "-c", deadLinkGuestfish))
	if err != nil {
		t.Fatal(err)
	}
	defer fish.closeFiles()
	defer fish.kill()
	root := clusterapi.BackupFile{Name: "sda", Type: clusterapi.FileTypeFolder, FileSystem: &clusterapi.BackupFileSystem{}}
	v := &vm{fish: fish, fileSystems: []fileSystem{{device: "/dev/sda", entry: root}}}
	if _, entries, err := v.List("/sda"); err != nil || len(entries) != 1 || entries[0].Target != "/releases/7" {
		t.Errorf("the folder has %+v: %v", entries, err)
	}
	if _, _, err := v.List("/sda/current"); !strings.Contains(fmt.Sprint(err), "/sda/current is a link to /releases/7") {
		t.Errorf("following the link gives %v", err)
	}
}

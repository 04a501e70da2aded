package cli

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/internal/testenv"
	virtimage "github.com/kilonova/kilonova/virt/image"
)

// Images are created from files as distributions and vendors publish them. A bad file is refused by
// its name, and leaves neither an image nor a temporary file.
func TestCLI_ImagesFromArchivesAndURLs(t *testing.T) {
	testenv.Slow(t)
	testenv.NeedPrograms(t, "qemu-img", "xz", "gzip", "bzip2", "zstd", "tar")
	c, dir, temp := startNode(t), t.TempDir(), t.TempDir()
	script := exec.CommandContext(t.Context(), "sh", "-ec", `
		cp "$0" d.raw; qemu-img convert -f raw -O qcow2 d.raw d.qcow2; qemu-img convert -f raw -O vmdk d.raw d.vmdk
		xz -1k d.qcow2; gzip -k d.raw; bzip2 -k d.raw; zstd -q d.vmdk; gzip -k d.qcow2.xz; head -c 100 d.raw.gz >cut.raw.gz
		echo '<Envelope><VirtualSystem><Machine><Hardware><Firmware type="EFI"/></Hardware></Machine></VirtualSystem></Envelope>' >d.ovf
		tar cf d.ova d.ovf d.vmdk; echo '<html>Not Found</html>' >page.raw; echo 070701 | gzip >initrd`, disk(t))
	script.Dir = dir
	if out, err := script.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	files := http.NewServeMux()
	files.Handle("/", http.FileServer(http.Dir(dir)))
	files.HandleFunc("/broken.raw", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Length", "100")
		w.Write([]byte("half"))
	})
	web := httptest.NewServer(files)
	defer web.Close()
	t.Setenv("TMPDIR", temp)
	t.Chdir(dir)

	for _, x := range []struct{ args, format, same string }{
		{"--url " + web.URL + "/d.qcow2.xz?token=x", "qcow2", "d.qcow2"},
		{"--file d.raw.gz --disk-format raw", "raw", "d.raw"},
		{"--file d.raw.bz2", "raw", "d.raw"},
		{"--file d.vmdk.zst", "vmdk", "d.vmdk"},
		{"--file d.ova", "vmdk", "d.vmdk"},
		{"--file d.ova --container-format ova", "vmdk", "d.ova"},
		{"--file d.qcow2.xz --container-format compressed", "qcow2", "d.qcow2.xz"},
		{"--file initrd --disk-format ari", "ari", "initrd"},
	} {
		image := c.one("image create x %s", x.args)
		c.must("image save x --file saved")
		saved, _ := os.ReadFile("saved")
		if want, _ := os.ReadFile(x.same); image["format"] != x.format || len(want) == 0 || string(saved) != string(want) {
			t.Errorf("%s: %d bytes were stored as %v", x.args, len(saved), image)
		}
		if uefi := image["properties"].(map[string]any)["hw_firmware_type"] == "uefi"; uefi != strings.Contains(x.args, "d.ova") {
			t.Errorf("%s: the properties are %v", x.args, image["properties"])
		}
		c.must("image delete x")
	}

	c.fails("claims to be raw and is an HTML page", "image create x --url %s/page.raw", web.URL)
	c.fails("/none.raw: the server returned 404 Not Found", "image create x --url %s/none.raw?secret", web.URL)
	c.fails("the download is truncated", "image create x --url %s/broken.raw", web.URL)
	c.fails("a gzip archive that is truncated", "image create x --file cut.raw.gz")
	c.fails("nested archives", "image create x --file d.qcow2.xz.gz --disk-format qcow2")
	c.fails("claims to be raw and is qcow2", "image create x --file d.qcow2.xz --disk-format raw")
	c.fails("is not an OVA", "image create x --file d.vmdk --disk-format ova")
	c.fails("either --file or --url", "image create x --file d.raw --url %s", web.URL)
	if left, _ := os.ReadDir(temp); len(left) > 0 || c.names("image list") != "" {
		t.Errorf("the files %v and the images %q are left", left, c.names("image list"))
	}

	_, notes, err := c.run("image", "create", "x", "--url", web.URL+"/d.raw.gz")
	for _, step := range []string{"download: ", "unpack: ", "image x: 1.0 MiB of 1.0 MiB"} {
		if err != nil || !strings.Contains(notes, step) {
			t.Errorf("the progress %q lacks %q: %v", notes, step, err)
		}
	}
}

// An OVA asks for Secure Boot. What the user chooses comes first, and BIOS has no Secure Boot.
func TestWithFirmware_UserComesFirst(t *testing.T) {
	for want, chosen := range map[string]map[string]string{
		"map[hw_firmware_type:uefi os_secure_boot:required]": nil,
		"map[hw_firmware_type:uefi os_secure_boot:disabled]": {secureBootProperty: "disabled"},
		"map[hw_firmware_type:bios]":                         {firmwareProperty: "bios"},
	} {
		if got := fmt.Sprint(withFirmware(chosen, &virtimage.Disk{UEFI: true, SecureBoot: true})); got != want {
			t.Errorf("with %v the properties are %s", chosen, got)
		}
	}
}

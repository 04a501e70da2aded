package cli

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/client/importer"
	"github.com/kilonova/kilonova/internal/testenv"
	"github.com/kilonova/kilonova/virt/vmimport/v2v/v2vtest"
)

// changesBothDisks overwrites the start of the first disk's text, and zeroes that of the second.
const changesBothDisks = `qemu-io -c 'write -P 88 39M 4' disk0.qcow2; qemu-io -c 'write -z 39M 64k' disk1.qcow2`

func startConversions(t *testing.T) (string, *cli) {
	testenv.Slow(t)
	testenv.NeedRoot(t)
	ova, c := newOVA(t), startNode(t)
	c.furnish()
	return ova, c
}

// interrupter cancels an import at a request, once its conversion has begun.
type interrupter struct {
	http.RoundTripper
	at     func(*http.Request) bool
	cancel func()
	armed  bool
}

func (i *interrupter) Write(note []byte) (int, error) {
	if strings.Contains(string(note), "Keeping the names") {
		i.armed = true
	}
	return len(note), nil
}

func (i *interrupter) RoundTrip(r *http.Request) (*http.Response, error) {
	if i.armed && i.at(r) {
		i.cancel()
	}
	return i.RoundTripper.RoundTrip(r)
}

// convertUntil interrupts a conversion at its nth request whose path has a suffix.
func (c *cli) convertUntil(ova, suffix string, n int) {
	c.t.Helper()
	b := c.planImport(ova, importer.Options{Convert: true})
	ctx, cancel := context.WithCancel(c.t.Context())
	defer cancel()
	i := &interrupter{RoundTripper: b.Provider.HTTPClient.Transport, cancel: cancel, at: func(r *http.Request) bool {
		if strings.HasSuffix(r.URL.Path, suffix) {
			n--
		}
		return n == 0
	}}
	defer func() { b.Provider.HTTPClient.Transport = i.RoundTripper }()
	b.Notes, b.Provider.HTTPClient.Transport = i, i
	if _, err := b.Run(ctx); !errors.Is(err, context.Canceled) {
		c.t.Fatalf("the import ends with %v", err)
	}
}

// One run is interrupted between the changes of two disks, and the next one's virt-v2v fails. The
// same volumes are then plain copies, and get a server with the source's devices.
func TestCLI_ConvertsNothingAfterAFailure(t *testing.T) {
	ova, c := startConversions(t)
	v2vtest.Install(t, changesBothDisks+v2vtest.Enables("virtio-blk", "virtio-net"))
	c.convertUntil(ova, "/import", 2)
	c.holds("shop-disk1", "XXXX-disk1")
	c.has(c.one("volume show shop-disk1"), "status", "downloading")
	id := c.one("volume show shop-disk1")["id"].(string)

	v2vtest.Install(t, changesBothDisks+v2vtest.Fails)
	c.fails("no bootloader detected", "import run %s --convert", ova)
	c.has(c.one("volume show shop-disk1"), "status", "available")
	c.must("import run %s", ova)
	c.has(c.one("volume show shop-disk1"), "id", id)
	c.holds("shop-disk1", "shop-disk1")
	c.holds("shop-disk2", "shop data")
	c.has(c.one("server devices shop"), "scsi_model", "vmpvscsi", "nic_model", "vmxnet3")
}

// A conversion with one complete volume is made again. One with all of them is used as it is, with the
// devices that it has enabled instead of the planned ones.
func TestCLI_ConvertsAllDisksOrNone(t *testing.T) {
	ova, c := startConversions(t)
	v2vtest.Install(t, `qemu-io -c 'write -P 89 39M 9' disk0.qcow2`+v2vtest.Enables("virtio-blk", "virtio-net"))
	c.contains(c.must("import plan %s --convert", ova), "on virtio", "as virtio")
	c.convertUntil(ova, "/metadata", 2)
	v2vtest.Install(t, changesBothDisks+v2vtest.Enables("ide", "e1000"))
	c.convertUntil(ova, "/servers", 1)
	v2vtest.Install(t, v2vtest.Fails)
	c.must("import run %s --convert", ova)
	c.holds("shop-disk1", "XXXX-disk1")
	c.holds("shop-disk2", "")
	c.has(c.one("server devices shop"), "disk_bus", "ide", "nic_model", "e1000")

	t.Setenv("PATH", t.TempDir())
	out, _, _ := c.run("import", "plan", ova, "--convert", "--name", "twin")
	c.contains(out, "Refused: A conversion needs these packages", "virt-v2v")
}

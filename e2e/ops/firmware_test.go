package ops

import (
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coder/websocket"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/guest"
	"github.com/kilonova/kilonova/e2e/internal/harness"
)

// A guest with an unsigned UEFI loader counts in a UEFI variable and in its TPM. Each count must follow
// from the one before, wherever the server has been meanwhile.
func TestFirmware_FollowsTheServer(t *testing.T) {
	t.Parallel()
	s := newUEFICluster(t, 3)
	s.SetReplicaLease()
	g := bootUEFI(s, harness.Object{"imageRef": uefiImage(s, harness.Object{"hw_tpm_version": "2.0", "os_type": "Windows"})})
	g.step("it is stopped and started", func() {
		g.do("os-stop", nil, "SHUTOFF")
		g.do("os-start", nil, "ACTIVE")
		g.counts()
	})
	g.step("it is migrated live", func() {
		from := g.Host
		g.do("os-migrateLive", harness.Object{"host": nil, "block_migration": "auto"}, "ACTIVE")
		g.left(from)
		g.pressKey()
	})
	g.step("it is migrated cold, right after a change", func() {
		from := g.Host
		g.do("migrate", harness.Object{"host": nil}, "VERIFY_RESIZE")
		g.counts()
		g.do("confirmResize", nil, "ACTIVE")
		g.left(from)
	})
	g.step("it is shelved and unshelved", g.shelveAndUnshelve)
	g.step("it fails over to its replica", func() {
		g.protect(harness.Object{"kilonova:ha": "True", "kilonova:replicas": "2"})
		g.failOver()
	})
	g.step("it is rolled back, and is protected again", func() {
		g.rollBack()
		g.AwaitReplica("")
	})
	g.step("it is deleted", func() {
		g.Release()
		for _, n := range g.Nodes {
			g.awaitNoTPM(n.Name())
		}
	})
}

// The state goes back with the disk when a resize is reverted, and a rebuild resets the variables. A
// server from a snapshot has nothing of it. With Secure Boot, the same loader does not run.
func TestFirmware_BelongsToTheServerAndItsDisk(t *testing.T) {
	t.Parallel()
	s := newUEFICluster(t, 1)
	image := uefiImage(s, harness.Object{"hw_tpm_version": "2.0", "hw_tpm_model": "tpm-crb"})
	g := bootUEFI(s, harness.Object{"imageRef": image})
	g.step("it is resized, and the resize is reverted", func() {
		variable, tpm := g.variable, g.tpm
		g.do("resize", harness.Object{"flavorRef": g.Flavor(harness.LargeFlavor)}, "VERIFY_RESIZE")
		g.counts()
		g.pressKey()
		time.Sleep(commitTime)
		g.do("revertResize", nil, "ACTIVE")
		g.variable, g.tpm = variable, tpm
		g.counts()
	})
	g.step("it is rescued", func() {
		g.do("rescue", harness.Object{}, "RESCUE")
		g.counts()
		g.do("unrescue", nil, "ACTIVE")
		g.counts()
	})
	g.step("its snapshot boots with new variables and a new TPM", func() {
		snapshot := g.ImageOf(g.Action("createImage", harness.Object{"name": "snapshot"}))
		g.AwaitImage(snapshot, "active")
		g.AwaitStatus("ACTIVE")
		bootUEFI(g.Cluster, harness.Object{"imageRef": snapshot}).Release()
	})
	g.step("it is rebuilt", func() {
		g.do("rebuild", harness.Object{"imageRef": image}, "ACTIVE")
		g.variable = 0
		g.counts()
	})
	g.step("it is rebuilt with Secure Boot", func() {
		g.do("rebuild", harness.Object{"imageRef": uefiImage(g.Cluster, harness.Object{"os_secure_boot": "required"})}, "ACTIVE")
		if text := g.WaitConsole(g.Via, g.ID, "Access Denied", uefiBootLimit); strings.Contains(text, "KILONOVA-UEFI") {
			g.T.Errorf("the unsigned loader ran:\n%s", text)
		}
	})
}

// A server on a shared volume has no disk that could carry the state, and no image when it is shelved.
func TestFirmware_FollowsAServerOnASharedVolume(t *testing.T) {
	t.Parallel()
	s := newUEFICluster(t, 3, "--shared-dir", t.TempDir())
	s.SetReplicaLease()
	root := s.MakeVolume("root", harness.Object{"volume_type": "shared", "imageRef": uefiImage(s, harness.Object{"hw_tpm_version": "2.0"})})
	g := bootUEFI(s, harness.Object{"imageRef": "", "block_device_mapping_v2": []harness.Disk{harness.Root("volume", root, true)}})
	g.step("it is shelved and unshelved", g.shelveAndUnshelve)
	g.step("it is rolled back", g.rollBack)
	g.step("it fails over", func() {
		g.protect(harness.Object{"kilonova:ha": "true"})
		g.failOver()
	})
}

const (
	uefiBootLimit = 4 * time.Minute

	// commitTime is ample for a node to commit a change of a running guest, which takes about a second.
	commitTime = 5 * time.Second
)

func newUEFICluster(t *testing.T, nodes int, flags ...string) *harness.Cluster {
	small := harness.BuildSmall(t)
	s := harness.NewCluster(t, cloud.Options{Nodes: nodes, Flags: flags})
	s.CreateGuestResources(small)
	return s
}

// uefiImage uploads the counting loader with these properties and returns its ID.
func uefiImage(s *harness.Cluster, properties harness.Object) string {
	s.T.Helper()
	disk, err := guest.BuildUEFI(s.Ctx, s.T.TempDir())
	s.Must(err)
	content, err := os.ReadFile(disk)
	s.Must(err)
	properties["name"], properties["disk_format"], properties["container_format"] = "uefi", "raw", "bare"
	properties["hw_firmware_type"], properties["os_shutdown_timeout"] = "uefi", "0"
	var image struct{ ID string }
	s.Must(s.Do(s.Ctx, s.Nodes[0], cloud.Request{Method: http.MethodPost, Path: "/image/v2/images", Body: properties}, &image, http.StatusCreated))
	s.Must(s.Upload(s.Nodes[0], image.ID, content))
	return image.ID
}

// uefiGuest is a server that runs the counting loader, with the counts that it printed last.
type uefiGuest struct {
	*harness.Guest
	variable, tpm int
}

func bootUEFI(s *harness.Cluster, more harness.Object) *uefiGuest {
	s.T.Helper()
	request := s.PlainServer("uefi")
	request["networks"] = "none"
	for key, value := range more {
		request[key] = value
	}
	via := s.Nodes[0]
	g := &uefiGuest{Guest: &harness.Guest{Cluster: s, Via: via, Server: s.WaitStatus(via, s.CreateServer(via, request), "ACTIVE", harness.BootLimit)}}
	g.counts()
	return g
}

// step runs a subtest.
func (g *uefiGuest) step(name string, do func()) {
	outer := g.Cluster
	outer.Run(name, func(s *harness.Cluster) {
		g.Cluster = s
		defer func() { g.Cluster = outer }()
		do()
	})
}

func (g *uefiGuest) do(action string, body any, status string) {
	g.T.Helper()
	g.Action(action, body)
	g.AwaitStatus(status)
}

var uefiCounts = regexp.MustCompile(`KILONOVA-UEFI variable=\d{3} tpm=\d{3}`)

// counts waits until the last line of the console has the next counts.
func (g *uefiGuest) counts() {
	g.T.Helper()
	g.variable++
	g.tpm++
	want := guest.UEFICounts(g.variable, g.tpm)
	g.Eventually("the guest prints "+want, uefiBootLimit, func() error {
		text, err := g.Console(g.Via, g.ID)
		if lines := uefiCounts.FindAllString(text, -1); err == nil && !slices.Equal(lines[max(0, len(lines)-1):], []string{want}) {
			return fmt.Errorf("it printed %q, and its console ends with %q", lines, text[max(0, len(text)-400):])
		}
		return err
	})
}

// pressKey has the running guest count.
func (g *uefiGuest) pressKey() {
	g.T.Helper()
	console, err := g.DialConsole(g.Ctx, g.SerialConsole(g.Via, g.ID))
	g.Must(err)
	defer console.CloseNow()
	g.Must(console.Write(g.Ctx, websocket.MessageBinary, []byte("x")))
	g.counts()
}

// left checks that the server is on another host, and that this one keeps nothing of its TPM.
func (g *uefiGuest) left(host string) {
	g.T.Helper()
	if g.Host == host {
		g.T.Fatalf("it is still on %s: %s", host, g.LastMessage())
	}
	g.awaitNoTPM(host)
}

func (g *uefiGuest) awaitNoTPM(host string) {
	g.T.Helper()
	dir, err := g.Node(host).Host.Path("/var/lib/libvirt/swtpm/" + g.ID)
	g.Must(err)
	g.Eventually(host+" has no TPM state", harness.ActLimit, func() error {
		if _, err := os.Stat(dir); !errors.Is(err, fs.ErrNotExist) {
			return errors.Join(err, errors.New(dir+" exists"))
		}
		return nil
	})
}

func (g *uefiGuest) shelveAndUnshelve() {
	host := g.Host
	g.pressKey()
	g.do("shelve", nil, "SHELVED_OFFLOADED")
	g.awaitNoTPM(host)
	g.do("unshelve", nil, "ACTIVE")
	g.counts()
}

// rollBack takes a snapshot, has the guest count, and returns to the counts of the snapshot.
func (g *uefiGuest) rollBack() {
	variable, tpm := g.variable, g.tpm
	g.Kilonova(g.Via, "snapshot", "create", g.ID, "before")
	g.pressKey()
	g.pressKey()
	g.Kilonova(g.Via, "snapshot", "rollback", g.ID, "before")
	g.AwaitStatus("ACTIVE")
	g.variable, g.tpm = variable, tpm
	g.counts()
}

func (g *uefiGuest) protect(metadata harness.Object) {
	g.T.Helper()
	g.Must(g.Do(g.Ctx, g.Via, cloud.Request{Method: http.MethodPost, Path: "/compute/v2.1/servers/" + g.ID + "/metadata",
		Body: harness.Object{"metadata": metadata}}, nil, http.StatusOK))
	if metadata["kilonova:replicas"] != nil {
		g.AwaitReplica("")
	}
	g.AwaitProtected()
}

// failOver cuts the power of the guest's host some seconds after the guest has counted, and restores it
// when the guest has counted elsewhere.
func (g *uefiGuest) failOver() {
	g.pressKey()
	time.Sleep(commitTime)
	dead := g.Node(g.Refresh().Host)
	g.Via = g.Other(dead.Name())
	g.Must(dead.Host.PowerCut())
	g.Eventually("the guest is elsewhere", harness.ActLimit, func() error {
		if v := g.Refresh(); v.Host == dead.Name() || v.Status != "ACTIVE" || v.TaskState != "" {
			return fmt.Errorf("it is %s (%s) on %s: %s", v.Status, v.TaskState, v.Host, v.Fault.Message)
		}
		return nil
	})
	g.counts()
	g.Must(dead.PowerOn(g.Ctx))
	g.Must(dead.WaitReady(g.Ctx))
}

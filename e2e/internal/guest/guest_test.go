package guest

import (
	"bytes"
	"context"
	"encoding/hex"
	"errors"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kilonova/kilonova/internal/testenv"
)

// cacheDir is shared with the end-to-end tests when root runs this, so that nothing is built twice.
func cacheDir(t *testing.T) string {
	if os.Geteuid() == 0 {
		return "/var/cache/kilonova-lab"
	}
	return t.TempDir()
}

func buildSmallForTest(t *testing.T) (Small, context.Context) {
	t.Helper()
	testenv.Slow(t)
	ctx, cancel := context.WithTimeout(context.Background(), 15*time.Minute)
	t.Cleanup(cancel)
	s, err := BuildSmall(ctx, cacheDir(t), func(step string) { t.Log(step) })
	if err != nil {
		t.Fatal(err)
	}
	return s, ctx
}

// The kernel, the ramdisk and the root disk boot together. The guest finds itself in its config drive, gives its
// NIC the address written there, runs its user data and counts; a press of the power button ends it. Started
// again, it goes on counting where it was.
func TestSmall_KernelAndRamdiskBootAndKeepTheirDisk(t *testing.T) {
	s, ctx := buildSmallForTest(t)
	disk := filepath.Join(t.TempDir(), "root.img")
	if err := copyFile(s.RootDisk, disk); err != nil {
		t.Fatal(err)
	}
	drive := configDrive(t)
	args := []string{
		"-kernel", s.Kernel, "-initrd", s.Ramdisk, "-append", CommandLine,
		"-drive", "file=" + disk + ",format=raw,if=virtio",
		"-drive", "file=" + drive + ",format=raw,media=cdrom,if=ide",
		"-netdev", "hubport,id=n0,hubid=0", "-device", "virtio-net-pci,netdev=n0,mac=fa:16:3e:00:00:05",
	}
	first := boot(ctx, t, args, "count 2")
	for _, want := range []string{
		"KILONOVA-GUEST BOOT boot=1 count=0",
		"KILONOVA-GUEST META uuid=0f8b0a2b-4ad6-4a1e-8b39-8c1a2f5f4c11 name=web 1 hostname=web-1.novalocal",
		"KILONOVA-GUEST DISK vda bytes=16777216",
		"hello from user data",
		"KILONOVA-GUEST USERDATA end status=3",
		"KILONOVA-GUEST READY uuid=0f8b0a2b-4ad6-4a1e-8b39-8c1a2f5f4c11 ip=10.78.0.15",
		"KILONOVA-GUEST POWEROFF count=",
	} {
		if !strings.Contains(first, want) {
			t.Errorf("the console lacks %q", want)
		}
	}
	if strings.Contains(first, "FOREIGN") {
		t.Error("a lone guest saw another writer")
	}
	if t.Failed() {
		t.Log(first)
	}
	if second := boot(ctx, t, args, "count 4"); !strings.Contains(second, "KILONOVA-GUEST BOOT boot=2 count=") ||
		strings.Contains(second, "count=0") {
		t.Errorf("the second boot does not go on with the counter:\n%s", second)
	}
}

// The disk with its own boot loader boots as qcow2, without config drive or NIC.
func TestSmall_DiskBootsByItself(t *testing.T) {
	s, ctx := buildSmallForTest(t)
	disk := filepath.Join(t.TempDir(), "disk.qcow2")
	if err := copyFile(s.DiskQcow2, disk); err != nil {
		t.Fatal(err)
	}
	console := boot(ctx, t, []string{"-drive", "file=" + disk + ",format=qcow2,if=virtio", "-nic", "none"}, "count 1")
	for _, want := range []string{"BOOT boot=1 count=0", "NOCONFIG", "READY uuid= ip="} {
		if !strings.Contains(console, "KILONOVA-GUEST "+want) {
			t.Errorf("the console lacks %q:\n%s", want, console)
		}
	}
}

// boot runs a guest until it prints until, presses its power button, and returns its console once it is off.
func boot(ctx context.Context, t *testing.T, args []string, until string) string {
	t.Helper()
	began := time.Now()
	cmd := exec.CommandContext(ctx, "qemu-system-x86_64", append([]string{
		"-machine", "pc,accel=tcg", "-m", "128", "-display", "none", "-no-reboot", "-serial", "stdio",
		"-monitor", "unix:" + filepath.Join(t.TempDir(), "monitor") + ",server=on,wait=off",
	}, args...)...)
	monitor := strings.TrimSuffix(strings.TrimPrefix(cmd.Args[slices.Index(cmd.Args, "-monitor")+1], "unix:"), ",server=on,wait=off")
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	var console bytes.Buffer
	pressed := false
	var pressing sync.WaitGroup
	chunk := make([]byte, 4096)
	for {
		n, err := out.Read(chunk)
		console.Write(chunk[:n])
		if !pressed && bytes.Contains(console.Bytes(), []byte(until)) {
			t.Logf("%q after %s", until, time.Since(began).Round(10*time.Millisecond))
			pressed = true
			pressing.Go(func() { powerButton(t, monitor) })
		}
		if err != nil {
			break
		}
	}
	err = cmd.Wait()
	pressing.Wait()
	if err != nil {
		t.Errorf("QEMU: %v", err)
	}
	if !pressed {
		t.Errorf("the guest never printed %q:\n%s", until, console.String())
	}
	return console.String()
}

func powerButton(t *testing.T, monitor string) {
	t.Helper()
	conn, err := net.Dial("unix", monitor)
	if err != nil {
		t.Errorf("press the power button: %v", err)
		return
	}
	defer conn.Close()
	if _, err := conn.Write([]byte("system_powerdown\n")); err != nil {
		t.Errorf("press the power button: %v", err)
	}
	_, _ = io.Copy(io.Discard, conn) // QEMU forgets a command whose sender hangs up.
}

// configDrive makes an ISO image as OpenStack lays it out.
func configDrive(t *testing.T) string {
	return configDriveWith(t, "#!/bin/sh\necho hello from user data\nexit 3\n")
}

func configDriveWith(t *testing.T, userData string) string {
	t.Helper()
	dir := t.TempDir()
	latest := filepath.Join(dir, "content", "openstack", "latest")
	if err := os.MkdirAll(latest, 0o755); err != nil {
		t.Fatal(err)
	}
	for name, text := range map[string]string{
		"meta_data.json": `{"uuid": "0f8b0a2b-4ad6-4a1e-8b39-8c1a2f5f4c11", "hostname": "web-1.novalocal", "name": "web 1",
			"launch_index": 0, "devices": [], "meta": {"uuid": "a trap"}}`,
		"network_data.json": `{"links": [{"id": "tap0", "type": "bridge", "vif_id": "p0", "mtu": 1400, "ethernet_mac_address": "fa:16:3e:00:00:05"}],
			"networks": [{"id": "network0", "type": "ipv4", "link": "tap0", "ip_address": "10.78.0.15",
			"netmask": "255.255.255.0", "routes": [{"network": "0.0.0.0", "netmask": "0.0.0.0", "gateway": "10.78.0.1"}]}]}`,
		"user_data": userData,
	} {
		if err := os.WriteFile(filepath.Join(latest, name), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	drive := filepath.Join(dir, "config.iso")
	err := run(context.Background(), "", "genisoimage", "-quiet", "-R", "-J", "-V", "config-2", "-o", drive, filepath.Join(dir, "content"))
	if err != nil {
		t.Fatal(err)
	}
	return drive
}

// A build that fails leaves nothing that a later one could take for whole; one that succeeds is done once, and stays until it was not asked for in a day.
func TestCached_BuildsOnceAndNeverHalf(t *testing.T) {
	dir, ctx, builds := t.TempDir(), context.Background(), 0
	build := func(fail error) func(context.Context, string) error {
		return func(_ context.Context, part string) error {
			builds++
			return errors.Join(os.WriteFile(filepath.Join(part, "out"), []byte("x"), 0o644), fail)
		}
	}
	broken := errors.New("no space")
	if _, err := cached(ctx, dir, "k", [][]byte{{1}}, build(broken)); !errors.Is(err, broken) {
		t.Fatalf("cached = %v, want %v", err, broken)
	}
	first, err := cached(ctx, dir, "k", [][]byte{{1}}, build(nil))
	if err != nil {
		t.Fatal(err)
	}
	if again, err := cached(ctx, dir, "k", [][]byte{{1}}, build(nil)); err != nil || again != first || builds != 2 {
		t.Errorf("cached = %q, %v after %d builds; want %q after 2", again, err, builds, first)
	}
	second, err := cached(ctx, dir, "k", [][]byte{{2}}, build(nil))
	if err != nil || second == first {
		t.Fatalf("cached = %q, %v", second, err)
	}
	if _, err := os.Stat(first); err != nil {
		t.Errorf("a build that others may be using is gone: %v", err)
	}
	long := time.Now().Add(-idleTime - time.Minute)
	if err := errors.Join(os.Chtimes(first, long, long), os.Chtimes(second, long, long)); err != nil {
		t.Fatal(err)
	}
	for _, input := range []byte{2, 3} {
		if _, err := cached(ctx, dir, "k", [][]byte{{input}}, build(nil)); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := os.Stat(first); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("a build that nobody asked for is still there: %v", err)
	}
	if _, err := os.Stat(second); err != nil {
		t.Errorf("a build that was asked for again is gone: %v", err)
	}
}

func TestLoadOrder_PutsDependenciesFirst(t *testing.T) {
	dep := "kernel/virtio_blk.ko: kernel/virtio.ko kernel/virtio_ring.ko\nkernel/virtio.ko: kernel/virtio_ring.ko\n" +
		"kernel/virtio_ring.ko:\nkernel/nls_iso8859-1.ko:\nnonsense\n"
	got := loadOrder([]byte(dep), []string{"virtio_blk", "nls-iso8859-1", "virtio", "absent"})
	want := []string{"kernel/virtio_ring.ko", "kernel/virtio.ko", "kernel/virtio_blk.ko", "kernel/nls_iso8859-1.ko"}
	if !slices.Equal(got, want) {
		t.Errorf("loadOrder = %v, want %v", got, want)
	}
}

func FuzzLoadOrder(f *testing.F) {
	f.Add([]byte("a.ko: b.ko\nb.ko: a.ko\n"))
	f.Add([]byte("a.ko"))
	f.Fuzz(func(t *testing.T, dep []byte) {
		order := loadOrder(dep, []string{"a", "b"})
		slices.Sort(order)
		if len(slices.Compact(slices.Clone(order))) != len(order) {
			t.Errorf("a module is loaded twice: %q", order)
		}
	})
}

func TestFindKernel_TakesTheNewestWithModules(t *testing.T) {
	installed, unpacked := t.TempDir(), t.TempDir()
	add := func(root, release string, modules bool) {
		dir := filepath.Join(root, "lib/modules", release)
		err := errors.Join(os.MkdirAll(filepath.Join(root, "boot"), 0o755), os.WriteFile(filepath.Join(root, "boot/vmlinuz-"+release), nil, 0o644))
		if modules {
			err = errors.Join(err, os.MkdirAll(dir, 0o755), os.WriteFile(filepath.Join(dir, "modules.dep"), nil, 0o644),
				os.WriteFile(filepath.Join(dir, "modules.alias"), nil, 0o644))
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	add(installed, "6.2.0-1-cloud-amd64", false)
	if _, err := findKernel(installed, unpacked); !errors.Is(err, ErrNoKernel) {
		t.Errorf("findKernel without modules = %v, want ErrNoKernel", err)
	}
	add(installed, "6.1.0-9-cloud-amd64", true)
	add(unpacked, "6.1.0-56-cloud-amd64", true)
	if k, err := findKernel(installed, unpacked); err != nil || k.release != "6.1.0-56-cloud-amd64" || k.modules != filepath.Join(unpacked, "lib/modules", k.release) {
		t.Errorf("findKernel = %q, %q, %v", k.release, k.modules, err)
	}
}

// Of what depmod says, the guest gets what is about its modules, with the names that the files have there.
func TestIndexOf_KeepsWhatIsSaidOfTheModules(t *testing.T) {
	dep := "kernel/a/virtio_blk.ko: kernel/b/virtio.ko kernel/b/virtio-ring.ko\nkernel/b/virtio-ring.ko:\nkernel/b/virtio.ko: kernel/b/virtio-ring.ko\nkernel/c/other.ko:\n"
	alias := "# Aliases\nalias virtio:d00000002v* virtio_blk\nalias virtio:d00000009v* other\nalias ring virtio_ring\n"
	deps, aliases := indexOf([]string{"kernel/b/virtio-ring.ko", "kernel/b/virtio.ko", "kernel/a/virtio_blk.ko"}, []byte(dep), []byte(alias))
	if want := "virtio_blk.ko: virtio.ko virtio-ring.ko\nvirtio-ring.ko:\nvirtio.ko: virtio-ring.ko\n"; string(deps) != want {
		t.Errorf("dependencies are %q, want %q", deps, want)
	}
	if want := "alias virtio:d00000002v* virtio_blk.ko\nalias ring virtio-ring.ko\n"; string(aliases) != want {
		t.Errorf("aliases are %q, want %q", aliases, want)
	}
}

// Debian 13 has its modules compressed. The guest gets them as its kernel takes them, under the names by which it looks for them.
func TestFillRamdisk_UnpacksModules(t *testing.T) {
	if _, err := os.Stat(busyboxPath); err != nil {
		testenv.Missing(t, "busybox-static is not installed")
	}
	const text = "a module\n"
	packed, err := hex.DecodeString("fd377a585a0000016922de36020021011c00000010cf58cc01000861206d6f64756c650a000000002eb665ce00011d09936136a69042990d010000000001595a")
	modules, root := t.TempDir(), t.TempDir()
	if err := errors.Join(err, os.WriteFile(filepath.Join(modules, "virtio-blk.ko.xz"), packed, 0o644),
		os.WriteFile(filepath.Join(modules, "virtio.ko"), []byte(text), 0o644)); err != nil {
		t.Fatal(err)
	}
	k := kernel{modules: modules, load: []string{"virtio.ko", "virtio-blk.ko.xz"}}
	k.dep, k.alias = indexOf(k.load, []byte("virtio-blk.ko.xz: virtio.ko\n"), []byte("alias virtio:d00000002v* virtio_blk\n"))
	if err := fillRamdisk(t.Context(), k, root); err != nil {
		t.Fatal(err)
	}
	for file, want := range map[string]string{
		"virtio.ko": text, "virtio-blk.ko": text, "modules.dep": "virtio-blk.ko: virtio.ko\n", "modules.alias": "alias virtio:d00000002v* virtio-blk.ko\n",
	} {
		if got, err := os.ReadFile(filepath.Join(root, "lib/modules", file)); err != nil || string(got) != want {
			t.Errorf("%s is %q (%v), want %q", file, got, err, want)
		}
	}
}

package cli

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/kilonova/kilonova/client"
	old "github.com/kilonova/kilonova/client/importer/openstacktest"
	"github.com/kilonova/kilonova/internal/testenv"
	"github.com/kilonova/kilonova/node"
)

// These tests move projects out of the stand-in for OpenStack. Each has one node, and each of its
// subtests has a source cloud and a project of its own.

var cinder, octavia = (*client.Cloud).Volume, (*client.Cloud).LoadBalancing

// destination is a cluster into which projects move.
type destination struct {
	*cli
	entries string // in clouds.yaml
}

func startDestination(t *testing.T) destination {
	testenv.Slow(t)
	testenv.NeedPrograms(t, "qemu-img", "qemu-nbd")
	c := startNode(t)
	return destination{c, "kilonova: " + c.cloudEntry()}
}

func (c *cli) cloudEntry() string {
	return fmt.Sprintf("{auth_type: token, auth: {auth_url: %q, token: %q}, cacert: %q}",
		c.url, c.tokenOf("admin", adminPassword(c.t, node.CloudsFile(c.dir)), "admin"), filepath.Join(c.dir, "ca.pem"))
}

// projectMove is a project of the cloud "old", with the commands of its destination.
type projectMove struct {
	*cli
	*old.Project
	name, tempDir string
}

// withProject runs a subtest with a new source cloud. Its project has the subtest's name.
func (d destination) withProject(name string, config old.Config, test func(*testing.T, *projectMove)) {
	d.t.Run(name, func(t *testing.T) {
		cloud := old.New(t, config)
		t.Setenv("OS_CLIENT_CONFIG_FILE", writeTemp(t, "clouds.yaml", fmt.Sprintf("clouds: {%s, old: %s}", d.entries, cloud.Entry())))
		t.Setenv("OS_CLOUD", "kilonova")
		test(t, &projectMove{&cli{t: t, dir: d.dir, url: d.url}, cloud.AddProject(name), name, t.TempDir()})
	})
}

func (m *projectMove) arguments(flags string) []string {
	return strings.Fields(fmt.Sprintf("import project openstack://old %s --temp-dir %s %s", m.name, m.tempDir, flags))
}

// try runs the move, and returns all that it prints, with its error.
func (m *projectMove) try(flags string) (string, error) {
	out, notes, err := m.run(m.arguments(flags)...)
	if err != nil {
		notes += err.Error()
	}
	m.t.Logf("import project %s\n%s%s", flags, out, notes)
	return out + notes, err
}

// move runs a move that must succeed, and that must leave nothing behind.
func (m *projectMove) move(flags string) string {
	m.t.Helper()
	printed, err := m.try("--shutdown --yes " + flags)
	if err != nil {
		m.t.Fatalf("the move fails: %v", err)
	}
	m.checkNothingLeft()
	return printed
}

// refuses runs a move that must fail with some texts before it has touched anything of the project.
func (m *projectMove) refuses(flags string, texts ...string) string {
	m.t.Helper()
	m.TakeChanges()
	printed, err := m.try(flags)
	if err == nil {
		m.t.Fatal("the move is not refused")
	}
	m.contains(printed, texts...)
	for _, change := range m.checkNothingLeft() {
		if change.Action != "create" && !isTemporary(change) {
			m.t.Errorf("before its refusal, the move has sent %+v", change)
		}
	}
	return printed
}

// isTemporary reports whether a change is to an object of the move itself, or to one that was gone.
func isTemporary(change old.Change) bool {
	return strings.HasPrefix(change.Name, "kilonova-import-") || change.Status == http.StatusNotFound
}

// checkNothingLeft fails if a temporary file, image or volume remains, or if anything else was
// deleted at the source. It returns the changes that it has checked.
func (m *projectMove) checkNothingLeft() []old.Change {
	m.t.Helper()
	if files, _ := os.ReadDir(m.tempDir); len(files) > 0 {
		m.t.Errorf("these files are left: %v", files)
	}
	for _, image := range m.List("images") {
		if image["visibility"] != "public" {
			m.t.Errorf("the image %s is left at the source", image["name"])
		}
	}
	for _, v := range m.List("volumes") {
		if v["os-vol-tenant-attr:tenant_id"] != m.ID && v["status"] != "deleting" {
			m.t.Errorf("the volume %s is left at the source, with the status %s", v["name"], v["status"])
		}
	}
	changes := m.TakeChanges()
	for _, change := range changes {
		if change.Action == "delete" && !isTemporary(change) {
			m.t.Errorf("the move has sent %+v", change)
		}
	}
	return changes
}

// addServer adds a server with a root disk of 1 GiB that holds its name. Unless it has an image, it
// gets a plain one.
func (m *projectMove) addServer(s old.Server) (id, port string) {
	if s.Image == "" {
		s.Image = m.AddImage("debian", nil)
	}
	s.Root = old.Disk{GiB: 1, Text: s.Name}
	return m.AddServer(s)
}

// addVolume adds a volume of 1 GiB that holds its name.
func (m *projectMove) addVolume(name, volumeType string) string {
	return m.AddVolume(old.Volume{Name: name, Type: volumeType, Disk: old.Disk{GiB: 1, Text: name}})
}

// arrived fails unless each volume here holds its name.
func (m *projectMove) arrived(volumes ...string) {
	m.t.Helper()
	for _, name := range volumes {
		m.holds(name+" --project "+m.name, name)
	}
}

// before sets the function that is called before each request to the source.
func (m *projectMove) before(hook func(*http.Request)) {
	m.Configure(func(c *old.Config) { c.Before = hook })
}

func (m *projectMove) isStopped(server string) bool {
	return m.Get("servers", server)["status"] == "SHUTOFF"
}

func isDownload(r *http.Request) bool { return strings.HasSuffix(r.URL.Path, "/file") }

// killAt runs the move in a process, and kills that at the first request to the source that
// matches.
func (m *projectMove) killAt(matches func(*http.Request) bool) {
	m.t.Helper()
	cmd := exec.CommandContext(m.t.Context(), os.Args[0], m.arguments("--shutdown --yes")...)
	cmd.Env = append(os.Environ(), runsMain+"=1")
	var printed strings.Builder
	cmd.Stdout, cmd.Stderr = &printed, &printed
	started, ended := make(chan struct{}), make(chan struct{})
	m.before(func(r *http.Request) {
		if <-started; matches(r) {
			_ = cmd.Process.Kill() // It fails if another request was first.
			<-ended
			panic(http.ErrAbortHandler)
		}
	})
	if err := cmd.Start(); err != nil {
		m.t.Fatal(err)
	}
	close(started)
	err := cmd.Wait()
	close(ended)
	m.before(nil)
	if cmd.ProcessState.Sys().(syscall.WaitStatus).Signal() != syscall.SIGKILL {
		m.t.Fatalf("the move was not killed, and ends with %v:\n%s", err, &printed)
	}
}

// Whatever would fail after the shutdown fails before it, and names its cause.
func TestImportOpenStack_RefusesBeforeItStopsAnything(t *testing.T) {
	d := startDestination(t)
	const forReal = "--shutdown --yes"
	d.withProject("this-machine", old.Config{}, func(t *testing.T, m *projectMove) {
		m.addServer(old.Server{Name: "web"})
		for _, flags := range []string{"--dry-run", forReal} {
			m.refuses(flags+" --temp-dir "+filepath.Join(m.tempDir, "mistyped"), "mistyped")
		}
		t.Setenv("PATH", pathWithout(t, "qemu-nbd"))
		for _, flags := range []string{"--dry-run", forReal} {
			m.refuses(flags, "qemu-nbd")
		}
	})
	d.withProject("no-space", old.Config{DiskFormats: []string{"qcow2"}}, func(_ *testing.T, m *projectMove) {
		m.AddServer(old.Server{Name: "huge", Image: m.AddImage("debian", nil), Root: old.Disk{GiB: 1 << 20}})
		m.refuses("--dry-run", m.tempDir)
	})
	for name, release := range map[string]old.Release{"no-force-zed": old.Zed, "no-force-2025-2": old.Flamingo} {
		d.withProject(name, old.Config{Release: release, Ceph: true, SkipHashes: true}, func(_ *testing.T, m *projectMove) {
			m.addServer(old.Server{Name: "db", Volumes: []string{m.addVolume("data", "fast")}})
			m.refuses(forReal, "enable_force_upload")
		})
	}
	// Raw is above the cap, and bug 2092534 breaks qcow2. Both fail after Cinder has answered.
	broken := old.Config{Release: old.Dalmatian, Ceph: true, EnableForceUpload: true, ImageSizeCap: 1 << 29}
	d.withProject("no-format", broken, func(t *testing.T, m *projectMove) {
		m.addServer(old.Server{Name: "db", Volumes: []string{m.addVolume("data", "fast")}})
		printed := m.refuses(forReal, "Failed to upload volume to image at backend")
		if strings.Contains(printed, "enable_force_upload") {
			t.Error("the advice is about a setting that is on")
		}
	})
	d.withProject("mistyped-map", old.Config{}, func(_ *testing.T, m *projectMove) {
		m.must("network create dmz2 --physical lan --vlan 7")
		m.AddNetwork("dmz", "10.0.7", old.Object{"provider:network_type": "vlan"})
		printed, _ := m.try("--dry-run --network-map DMZ=dmz2")
		m.contains(printed, `--network-map has an entry for "DMZ"`)
	})
	d.withProject("own-ca", old.Config{TLS: true}, func(t *testing.T, m *projectMove) {
		t.Setenv("OS_CACERT", filepath.Join(d.dir, "ca.pem")) // as this cluster's openrc does
		if _, err := m.try("--dry-run"); err != nil {
			t.Errorf("the source's cacert does not win: %v", err)
		}
	})
}

// pathWithout returns a PATH with the usual programs but one.
func pathWithout(t *testing.T, missing string) string {
	dir := t.TempDir()
	for _, folder := range filepath.SplitList(os.Getenv("PATH")) {
		files, _ := os.ReadDir(folder)
		for _, f := range files {
			if f.Name() != missing {
				_ = os.Symlink(filepath.Join(folder, f.Name()), filepath.Join(dir, f.Name())) // An earlier folder wins.
			}
		}
	}
	return dir
}

// Disks arrive from each kind of deployment, in the format that works there, also if each download
// is cut once.
func TestImportOpenStack_CopiesDisksFromEachDeployment(t *testing.T) {
	d := startDestination(t)
	const rawCut, qcow2Cut = 256 << 20, 1000
	for _, row := range []struct {
		name, flags string
		config      old.Config
		formats     string // in which the volume is asked for
	}{
		{"ceph-zed", "", old.Config{Ceph: true, CutDownloadsAt: rawCut}, "raw"},
		{"ceph-2024-2", "", old.Config{Release: old.Dalmatian, Ceph: true, SkipHashes: true}, "raw"},
		{"ceph-2025-2", "", old.Config{Release: old.Flamingo, Ceph: true, ImageConversionDisable: true, SkipHashes: true}, "raw"},
		{"only-qcow2", "", old.Config{DiskFormats: []string{"qcow2"}, CutDownloadsAt: qcow2Cut}, "qcow2"},
		{"asked-for", "--transfer-format qcow2", old.Config{Release: old.Flamingo, CutDownloadsAt: qcow2Cut}, "qcow2"},
	} {
		row.config.EnableForceUpload = true
		d.withProject(row.name, row.config, func(t *testing.T, m *projectMove) {
			disk := old.Disk{GiB: 1, Text: "data", LUKS1: row.formats == "raw"}
			data := m.AddVolume(old.Volume{Name: "data", Type: "fast", Disk: disk})
			db, _ := m.addServer(old.Server{Name: "db", Volumes: []string{data}})
			var peak atomic.Int64
			m.before(func(r *http.Request) {
				if used := spaceUsed(m.tempDir); isDownload(r) && used > peak.Load() {
					peak.Store(used)
				}
			})
			if got := m.moveAndListFormats(row.flags, data); got != row.formats {
				t.Errorf("the volume was asked for as %q", got)
			}
			if peak.Load() > 16<<20 {
				t.Errorf("two disks with a few bytes of data took %d MiB of temporary space", peak.Load()>>20)
			}
			m.arrived("db", "data")
			m.has(m.one("server show %s", db), "status", "ACTIVE")
		})
	}
	// The scratch volume is below the cap, and this one is not.
	d.withProject("above-the-cap", old.Config{ImageSizeCap: 1 << 30, SkipHashes: true}, func(t *testing.T, m *projectMove) {
		big := m.AddVolume(old.Volume{Name: "big", Disk: old.Disk{GiB: 2, Text: "big"}})
		if got := m.moveAndListFormats("", big); got != "raw qcow2" {
			t.Errorf("the volume was asked for as %q", got)
		}
		m.arrived("big")
	})
	// Only the copy can show this failure. Its message has Cinder's, and no advice about a setting
	// that is on.
	onlyRaw := old.Config{EnableForceUpload: true, DiskFormats: []string{"raw"}, ImageSizeCap: 1 << 30, SkipHashes: true}
	d.withProject("no-fallback", onlyRaw, func(t *testing.T, m *projectMove) {
		root := old.Volume{Name: "big", Disk: old.Disk{GiB: 2}, ImageMetadata: old.Object{}}
		m.AddServer(old.Server{Name: "big", Volumes: []string{m.AddVolume(root)}})
		printed, err := m.try("--shutdown --yes")
		m.contains(printed, "Failed to upload volume to image at backend", "disk_format")
		if err == nil || strings.Contains(printed, "enable_force_upload") {
			t.Errorf("the move ends with %v", err)
		}
		m.checkNothingLeft()
	})
}

// moveAndListFormats moves the project, and returns the formats of a volume's uploads.
func (m *projectMove) moveAndListFormats(flags, volume string) string {
	m.t.Helper()
	if _, err := m.try("--shutdown --yes " + flags); err != nil {
		m.t.Fatalf("the move fails: %v", err)
	}
	var formats []string
	for _, change := range m.checkNothingLeft() {
		if change.Action == "os-volume_upload_image" && change.ID == volume {
			formats = append(formats, fmt.Sprint(change.Body["disk_format"]))
		}
	}
	return strings.Join(formats, " ")
}

// spaceUsed returns the bytes that this process's open files in a folder occupy, with or without a
// name.
func spaceUsed(dir string) (bytes int64) {
	links, _ := filepath.Glob("/proc/self/fd/*")
	for _, link := range links {
		var file syscall.Stat_t
		if path, _ := os.Readlink(link); strings.HasPrefix(path, dir+"/") && syscall.Stat(link, &file) == nil {
			bytes += file.Blocks * 512
		}
	}
	return bytes
}

// Servers get the hardware that they ran on, whatever has become of their images, on releases with
// and without microversion 2.98.
func TestImportOpenStack_KeepsTheHardwareThatRan(t *testing.T) {
	d := startDestination(t)
	for name, release := range map[string]old.Release{"zed": old.Zed, "2025-2": old.Flamingo} {
		config := old.Config{Release: release, MachineType: "q35", EnableForceUpload: true}
		d.withProject("images-"+name, config, func(t *testing.T, m *projectMove) {
			deleted := m.AddImage("windows", old.Object{
				"hw_firmware_type": "uefi", "hw_disk_bus": "scsi", "hw_scsi_model": "virtio-scsi", "os_type": "windows",
			})
			changed := m.AddImage("debian", nil)
			m.addServer(old.Server{Name: "windows", Image: deleted})
			m.addServer(old.Server{Name: "bios", Image: changed})
			m.Delete("images", deleted)
			m.Update("images", changed, old.Object{"hw_firmware_type": "uefi"})
			m.move("")
			windows, bios := m.hardware("windows"), m.hardware("bios")
			m.has(windows, "hw_firmware_type", "uefi", "hw_disk_bus", "scsi", "os_type", "windows")
			m.contains(fmt.Sprint(windows["hw_machine_type"]), "q35")
			m.contains(fmt.Sprint(bios["hw_machine_type"]), "q35")
			if bios["hw_firmware_type"] == "uefi" {
				t.Error("a BIOS server has become a UEFI server")
			}
		})
	}
	// No release tells the machine type of a server that boots from a volume.
	config := old.Config{Release: old.Flamingo, MachineType: "q35", EnableForceUpload: true, SkipHashes: true}
	d.withProject("from-a-volume", config, func(_ *testing.T, m *projectMove) {
		root := m.AddVolume(old.Volume{Name: "root", Disk: old.Disk{GiB: 1}, ImageMetadata: old.Object{"os_distro": "debian"}})
		m.AddServer(old.Server{Name: "web", Volumes: []string{root}})
		plan, _ := m.try("--dry-run")
		m.contains(plan, "--machine-type", "the downtime is about")
		m.move("--machine-type q35 --transfer-format qcow2")
		m.contains(fmt.Sprint(m.hardware("root")["hw_machine_type"]), "q35")
	})
	d.withProject("placement", old.Config{}, func(_ *testing.T, m *projectMove) {
		specs := old.Object{"aggregate_instance_extra_specs:ssd": "true", "trait:CUSTOM_GOLD": "required"}
		m.addServer(old.Server{Name: "fast", ExtraSpecs: specs})
		pinned, _ := m.addServer(old.Server{Name: "pinned", ExtraSpecs: old.Object{"hw:cpu_policy": "dedicated"}})
		m.refuses("--shutdown --yes", "pinned", "flavor")
		m.must("flavor create for-pinned --ram 128 --vcpus 1 --disk 1")
		m.contains(m.move(""), "aggregate_instance_extra_specs:ssd", "trait:CUSTOM_GOLD")
		m.has(m.one("server show %s", pinned), "status", "ACTIVE")
	})
}

// hardware returns the image properties of a boot volume here.
func (m *projectMove) hardware(volume string) map[string]any {
	id := m.one("volume show %s --project %s", volume, m.name)["id"]
	properties, _ := m.send("kilonova", cinder, "GET", fmt.Sprint("volumes/", id), nil)["volume_image_metadata"].(map[string]any)
	return properties
}

// Nova cuts the power of a guest that ignores ACPI after a minute, and reports an ordinary stop.
// The plan says so, and the move warns about that guest alone. The token from before that wait is
// about to expire afterwards, and Cinder must not get it for an upload.
func TestImportOpenStack_OutlastsASlowShutdown(t *testing.T) {
	config := old.Config{EnableForceUpload: true, DiskFormats: []string{"qcow2"}}
	startDestination(t).withProject("shop", config, func(t *testing.T, m *projectMove) {
		deaf, _ := m.addServer(old.Server{Name: "deaf", IgnoresACPI: true})
		m.addServer(old.Server{Name: "prompt", Volumes: []string{m.addVolume("data", "")}})
		ageTokens := sync.OnceFunc(m.AgeTokens)
		m.before(func(*http.Request) {
			if m.isStopped(deaf) {
				ageTokens()
			}
		})
		plan, _ := m.try("--dry-run")
		m.contains(plan, "cuts a guest's power after 60 seconds")
		lines := strings.Split(m.move(""), "\n")
		warnings := slices.DeleteFunc(lines, func(line string) bool { return !strings.Contains(line, "Warning") })
		if got := fmt.Sprint(warnings); !strings.Contains(got, "deaf") || strings.Contains(got, "prompt") {
			t.Errorf("the warnings are %s", got)
		}
		m.arrived("data")
	})
}

func allowTCP(port int, from string) old.Object {
	return old.Object{"protocol": "tcp", "port_range_min": port, "port_range_max": port, "remote_ip_prefix": from}
}

// reaches fails unless a connection from a server here has the expected fate.
func (m *projectMove) reaches(want bool, server string, address any, port int) {
	m.t.Helper()
	out, _, err := m.run("network", "trace", server, fmt.Sprint(address), "--port", fmt.Sprint(port), "--project", m.name)
	if (err == nil) != want || out == "" {
		m.t.Errorf("the trace from %s to %s:%d ends with %v:\n%s", server, address, port, err, out)
	}
}

// Load balancers, shared security groups and quotas restrict here what they restricted at the
// source.
func TestImportOpenStack_KeepsRestrictions(t *testing.T) {
	d := startDestination(t)
	const accept = "--accept-open-balancers"
	vip := func(m *projectMove, id string) any { return m.Get("loadbalancers", id)["vip_address"] }
	for name, release := range map[string]old.Release{"2025-1": old.Epoxy, "2025-2": old.Flamingo} {
		d.withProject("vip-groups-"+name, old.Config{Release: release}, func(_ *testing.T, m *projectMove) {
			_, member := m.addServer(old.Server{Name: "web", Groups: []string{m.AddGroup("open", old.Object{})}})
			m.addServer(old.Server{Name: "friend"}) // 10.0.0.11
			front := m.AddBalancer(old.Balancer{
				Name: "front", Provider: "amphora", Listeners: []int{80, 443, 8080}, Member: member,
				VIPGroups: []string{m.AddGroup("office", allowTCP(80, "203.0.113.0/24"), allowTCP(443, "10.0.0.11/32"))},
			})
			m.move("")
			m.reaches(false, "friend", vip(m, front), 80)
			m.reaches(true, "friend", vip(m, front), 443)
			m.reaches(false, "friend", vip(m, front), 8080) // Octavia opens no port that the groups do not.
		})
	}
	d.withProject("vip-remote-group", old.Config{Release: old.Flamingo}, func(_ *testing.T, m *projectMove) {
		_, member := m.addServer(old.Server{Name: "web"})
		peers := m.AddGroup("peers", old.Object{"remote_group_id": m.DefaultGroup})
		m.AddBalancer(old.Balancer{Name: "front", Provider: "amphora", Listeners: []int{80}, Member: member, VIPGroups: []string{peers}})
		m.refuses("--shutdown --yes", "front", accept)
		m.contains(m.move(accept), "load balancer front becomes open")
	})
	for name, release := range map[string]old.Release{"zed": old.Zed, "2025-2": old.Flamingo} {
		d.withProject("ovn-"+name, old.Config{Release: release}, func(_ *testing.T, m *projectMove) {
			_, member := m.addServer(old.Server{Name: "web", Groups: []string{m.AddGroup("office", allowTCP(80, "203.0.113.0/24"))}})
			front := m.AddBalancer(old.Balancer{Name: "front", Provider: "ovn", Listeners: []int{80}, Member: member})
			m.refuses("--shutdown --yes", "front", accept)
			m.move(accept)
			m.has(m.send("kilonova", octavia, "GET", "lbaas/loadbalancers/"+front, nil), "provider", "kilonova", "vip_address", vip(m, front))
		})
	}
	d.withProject("shared-group", old.Config{}, func(t *testing.T, m *projectMove) {
		operators := m.AddProject("operators")
		shared := operators.AddGroup("monitoring", allowTCP(9100, "10.0.0.11/32"),
			old.Object{"protocol": "icmp", "remote_group_id": operators.DefaultGroup})
		_, member := m.addServer(old.Server{Name: "web", Groups: []string{shared}})
		m.AddGroup("monitoring", allowTCP(22, "0.0.0.0/0")) // The project's own group has the same name.
		m.addServer(old.Server{Name: "probe"})
		front := m.AddBalancer(old.Balancer{
			Name: "front", Provider: "octavia", Listeners: []int{9100}, Member: member, AllowedCIDRs: []string{"203.0.113.0/24"},
		})
		m.contains(m.move(""), "monitoring")
		m.reaches(true, "probe", "10.0.0.10", 9100)
		m.reaches(false, "probe", "10.0.0.10", 22)
		m.reaches(false, "probe", vip(m, front), 9100)
		groups := m.must("security-group list --project %s -o csv", m.name)
		if strings.Count(groups, "monitoring") != 2 || strings.Contains(groups, shared) || strings.Contains(groups, "lb-") {
			t.Errorf("the project has the groups\n%s", groups)
		}
	})
	d.withProject("quotas", old.Config{}, func(_ *testing.T, m *projectMove) {
		m.SetQuota("volume", old.Object{"gigabytes_local": 5, "volumes_tape": 2})
		m.SetQuota("load-balancer", old.Object{"load_balancer": 3, "health_monitor": 4})
		m.SetQuota("network", old.Object{"vpnservice": 6})
		m.contains(m.move(""), "volumes_tape", "vpnservice")
		m.has(m.send("kilonova", cinder, "GET", "os-quota-sets/"+m.ID, nil), "gigabytes_local", 5)
		m.has(m.send("kilonova", octavia, "GET", "lbaas/quotas/"+m.ID, nil), "load_balancer", 3, "health_monitor", 4)
	})
}

// A move that is repeated after a rehearsal, a kill or a change of tags ends equal to the source,
// and only one cluster takes the project.
func TestImportOpenStack_EndsEqualWhenRepeated(t *testing.T) {
	other := startDestination(t)
	otherEntry := ", other: " + other.cloudEntry()
	d := startDestination(t)
	d.entries += otherEntry
	config := old.Config{Release: old.Flamingo, EnableForceUpload: true, DiskFormats: []string{"qcow2"}}
	d.withProject("rehearsed", config, func(t *testing.T, m *projectMove) {
		web, _ := m.addServer(old.Server{Name: "web", Volumes: []string{m.addVolume("data", "")}})
		if _, err := m.try("--yes --rehearse trial"); err != nil {
			t.Fatalf("the rehearsal fails: %v", err)
		}
		m.checkNothingLeft()
		m.has(m.Get("servers", web), "status", "ACTIVE", "locked", false)
		m.holds("web --project trial", "web")
		m.RunAgain(web, "written after the rehearsal")
		m.move("")
		m.holds("web --project rehearsed", "written after the rehearsal")
		m.has(m.Get("servers", web), "status", "SHUTOFF", "locked", true)

		clusterID := strings.Fields(fmt.Sprint(m.Get("servers", web)["locked_reason"]))[4]
		for _, flags := range []string{"--dry-run", "--yes", "--yes --shutdown --start"} {
			m.refuses(flags+" --os-cloud other", "was moved to the Kilonova cluster "+clusterID)
		}
		m.contains(m.move(""), "already moved")
	})
	d.withProject("tagged", config, func(t *testing.T, m *projectMove) {
		m.addServer(old.Server{Name: "web"})
		m.move("")
		m.must("cluster apply %s", writeTemp(t, "site.yaml", "projects: {tagged: {tags: [cost-42]}}"))
		m.contains(m.move(""), "already moved")
	})
	d.withProject("rolled-back", config, func(_ *testing.T, m *projectMove) {
		web, _ := m.addServer(old.Server{Name: "web"})
		m.move("")
		m.must("server stop %s --wait", web)
		m.RunAgain(web, "written after the rollback")
		m.refuses("--shutdown --yes", "--new-ids")
		m.Update("servers", web, old.Object{"status": "SHUTOFF"})
		m.refuses("--shutdown --yes", "--new-ids")
		m.move("--new-ids --as again --start")
		m.holds("web --project again", "written after the rollback")
		m.has(m.one("server show web --project again"), "status", "ACTIVE")
	})
	config.CutDownloadsAt = 1000
	d.withProject("killed", config, func(t *testing.T, m *projectMove) {
		open, tight := m.AddGroup("open", allowTCP(22, "0.0.0.0/0")), m.AddGroup("tight", allowTCP(22, "203.0.113.0/24"))
		spare, skipped := m.addVolume("spare", ""), m.addVolume("skipped", "")
		web, port := m.addServer(old.Server{Name: "web", Groups: []string{open}, Volumes: []string{m.addVolume("data", "")}})
		m.killAt(func(*http.Request) bool { // while the scratch volume is attached
			return slices.ContainsFunc(m.List("volumes"), func(v old.Object) bool {
				return v["os-vol-tenant-attr:tenant_id"] != m.ID && v["status"] == "in-use"
			})
		})
		m.killAt(func(r *http.Request) bool { return m.isStopped(web) && r.Header.Get("Range") != "" })
		m.Update("ports", port, old.Object{"security_groups": []string{tight}})
		m.Delete("volumes", spare)
		m.move("--skip " + skipped)
		m.has(m.send("kilonova", neutron, "GET", "ports/"+port, nil), "security_groups", []string{tight})
		if volumes := m.names("volume list --project killed"); len(strings.Fields(volumes)) != 2 {
			t.Errorf("a deleted or skipped volume is among %s", volumes)
		}
		m.arrived("web", "data")
		m.has(m.one("server show %s", web), "status", "ACTIVE")
	})
}

// A project of 200 running servers is stopped, copied and started, and each gets its own disk.
func TestImportOpenStack_MovesTwoHundredServers(t *testing.T) {
	const count = 200
	startDestination(t).withProject("large", old.Config{}, func(t *testing.T, m *projectMove) {
		image := m.AddImage("debian", nil)
		for i := range count {
			m.addServer(old.Server{Name: fmt.Sprint("web", i), Image: image})
		}
		m.move("")
		if running := m.list("server list --status ACTIVE --project large"); len(running) != count {
			t.Errorf("%d servers run", len(running))
		}
		for i := 0; i < count; i += 13 {
			m.arrived(fmt.Sprint("web", i))
		}
	})
}

package cli

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/kilonova/kilonova/client"
	"github.com/kilonova/kilonova/client/importer/openstacktest"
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
	*openstacktest.Project
	name, tempDir string
}

// withProject runs a subtest with a new source cloud. Its project has the subtest's name.
func (d destination) withProject(name string, config openstacktest.Config, test func(*testing.T, *projectMove)) {
	d.t.Run(name, func(t *testing.T) {
		cloud := openstacktest.New(t, config)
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
		if change.Action != "create" && !strings.HasPrefix(change.Name, "kilonova-import-") {
			m.t.Errorf("before its refusal, the move has sent %+v", change)
		}
	}
	return printed
}

// checkNothingLeft fails if a temporary file, image or volume remains, or if anything else was deleted
// at the source. It returns the changes that it has checked.
func (m *projectMove) checkNothingLeft() []openstacktest.Change {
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
		if change.Action == "delete" && change.Status != http.StatusNotFound && !strings.HasPrefix(change.Name, "kilonova-import-") {
			m.t.Errorf("the move has sent %+v", change)
		}
	}
	return changes
}

// addServer adds a server with a root disk of 1 GiB that holds its name. Unless it has an image, it gets a plain one.
func (m *projectMove) addServer(s openstacktest.Server) (id, port string) {
	if s.Image == "" {
		s.Image = m.AddImage("debian", nil)
	}
	s.Root = openstacktest.Disk{GiB: 1, Text: s.Name}
	return m.AddServer(s)
}

// addVolume adds a volume of 1 GiB that holds its name.
func (m *projectMove) addVolume(name, volumeType string) string {
	return m.AddVolume(openstacktest.Volume{Name: name, Type: volumeType, Disk: openstacktest.Disk{GiB: 1, Text: name}})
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
	m.Configure(func(c *openstacktest.Config) { c.Before = hook })
}

func (m *projectMove) isStopped(server string) bool {
	return m.Get("servers", server)["status"] == "SHUTOFF"
}

func isDownload(r *http.Request) bool { return strings.HasSuffix(r.URL.Path, "/file") }

// killAt runs the move in a process, and kills that at the first request to the source that matches.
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
	d.withProject("this-machine", openstacktest.Config{}, func(t *testing.T, m *projectMove) {
		m.addServer(openstacktest.Server{Name: "web"})
		for _, flags := range []string{"--dry-run", forReal} {
			m.refuses(flags+" --temp-dir "+filepath.Join(m.tempDir, "mistyped"), "mistyped")
		}
		t.Setenv("PATH", pathWithout(t, "qemu-nbd"))
		for _, flags := range []string{"--dry-run", forReal} {
			m.refuses(flags, "qemu-nbd")
		}
	})
	d.withProject("no-space", openstacktest.Config{DiskFormats: []string{"qcow2"}}, func(_ *testing.T, m *projectMove) {
		m.AddServer(openstacktest.Server{Name: "huge", Image: m.AddImage("debian", nil), Root: openstacktest.Disk{GiB: 1 << 20}})
		m.refuses("--dry-run", m.tempDir)
	})
	for name, release := range map[string]openstacktest.Release{"no-force-zed": openstacktest.Zed, "no-force-2025-2": openstacktest.Flamingo} {
		d.withProject(name, openstacktest.Config{Release: release, Ceph: true, SkipHashes: true}, func(_ *testing.T, m *projectMove) {
			m.addServer(openstacktest.Server{Name: "db", Volumes: []string{m.addVolume("data", "fast")}})
			m.refuses(forReal, "enable_force_upload")
		})
	}
	// Raw is above the cap, and bug 2092534 breaks qcow2. Both fail after Cinder has answered.
	broken := openstacktest.Config{Release: openstacktest.Dalmatian, Ceph: true, EnableForceUpload: true, ImageSizeCap: 1 << 29}
	d.withProject("no-format", broken, func(t *testing.T, m *projectMove) {
		m.addServer(openstacktest.Server{Name: "db", Volumes: []string{m.addVolume("data", "fast")}})
		if printed := m.refuses(forReal, "Failed to upload volume to image at backend"); strings.Contains(printed, "needs enable_force_upload") {
			t.Error("the advice is about a setting that is on")
		}
	})
	d.withProject("mistyped-map", openstacktest.Config{}, func(_ *testing.T, m *projectMove) {
		m.must("network create dmz2 --physical lan --vlan 7")
		m.AddNetwork("dmz", "10.0.7", openstacktest.Object{"provider:network_type": "vlan"})
		printed, _ := m.try("--dry-run --network-map DMZ=dmz2")
		m.contains(printed, "DMZ")
	})
	d.withProject("own-ca", openstacktest.Config{TLS: true}, func(t *testing.T, m *projectMove) {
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

// Disks arrive from each kind of deployment, in the format that works there, although every download is cut once.
func TestImportOpenStack_CopiesDisksFromEachDeployment(t *testing.T) {
	d := startDestination(t)
	const rawCut, qcow2Cut = 256 << 20, 1000
	for _, row := range []struct {
		name, flags string
		config      openstacktest.Config
		formats     string // in which the volume is asked for
	}{
		{"ceph-zed", "", openstacktest.Config{Ceph: true, CutDownloadsAt: rawCut}, "raw"},
		{"ceph-2024-2", "", openstacktest.Config{Release: openstacktest.Dalmatian, Ceph: true, SkipHashes: true}, "raw"},
		{"ceph-2025-2", "", openstacktest.Config{Release: openstacktest.Flamingo, Ceph: true, ImageConversionDisable: true, SkipHashes: true}, "raw"},
		{"only-qcow2", "", openstacktest.Config{DiskFormats: []string{"qcow2"}, CutDownloadsAt: qcow2Cut}, "qcow2"},
		{"asked-for", "--transfer-format qcow2", openstacktest.Config{Release: openstacktest.Flamingo, CutDownloadsAt: qcow2Cut}, "qcow2"},
	} {
		row.config.EnableForceUpload = true
		d.withProject(row.name, row.config, func(t *testing.T, m *projectMove) {
			data := m.addVolume("data", "fast")
			db, _ := m.addServer(openstacktest.Server{Name: "db", Volumes: []string{data}})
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
	d.withProject("above-the-cap", openstacktest.Config{ImageSizeCap: 1 << 30, SkipHashes: true}, func(t *testing.T, m *projectMove) {
		big := m.AddVolume(openstacktest.Volume{Name: "big", Disk: openstacktest.Disk{GiB: 2, Text: "big"}})
		if got := m.moveAndListFormats("", big); got != "raw qcow2" {
			t.Errorf("the volume was asked for as %q", got)
		}
		m.arrived("big")
	})
	// All tokens are about to expire when the server has stopped, and again after each download.
	d.withProject("old-token", openstacktest.Config{EnableForceUpload: true}, func(_ *testing.T, m *projectMove) {
		m.addServer(openstacktest.Server{Name: "db", Volumes: []string{m.addVolume("data", "")}})
		m.before(func(r *http.Request) {
			if r.FormValue("locked_by") != "" {
				m.AgeTokens()
			}
		})
		m.move("--transfer-format qcow2")
		m.arrived("data")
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

// spaceUsed returns the bytes that this process's open files in a folder occupy, with or without a name.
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

// Servers get the hardware that they ran on, whatever has become of their images, on releases with and
// without microversion 2.98.
func TestImportOpenStack_KeepsTheHardwareThatRan(t *testing.T) {
	d := startDestination(t)
	for name, release := range map[string]openstacktest.Release{"zed": openstacktest.Zed, "2025-2": openstacktest.Flamingo} {
		config := openstacktest.Config{Release: release, MachineType: "q35", EnableForceUpload: true}
		d.withProject("images-"+name, config, func(t *testing.T, m *projectMove) {
			deleted := m.AddImage("windows", openstacktest.Object{
				"hw_firmware_type": "uefi", "hw_disk_bus": "scsi", "hw_scsi_model": "virtio-scsi", "os_type": "windows",
			})
			changed := m.AddImage("debian", nil)
			m.addServer(openstacktest.Server{Name: "windows", Image: deleted})
			m.addServer(openstacktest.Server{Name: "bios", Image: changed})
			m.Delete("images", deleted)
			m.Update("images", changed, openstacktest.Object{"hw_firmware_type": "uefi"})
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
	config := openstacktest.Config{Release: openstacktest.Flamingo, MachineType: "q35", EnableForceUpload: true}
	d.withProject("from-a-volume", config, func(_ *testing.T, m *projectMove) {
		root := m.AddVolume(openstacktest.Volume{Name: "root", Disk: openstacktest.Disk{GiB: 1}, ImageMetadata: openstacktest.Object{"os_distro": "debian"}})
		m.AddServer(openstacktest.Server{Name: "web", Volumes: []string{root}})
		plan, _ := m.try("--dry-run")
		m.contains(plan, "--machine-type")
		m.move("--machine-type q35 --transfer-format qcow2")
		m.contains(fmt.Sprint(m.hardware("root")["hw_machine_type"]), "q35")
	})
	d.withProject("placement", openstacktest.Config{}, func(_ *testing.T, m *projectMove) {
		specs := openstacktest.Object{"aggregate_instance_extra_specs:ssd": "true", "trait:CUSTOM_GOLD": "required"}
		m.addServer(openstacktest.Server{Name: "fast", ExtraSpecs: specs})
		pinned, _ := m.addServer(openstacktest.Server{Name: "pinned", ExtraSpecs: openstacktest.Object{"hw:cpu_policy": "dedicated"}})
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

// Nova cuts the power of a guest that ignores ACPI after a minute, and reports an ordinary stop. The plan
// says so, and the move warns about that guest alone.
func TestImportOpenStack_WarnsOfAForcedPowerOff(t *testing.T) {
	startDestination(t).withProject("shop", openstacktest.Config{}, func(t *testing.T, m *projectMove) {
		m.addServer(openstacktest.Server{Name: "deaf", IgnoresACPI: true})
		m.addServer(openstacktest.Server{Name: "prompt"})
		plan, _ := m.try("--dry-run")
		m.contains(plan, "shutdown_timeout")
		warnings := slices.DeleteFunc(strings.Split(m.move(""), "\n"), func(line string) bool { return !strings.Contains(line, "Warning") })
		if got := fmt.Sprint(warnings); !strings.Contains(got, "deaf") || strings.Contains(got, "prompt") {
			t.Errorf("the warnings are %s", got)
		}
	})
}

func allowTCP(port int, from string) openstacktest.Object {
	return openstacktest.Object{"protocol": "tcp", "port_range_min": port, "port_range_max": port, "remote_ip_prefix": from}
}

// reaches fails unless a connection from a server here has the expected fate.
func (m *projectMove) reaches(want bool, server string, address any, port int) {
	m.t.Helper()
	out, _, err := m.run("network", "trace", server, fmt.Sprint(address), "--port", fmt.Sprint(port), "--project", m.name)
	if (err == nil) != want || out == "" {
		m.t.Errorf("the trace from %s to %s:%d ends with %v:\n%s", server, address, port, err, out)
	}
}

// Load balancers, shared security groups and quotas restrict here what they restricted at the source.
func TestImportOpenStack_KeepsRestrictions(t *testing.T) {
	d := startDestination(t)
	const accept = "--accept-weaker-access"
	vip := func(m *projectMove, id string) any { return m.Get("loadbalancers", id)["vip_address"] }
	for name, release := range map[string]openstacktest.Release{"2025-1": openstacktest.Epoxy, "2025-2": openstacktest.Flamingo} {
		d.withProject("vip-groups-"+name, openstacktest.Config{Release: release}, func(_ *testing.T, m *projectMove) {
			_, member := m.addServer(openstacktest.Server{Name: "web"}) // 10.0.0.10
			m.addServer(openstacktest.Server{Name: "friend"})           // 10.0.0.11
			m.Update("ports", member, openstacktest.Object{"security_groups": []string{m.AddGroup("open", openstacktest.Object{}, openstacktest.Object{"direction": "egress"})}})
			front := m.AddBalancer(openstacktest.Balancer{
				Name: "front", Provider: "amphora", Listeners: []int{80, 443, 8080}, Member: member,
				VIPGroups: []string{m.AddGroup("office", allowTCP(80, "203.0.113.0/24"), allowTCP(443, "10.0.0.11/32"))},
			})
			m.move("")
			m.reaches(false, "friend", vip(m, front), 80)
			m.reaches(true, "friend", vip(m, front), 443)
			m.reaches(false, "friend", vip(m, front), 8080) // Octavia opens no port that the groups do not.
		})
	}
	d.withProject("vip-remote-group", openstacktest.Config{Release: openstacktest.Flamingo}, func(_ *testing.T, m *projectMove) {
		_, member := m.addServer(openstacktest.Server{Name: "web"})
		peers := m.AddGroup("peers", openstacktest.Object{"remote_group_id": m.DefaultGroup})
		m.AddBalancer(openstacktest.Balancer{Name: "front", Provider: "amphora", Listeners: []int{80}, Member: member, VIPGroups: []string{peers}})
		m.refuses("--shutdown --yes", "front", accept)
		m.contains(m.move(accept), "front")
	})
	for name, release := range map[string]openstacktest.Release{"zed": openstacktest.Zed, "2025-2": openstacktest.Flamingo} {
		d.withProject("ovn-"+name, openstacktest.Config{Release: release}, func(_ *testing.T, m *projectMove) {
			_, member := m.addServer(openstacktest.Server{Name: "web", Groups: []string{m.AddGroup("office", allowTCP(80, "203.0.113.0/24"))}})
			front := m.AddBalancer(openstacktest.Balancer{Name: "front", Provider: "ovn", Listeners: []int{80}, Member: member})
			m.refuses("--shutdown --yes", "front", accept)
			m.move(accept)
			m.has(m.send("kilonova", octavia, "GET", "lbaas/loadbalancers/"+front, nil), "provider", "amphora", "vip_address", vip(m, front))
		})
	}
	d.withProject("shared-group", openstacktest.Config{}, func(t *testing.T, m *projectMove) {
		operators := m.AddProject("operators")
		shared := operators.AddGroup("monitoring", allowTCP(9100, "10.0.0.11/32"),
			openstacktest.Object{"protocol": "icmp", "remote_group_id": operators.DefaultGroup})
		_, member := m.addServer(openstacktest.Server{Name: "web", Groups: []string{shared}})
		m.addServer(openstacktest.Server{Name: "probe"})
		front := m.AddBalancer(openstacktest.Balancer{
			Name: "front", Provider: "octavia", Listeners: []int{9100}, Member: member, AllowedCIDRs: []string{"203.0.113.0/24"},
		})
		m.contains(m.move(""), "monitoring")
		m.reaches(true, "probe", "10.0.0.10", 9100)
		m.reaches(false, "probe", "10.0.0.10", 22)
		m.reaches(false, "probe", vip(m, front), 9100)
		groups := m.must("security-group list --project %s -o csv", m.name)
		if !strings.Contains(groups, "monitoring") || strings.Contains(groups, shared) || strings.Contains(groups, "lb-") {
			t.Errorf("the project has the groups\n%s", groups)
		}
	})
	d.withProject("quotas", openstacktest.Config{}, func(_ *testing.T, m *projectMove) {
		m.SetQuota("volume", openstacktest.Object{"gigabytes_local": 5, "volumes_tape": 2})
		m.SetQuota("load-balancer", openstacktest.Object{"load_balancer": 3, "health_monitor": 4})
		m.SetQuota("network", openstacktest.Object{"vpnservice": 6})
		m.contains(m.move(""), "volumes_tape", "vpnservice")
		m.has(m.send("kilonova", cinder, "GET", "os-quota-sets/"+m.ID, nil), "gigabytes_local", 5)
		m.has(m.send("kilonova", octavia, "GET", "lbaas/quotas/"+m.ID, nil), "load_balancer", 3, "health_monitor", 4)
	})
}

// A move that is repeated after a rehearsal, a kill or a change of tags ends equal to the source, and only
// one cluster takes the project.
func TestImportOpenStack_EndsEqualWhenRepeated(t *testing.T) {
	other := startDestination(t)
	otherEntry := ", other: " + other.cloudEntry()
	d := startDestination(t)
	d.entries += otherEntry
	config := openstacktest.Config{Release: openstacktest.Flamingo, EnableForceUpload: true, DiskFormats: []string{"qcow2"}}
	d.withProject("rehearsed", config, func(t *testing.T, m *projectMove) {
		web, _ := m.addServer(openstacktest.Server{Name: "web"})
		m.move("")
		for _, flags := range []string{"--dry-run", "--yes", "--yes --shutdown --start"} {
			m.refuses(flags+" --os-cloud other", "cluster")
		}
		m.must("cluster apply %s", writeTemp(t, "site.yaml", "projects: {rehearsed: {tags: [cost-42]}}"))
		m.contains(m.move(""), "already moved")

		m.must("server stop %s --wait", web)
		m.RunAgain(web, "written after the rehearsal")
		m.refuses("--shutdown --yes", "--copy-again")
		m.move("--copy-again")
		m.holds("web --project rehearsed", "written after the rehearsal")
		m.has(m.one("server show %s", web), "status", "ACTIVE")
		m.has(m.Get("servers", web), "status", "SHUTOFF", "locked", true)
	})
	config.CutDownloadsAt = 1000
	d.withProject("killed", config, func(t *testing.T, m *projectMove) {
		open, tight := m.AddGroup("open", allowTCP(22, "0.0.0.0/0")), m.AddGroup("tight", allowTCP(22, "203.0.113.0/24"))
		spare := m.addVolume("spare", "")
		web, port := m.addServer(openstacktest.Server{Name: "web", Groups: []string{open}, Volumes: []string{m.addVolume("data", "")}})
		m.killAt(isDownload) // of the scratch volume
		m.killAt(func(r *http.Request) bool { return m.isStopped(web) && r.Header.Get("Range") != "" })
		m.Update("ports", port, openstacktest.Object{"security_groups": []string{tight}})
		m.Delete("volumes", spare)
		m.move("")
		m.has(m.send("kilonova", neutron, "GET", "ports/"+port, nil), "security_groups", []string{tight})
		if volumes := m.names("volume list --project killed"); strings.Contains(volumes, "spare") {
			t.Errorf("a volume that the source has deleted is among %s", volumes)
		}
		m.arrived("web", "data")
		m.has(m.one("server show %s", web), "status", "ACTIVE")
	})
}

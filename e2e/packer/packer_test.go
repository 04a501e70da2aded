package packer

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/guest"
	"github.com/kilonova/kilonova/e2e/internal/harness"
	"github.com/kilonova/kilonova/e2e/internal/lab"
	"github.com/kilonova/kilonova/e2e/internal/programs"
	"github.com/kilonova/kilonova/internal/testenv"
)

func TestMain(m *testing.M) { harness.Main(m) }

var plugin = programs.Program{Module: "github.com/hashicorp/packer-plugin-openstack", Version: "v1.1.4", Package: ".", File: "packer-plugin-openstack"}

// buildFormat completes the manual's source block with more settings, and adds a build that notes its
// source image in the guest.
const buildFormat = `%s%s
ssh_timeout = "20m"
temporary_key_pair_type = "ed25519"
}
build {
  sources = ["openstack.web"]
  provisioner "shell" {
    inline = ["echo %s >>sources", "echo built from: $(cat sources)", "sync"]
  }
}
`

// Packer builds an image on a local disk from the manual's template, and from that one another on a volume. A third
// build finds what both wrote. Each build leaves nothing but its image.
func TestPacker_BuildsImages(t *testing.T) {
	testenv.OnlyLong(t)
	harness.NeedHosts(t)
	bin, err := programs.FromCondaForge(t.Context(), "packer", "packer=1.15.1")
	if err == nil {
		err = plugin.Build(t.Context())
	}
	debian := ""
	if err == nil {
		debian, err = guest.BuildDebian(t.Context(), lab.CacheDir(), func(step string) { t.Log(step) })
	}
	if err != nil {
		t.Fatal(err)
	}
	s := harness.NewLongCluster(t, cloud.Options{Nodes: 1, Outside: true, DiskMiB: 32 << 10}, time.Hour)
	node, dir := s.Nodes[0], t.TempDir()
	lan, private := s.CreateCloudResources(harness.BuildSmall(t)), s.NewPrivateNetwork("private", "192.168.1.0/24")
	s.NewRouter("private", lan, private.Subnet)
	s.NewSecurityGroup("ssh", harness.TCPRule(22))
	s.Kilonova(node, "flavor", "create", "small", "--vcpus", "1", "--ram", "768", "--disk", "2")
	s.StockClient(node, "image", "create", "--disk-format", "qcow2", "--container-format", "bare", "--file", debian, "debian")

	// Packer runs on a host of the lab, from which it reaches only the API and the floating IPs.
	host, err := s.Lab.AddHost(lab.HostOptions{Name: "packer"})
	s.Must(err)
	cidr, _ := s.Lab.GuestNetwork()
	run := func(argv ...string) string {
		out, err := host.Run(s.Ctx, append([]string{"env", "HOME=" + dir, "CHECKPOINT_DISABLE=1", "OS_CACERT=" + s.CAFile(),
			"OS_CLIENT_CONFIG_FILE=" + s.CloudsFile(), "OS_CLOUD=" + cloud.CloudName}, argv...)...)
		if err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
		return out
	}
	run("ip", "address", "add", strings.Replace(cidr, ".0/", ".5/", 1), "dev", host.Bridge())
	run(bin+"/packer", "plugins", "install", "--path", plugin.Path(), "github.com/hashicorp/openstack")

	page, err := os.ReadFile("../../docs/operations/templates.md")
	s.Must(err)
	source := regexp.MustCompile("(?s)```hcl\n(.*?)}\n```").FindSubmatch(page)
	if source == nil {
		t.Fatal("the manual has no template for Packer")
	}
	var out string
	for _, b := range []struct{ from, to, settings string }{
		{"debian", "web", ""},
		{"web", "on-volume", "use_blockstorage_volume = true\nvolume_size = 2\nimage_disk_format = \"qcow2\""},
		{"on-volume", "none", "skip_create_image = true"},
	} {
		template := strings.NewReplacer("NETWORK-ID", private.ID, `source_image_name   = "debian"`, fmt.Sprintf("source_image_name = %q", b.from),
			`= "web"`, fmt.Sprintf("= %q", b.to)).Replace(string(source[1]))
		file := filepath.Join(dir, b.to+".pkr.hcl")
		s.Must(os.WriteFile(file, fmt.Appendf(nil, buildFormat, template, b.settings, b.from), 0o600))
		began := time.Now()
		out = run(bin+"/packer", "build", "-color=false", file)
		s.LogDuration("the build from "+b.from, began)
	}
	if want := "built from: debian web on-volume"; !strings.Contains(out, want) {
		t.Errorf("the last build does not say %q:\n%s", want, out)
	}
	for _, kind := range []string{"server", "volume", "keypair", "floating ip"} {
		s.Eventually("no "+kind+" is left", time.Minute, func() error {
			if left := s.StockClient(node, append(strings.Fields(kind), "list", "-f", "value")...); strings.TrimSpace(left) != "" {
				return fmt.Errorf("the project has %s", left)
			}
			return nil
		})
	}
}

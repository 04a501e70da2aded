package services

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
	"github.com/kilonova/kilonova/internal/testenv"
)

func TestMain(m *testing.M) { harness.Main(m) }

const (
	testLimit  = 90 * time.Minute
	memberName = "ada" // also names her project and is her password
)

// controller is a cluster, and one more host on which OpenStack's services run.
type controller struct {
	*harness.Cluster
	lan     harness.Network
	host    *lab.Host
	tree    string // the packages as they are installed, which nobody changes
	root    string // of the services' file system, as the host sees it
	address string // on the network "lan"
}

// newController starts the database and the broker, and follows the manual's page about them.
func newController(t *testing.T, nodes int) *controller {
	testenv.OnlyLong(t)
	harness.NeedHosts(t)
	tree, err := guest.BuildController(t.Context(), lab.CacheDir(), func(step string) { t.Log(step) })
	if err != nil {
		t.Fatal(err)
	}
	image := harness.BuildSSH(t)
	c := &controller{tree: tree, Cluster: harness.NewLongCluster(t, cloud.Options{Nodes: nodes, Outside: true, DiskMiB: 16 << 10}, testLimit)}
	c.lan = c.CreateCloudResources(image)
	c.host, err = c.Lab.AddHost(lab.HostOptions{Name: "controller"})
	c.Must(err)
	cidr, _ := c.Lab.GuestNetwork()
	c.root, c.address = filepath.Join(c.host.DataDir(), "root"), strings.TrimSuffix(cidr, "0/24")+"5"
	testdata, err := filepath.Abs("testdata")
	c.Must(err)
	_, err = c.host.Run(c.Ctx, "sh", testdata+"/mount.sh", tree, c.root, c.address, c.CAFile())
	c.Must(err)
	t.Cleanup(func() {
		if t.Failed() {
			out, _ := c.try("", `cd /var/log; for f in units/* heat/* trove/*; do echo "== $f"; grep -v ' INFO ' $f | tail -n 30; done`)
			t.Logf("the services' logs end with:\n%s", out)
		}
	})
	c.admin("systemctl restart mariadb rabbitmq-server")
	c.follow("controller.md", nil)
	c.admin(strings.ReplaceAll(`openstack project create NAME
		openstack user create --password NAME NAME
		openstack role add --project NAME --user NAME member`, "NAME", memberName))
	return c
}

// try runs a script on the controller with the credentials of a user, and returns its output.
func (c *controller) try(user, script string) (string, error) {
	password := user
	if name, secret := c.Administrator(); user == name {
		password = secret
	}
	out, err := c.host.Run(c.Ctx, "env", "-i", "PATH=/usr/local/bin:/usr/sbin:/usr/bin", "HOME=/root", "LANG=C.UTF-8", "PYTHONWARNINGS=ignore",
		"OS_AUTH_URL="+c.Nodes[0].URL()+"/identity/v3", "OS_USERNAME="+user, "OS_PASSWORD="+password, "OS_PROJECT_NAME="+user,
		"OS_USER_DOMAIN_ID=default", "OS_PROJECT_DOMAIN_ID=default", "chroot", c.root, "sh", "-exc", "cd; "+script)
	return strings.TrimSpace(out), err
}

func (c *controller) run(user, script string) string {
	c.T.Helper()
	out, err := c.try(user, script)
	if err != nil {
		c.T.Fatalf("%v\n%s", err, out)
	}
	return out
}

func (c *controller) admin(script string) string {
	c.T.Helper()
	name, _ := c.Administrator()
	return c.run(name, script)
}

func (c *controller) member(format string, args ...any) string {
	c.T.Helper()
	return c.run(memberName, fmt.Sprintf(format, args...))
}

// follow runs the shell blocks of a page of the manual with the lab's addresses. The pairs in more
// are further replacements.
func (c *controller) follow(page string, more []string) {
	c.T.Helper()
	text, err := os.ReadFile(filepath.Join("../../docs/operations", page))
	c.Must(err)
	blocks := regexp.MustCompile("(?s)```sh(\n.*?)```").FindAllStringSubmatch(string(text), -1)
	if len(blocks) == 0 {
		c.T.Fatalf("%s has no shell blocks", page)
	}
	addresses := strings.NewReplacer("\n   ", "\n", "https://192.0.2.11:8774", c.Nodes[0].URL(), "192.0.2.5", c.address)
	began := time.Now()
	for _, block := range blocks {
		c.admin(strings.NewReplacer(more...).Replace(addresses.Replace(block[1])))
	}
	c.LogDuration("the steps of "+page, began)
}

// step runs a subtest. Later steps depend on it, so the test ends if it fails.
func (c *controller) step(name string, test func()) {
	outer := c.T
	passed := outer.Run(name, func(t *testing.T) {
		c.T = t
		defer func() { c.T = outer }()
		test()
	})
	if !passed {
		outer.FailNow()
	}
}

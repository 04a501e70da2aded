package services

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/guest"
	"github.com/kilonova/kilonova/e2e/internal/harness"
	"github.com/kilonova/kilonova/e2e/internal/lab"
	"github.com/kilonova/kilonova/internal/testenv"
)

const (
	databaseLimit = 40 * time.Minute // for an emulated guest to boot and start its database

	// slowGuest adapts Trove's timeouts to an emulated guest, and its workers to two cores.
	slowGuest = `[DEFAULT]
state_change_wait_time = 1200
usage_timeout = 2400
command_process_timeout = 600
volume_format_timeout = 600
agent_call_low_timeout = 300
agent_call_high_timeout = 900
agent_heartbeat_expiry = 600
trove_api_workers = 1
trove_conductor_workers = 1
`

	// slowDocker gives the guest's Docker more than a minute to start the container. Trove has no
	// setting for that, but puts this file in front of the user data.
	slowDocker = `install -D /dev/stdin /etc/trove/cloudinit/postgresql.cloudinit <<'EOF'
#cloud-config
bootcmd:
- sed -i 's/docker.from_env()/docker.from_env(timeout=900)/' /usr/lib/python3/dist-packages/trove/guestagent/datastore/manager.py
EOF`
)

// troveTest has one database instance, "shop".
type troveTest struct {
	*controller
	project, token string // of the member
	instance       databaseInstance
}

type databaseInstance struct {
	Status          string
	OperatingStatus string `json:"operating_status"`
	Volume          struct{ Size int }
	Addresses       []struct{ Type, Address string }
}

// A member of a project asks Trove for PostgreSQL and writes a row. The row is still there, and the
// database has not restarted, after its volume has grown and after its server has moved.
func TestTrove(t *testing.T) {
	testenv.OnlyLong(t)
	image, err := guest.BuildTrove(t.Context(), lab.CacheDir(), func(step string) { t.Log(step) })
	if err != nil {
		t.Fatal(err)
	}
	c := &troveTest{controller: newController(t, 2)}
	_, err = c.host.Run(c.Ctx, "sh", "-ec", `touch "$2"; mount --bind -r "$1" "$2"`, "-", image, c.root+"/root/trove.qcow2")
	c.Must(err)
	c.follow("trove.md", []string{"[DEFAULT]\n", slowGuest})
	c.admin(slowDocker)
	c.Kilonova(c.Nodes[0], "flavor", "create", "database", "--vcpus", "1", "--ram", "1024", "--disk", "3")
	network := c.member(`exec 3>&1 >&2
		openstack network create -f value -c id private >&3
		openstack subnet create --network private --subnet-range 10.0.0.0/24 private
		openstack router create --external-gateway lan private
		openstack router add subnet private private`)
	c.token, c.project, _ = strings.Cut(c.member("openstack token issue -f value -c id -c project_id"), "\n")
	before := c.resources()
	const query = "SELECT item, pg_postmaster_start_time() FROM orders"
	var row string
	c.step("create", func() {
		c.member("openstack database instance create shop --datastore postgresql --flavor database --size 1 "+
			"--nic net-id=%s --is-public --databases shop --users ada:secret", network)
		c.awaitHealthy(1)
		c.Eventually("the agent has created the user", harness.WaitLimit, func() error {
			time.Sleep(5 * time.Second)
			_, err := c.trySQL("CREATE SCHEMA ada")
			return err
		})
		c.sql("CREATE TABLE orders (item text); INSERT INTO orders VALUES ('telescope')")
		if row = c.sql(query); !strings.HasPrefix(row, "telescope|") {
			c.T.Fatalf("the row is %q", row)
		}
	})
	c.step("resize the volume", func() {
		c.member("openstack database instance resize volume shop 2")
		c.awaitHealthy(2)
		size := strings.Fields(c.inGuest("df -m --output=size /var/lib/postgresql"))
		if mib, _ := strconv.Atoi(size[len(size)-1]); mib < 1900 {
			c.T.Errorf("the database's file system has %v MiB", size)
		}
		if got := c.sql(query); got != row {
			c.T.Errorf("the row is %q, and was %q", got, row)
		}
	})
	c.step("migrate live", func() {
		from := c.server()
		c.Kilonova(c.Nodes[0], "server", "migrate", "--live", "--wait", from.ID)
		if to := c.server(); to.Host == from.Host {
			c.T.Fatalf("the server is still on %s", to.Host)
		}
		if got := c.sql(query); got != row {
			c.T.Errorf("the row is %q, and was %q", got, row)
		}
		c.sql("INSERT INTO orders VALUES ('lens')")
		c.awaitHealthy(2)
	})
	c.step("delete", func() {
		c.member("openstack database instance delete shop")
		c.awaitResources(before)
	})
}

// awaitHealthy waits until Trove reports a working database with a volume of that size. It uses
// HTTP, because the client takes seconds of CPU time for each request.
func (c *troveTest) awaitHealthy(gib int) {
	c.T.Helper()
	request, err := http.NewRequestWithContext(c.Ctx, http.MethodGet, fmt.Sprintf("http://%s:8779/v1.0/%s/instances", c.host.Address(), c.project), nil)
	c.Must(err)
	request.Header.Set("X-Auth-Token", c.token)
	request.Header.Set("Accept", "application/json")
	c.Eventually("the database is healthy", databaseLimit, func() error {
		time.Sleep(5 * time.Second)
		response, err := c.HTTPClient().Do(request)
		c.Must(err)
		defer response.Body.Close()
		var list struct{ Instances []databaseInstance }
		if c.Must(json.NewDecoder(response.Body).Decode(&list)); len(list.Instances) != 1 {
			c.T.Fatalf("Trove answers %s with %+v", response.Status, list)
		}
		c.instance = list.Instances[0]
		if c.instance.Status == "ERROR" {
			c.T.Error(c.member("openstack database instance show shop"))
			c.T.Fatal(c.inGuest("tail -n 60 /var/log/trove/trove-guestagent.log"))
		}
		if c.instance.Status != "ACTIVE" || c.instance.OperatingStatus != "HEALTHY" || c.instance.Volume.Size != gib {
			return fmt.Errorf("it is %+v", c.instance)
		}
		return nil
	})
}

func (c *troveTest) sql(statements string) string {
	c.T.Helper()
	out, err := c.trySQL(statements)
	c.Must(err)
	return out
}

// trySQL runs PostgreSQL's client outside the cluster, against the instance's floating IP.
func (c *troveTest) trySQL(statements string) (string, error) {
	for _, a := range c.instance.Addresses {
		if a.Type == "public" {
			out, err := c.Lab.Outside().Run(c.Ctx, "env", "-i", "PGPASSWORD=secret", "PGCONNECT_TIMEOUT=120", "/usr/sbin/chroot", c.tree,
				"/usr/lib/postgresql/15/bin/psql", "-h", a.Address, "-U", "ada", "-qAt", "-c", statements, "shop")
			if err != nil {
				return "", fmt.Errorf("%w: %s", err, out)
			}
			return strings.TrimSpace(out), nil
		}
	}
	return "", fmt.Errorf("the instance has no public address: %+v", c.instance)
}

// server returns the server behind the instance, which only administrators see.
func (c *troveTest) server() harness.Server {
	c.T.Helper()
	var list struct{ Servers []harness.Server }
	if c.Must(c.Get(c.Ctx, c.Nodes[0], "/compute/v2.1/servers/detail?all_tenants=1", &list)); len(list.Servers) != 1 {
		c.T.Fatalf("the servers are %+v", list.Servers)
	}
	return list.Servers[0]
}

func (c *troveTest) inGuest(command string) string {
	c.T.Helper()
	out, err := c.Nodes[0].KilonovaOutside(c.Ctx, "server", "exec", c.server().ID, "--timeout", "5m", "--", "sh", "-c", command).CombinedOutput()
	if err != nil {
		c.T.Fatalf("run %q in the guest: %v: %s", command, err, out)
	}
	return string(out)
}

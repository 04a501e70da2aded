package events

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/kilonova/kilonova/client"
	"github.com/kilonova/kilonova/client/cloudconfig"
	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/e2e/internal/localcluster"
	"github.com/kilonova/kilonova/e2e/internal/testlogin"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/internal/testenv"
)

// testCluster is three processes and a client of their API. Its methods fail the test.
type testCluster struct {
	*localcluster.Cluster
	t      *testing.T
	binary string
	client *http.Client
	admin  cloudconfig.Cloud
}

func newCluster(t *testing.T, flags ...string) *testCluster {
	c := &testCluster{t: t, binary: testenv.Binary(t)}
	dir, err := os.MkdirTemp("", "events") // the name of a test is too long for a socket's path
	c.must(err)
	t.Cleanup(func() { os.RemoveAll(dir) })
	c.Cluster, err = localcluster.New(localcluster.Options{Binary: c.binary, Dir: dir, Name: "node", Flags: flags})
	c.must(err)
	t.Cleanup(func() { c.must(c.Close()) })
	c.must(c.Form(t.Context()))
	admin, err := testlogin.Read(c.CloudsFile())
	c.must(err)
	c.admin = *admin
	transport := &http.Transport{TLSClientConfig: admin.TLS.Clone(), ForceAttemptHTTP2: true}
	c.client = &http.Client{Timeout: 3 * time.Minute, Transport: transport}
	return c
}

func (c *testCluster) must(err error) {
	c.t.Helper()
	if err != nil && c.Cluster != nil {
		err = c.WithLogs(err)
	}
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *testCluster) eventually(try func() error) {
	c.t.Helper()
	c.must(localcluster.Poll(c.t.Context(), func() error {
		err := try()
		if err != nil {
			time.Sleep(200 * time.Millisecond) // most tries start a process
		}
		return err
	}))
}

func (c *testCluster) run(n *localcluster.Node, stdin string, args ...string) (string, error) {
	cmd := exec.CommandContext(c.t.Context(), c.binary, append(args, "--data-dir", n.Dir)...)
	var stderr bytes.Buffer
	cmd.Stdin, cmd.Stderr = strings.NewReader(stdin), &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("kilonova %s: %w: %s", strings.Join(args, " "), err, &stderr)
	}
	return string(out), nil
}

// kilonova runs a command on a node's local socket.
func (c *testCluster) kilonova(n *localcluster.Node, stdin string, args ...string) string {
	c.t.Helper()
	out, err := c.run(n, stdin, args...)
	c.must(err)
	return out
}

// leaderAndOther waits until all nodes vote, so that the cluster survives the loss of its leader.
func (c *testCluster) leaderAndOther() (leader, other *localcluster.Node) {
	c.eventually(func() error {
		list, err := c.run(c.Nodes[0], "", "node", "list")
		if err != nil || strings.Count(list, " voter ") != 2 {
			return fmt.Errorf("not all nodes vote: %s, %v", list, err)
		}
		for _, n := range c.Nodes {
			if regexp.MustCompile(n.Name + ` .* leader `).MatchString(list) {
				leader = n
			} else {
				other = n
			}
		}
		if leader == nil {
			return fmt.Errorf("there is no leader: %s", list)
		}
		return nil
	})
	return leader, other
}

// follow runs "kilonova events --follow" until the test ends, and returns the file with its output.
func (c *testCluster) follow(flags ...string) string {
	out, err := os.CreateTemp(c.t.TempDir(), "follow"+flags[0])
	c.must(err)
	defer out.Close()
	cmd := exec.CommandContext(c.t.Context(), c.binary, append([]string{"events", "--follow", "--after", "0", "-o", "json"}, flags...)...)
	cmd.Env = append(os.Environ(), "OS_CLIENT_CONFIG_FILE="+c.CloudsFile())
	cmd.Stdout, cmd.Stderr, cmd.SysProcAttr = out, c.t.Output(), &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	c.must(cmd.Start())
	c.t.Cleanup(func() { _ = cmd.Wait() }) // the end of the test's context has killed it
	c.eventually(func() error {
		if printed, err := os.ReadFile(out.Name()); len(printed) == 0 {
			return fmt.Errorf("the command has printed nothing: %v", err)
		}
		return nil
	})
	return out.Name()
}

func summaries(events []cluster.EventJSON) (lines []string) {
	for _, e := range events {
		lines = append(lines, strings.Join(strings.Fields(e.Action+" "+e.Result+" "+e.Object.Name+" "+e.User.Name), " "))
	}
	return lines
}

// await waits until a node lists events with these summaries, and returns all its events.
func (c *testCluster) await(n *localcluster.Node, want ...string) (events []cluster.EventJSON) {
	c.t.Helper()
	c.eventually(func() error {
		out, err := c.run(n, "", "events", "--after", "0", "-o", "json")
		if events = nil; err == nil {
			err = json.Unmarshal([]byte(out), &events)
		}
		for _, line := range want {
			if got := summaries(events); err != nil || !slices.Contains(got, line) {
				return fmt.Errorf("%s lacks %q among %q: %v", n.Name, line, got, err)
			}
		}
		return nil
	})
	return events
}

// open sends a request with headers in pairs, and checks that it succeeds with the status.
func (c *testCluster) open(n *localcluster.Node, method, path, body string, status int, headers ...string) *http.Response {
	c.t.Helper()
	conn := client.Conn{Base: n.URL(), HTTP: c.client}
	res, err := conn.Open(c.t.Context(), method, path, clusterapi.Bytes(body), headers...)
	if err == nil && res.StatusCode != status {
		err = fmt.Errorf("the status is %s, want %d", res.Status, status)
	}
	c.must(client.Doing(method+" "+path, err))
	return res
}

// call sends a request, and returns the first ID in the response.
func (c *testCluster) call(n *localcluster.Node, token, method, path, body string, status int) (id string) {
	c.t.Helper()
	media := "application/json"
	if strings.HasSuffix(path, "/file") {
		media = "application/octet-stream"
	}
	res := c.open(n, method, path, body, status, "X-Auth-Token", token, "Content-Type", media, "OpenStack-API-Version", "compute 2.37")
	defer res.Body.Close()
	text, err := io.ReadAll(res.Body)
	c.must(err)
	if m := regexp.MustCompile(`"id": ?"([^"]+)"`).FindSubmatch(text); m != nil {
		id = string(m[1])
	}
	return id
}

// loginAs returns a user's token for the project admin.
func (c *testCluster) loginAs(n *localcluster.Node, user, password string) (token string, err error) {
	settings := c.admin
	settings.Auth.Username, settings.Auth.Password = user, password
	login, err := testlogin.At(c.t.Context(), c.client, n.URL(), settings)
	if err != nil {
		return "", err
	}
	return login.Provider.Token(), nil
}

func (c *testCluster) login(n *localcluster.Node) string {
	token, err := c.loginAs(n, c.admin.Auth.Username, c.admin.Auth.Password)
	c.must(err)
	return token
}

func (c *testCluster) createServer(n *localcluster.Node, token string) (id string) {
	flavor := c.call(n, token, "POST", "/compute/v2.1/flavors", `{"flavor":{"name":"events","vcpus":1,"ram":64,"disk":1}}`, http.StatusOK)
	image := c.call(n, token, "POST", "/image/v2/images", `{"name":"disk","disk_format":"raw","container_format":"bare"}`, http.StatusCreated)
	c.call(n, token, "PUT", "/image/v2/images/"+image+"/file", strings.Repeat("kilonova", 8192), http.StatusNoContent)
	body := fmt.Sprintf(`{"server":{"name":"web","imageRef":%q,"flavorRef":%q,"networks":"none"}}`, image, flavor)
	return c.call(n, token, "POST", "/compute/v2.1/servers", body, http.StatusAccepted)
}

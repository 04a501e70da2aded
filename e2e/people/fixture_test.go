package people

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/e2e/internal/localcluster"
	"github.com/kilonova/kilonova/internal/testenv"
)

const unauthorized = "requires authentication"

// person runs the command line with a home directory of their own.
type person struct {
	t       *testing.T
	cluster *localcluster.Cluster
	env     []string
}

// newAdmin starts a cluster with the project shop, and returns its administrator.
func newAdmin(t *testing.T, flags ...string) *person {
	testenv.Slow(t)
	dir, err := os.MkdirTemp("", "kn") // t.TempDir is too long for the paths of the nodes' sockets.
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	c, err := localcluster.New(localcluster.Options{Binary: testenv.Binary(t), Dir: dir, Name: "n", Flags: flags})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	if err := c.Form(t.Context()); err != nil {
		t.Fatal(c.WithLogs(err))
	}
	admin := (&person{t: t, cluster: c}).other()
	admin.env = append(admin.env, "OS_CLIENT_CONFIG_FILE="+c.CloudsFile())
	admin.does("project create shop")
	return admin
}

func (p *person) other() *person {
	return &person{t: p.t, cluster: p.cluster, env: []string{"HOME=" + p.t.TempDir()}}
}

// try runs the words of a command and then further arguments. It returns all output.
func (p *person) try(stdin, command string, args ...string) (string, error) {
	cmd := exec.CommandContext(p.t.Context(), testenv.Binary(p.t), slices.Concat(strings.Fields(command), args)...)
	cmd.Env, cmd.Stdin = p.env, strings.NewReader(stdin)
	out, err := cmd.CombinedOutput()
	if err != nil {
		err = fmt.Errorf("kilonova %s %q: %w: %s", command, args, err, bytes.TrimSpace(out))
	}
	return string(out), err
}

func (p *person) must(out string, err error) string {
	if p.t.Helper(); err != nil {
		p.t.Fatal(err)
	}
	return out
}

func (p *person) does(command string, args ...string) string {
	p.t.Helper()
	return p.must(p.try("", command, args...))
}

// says checks that a command succeeds and prints the words.
func (p *person) says(words, command string, args ...string) {
	if p.t.Helper(); !strings.Contains(p.does(command, args...), words) {
		p.t.Errorf("kilonova %s does not say %q:\n%s", command, words, p.does(command, args...))
	}
}

// refusal returns a check that a command fails with the words.
func (p *person) refusal(words string) func(string, error) {
	return func(out string, err error) {
		if p.t.Helper(); err == nil || !strings.Contains(out, words) {
			p.t.Errorf("want a refusal with %q, got %v: %s", words, err, out)
		}
	}
}

// eventually waits until the output of a command, which may fail, has the words.
func (p *person) eventually(words, command string) {
	p.t.Helper()
	p.must("", localcluster.Poll(p.t.Context(), func() error {
		if out, _ := p.try("", command); !strings.Contains(out, words) {
			return fmt.Errorf("kilonova %s does not say %q:\n%s", command, words, out)
		}
		return nil
	}))
}

// logIn logs in at a node that is not the first leader.
func (p *person) logIn(name, password string, args ...string) (string, error) {
	ca := filepath.Join(p.cluster.Nodes[0].Dir, "ca.pem")
	return p.try(password, "login --password-file -", append([]string{p.cluster.Nodes[1].Addr, "--ca-file", ca, "--user", name}, args...)...)
}

// passwordStatus returns the status of one login to the domain corp. The command line would retry a 429.
func (p *person) passwordStatus(name, password string) int {
	ca, err := os.ReadFile(filepath.Join(p.cluster.Nodes[0].Dir, "ca.pem"))
	p.must("", err)
	config := &tls.Config{RootCAs: x509.NewCertPool()}
	config.RootCAs.AppendCertsFromPEM(ca)
	client := http.Client{Transport: &http.Transport{TLSClientConfig: config, DisableKeepAlives: true}}
	body := fmt.Sprintf(`{"auth":{"identity":{"methods":["password"],"password":{"user":{"name":%q,"domain":{"name":"corp"},"password":%q}}}}}`, name, password)
	res, err := client.Post("https://"+p.cluster.Nodes[1].Addr+":8774/identity/v3/auth/tokens", "application/json", strings.NewReader(body))
	p.must("", err)
	defer res.Body.Close()
	return res.StatusCode
}

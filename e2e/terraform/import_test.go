package terraform

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/crypto/ssh"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/guest"
	"github.com/kilonova/kilonova/e2e/internal/harness"
	"github.com/kilonova/kilonova/internal/testenv"
)

const (
	shopID         = "5b0c7e1d9a3f4c2e8d6b1a0f7e3c9d24"
	neutronDefault = "0e6f3b52-7c1d-4a89-b3e4-92d5c8a7f160" // an ID that does not follow from the project's
	memberPassword = "a member's long password"
)

func newGuestSite(t *testing.T, name string, image guest.Small) *site {
	s := &site{Cluster: harness.NewLongCluster(t, cloud.Options{Nodes: 1, Outside: true}, timeout), name: name}
	s.CreateClosedCloudResources(image)
	s.post("/identity/v3/users", "user", harness.Object{"name": "ann", "password": memberPassword})
	return s
}

func (s *site) post(path, key string, body harness.Object) {
	s.T.Helper()
	s.Must(s.Do(s.Ctx, s.Nodes[0], cloud.Request{Method: http.MethodPost, Path: path, Body: harness.Object{key: body}}, nil, http.StatusOK, http.StatusCreated))
}

// floatingIPs returns the addresses by their descriptions.
func (s *site) floatingIPs() map[string]string {
	var found struct {
		FloatingIPs []struct {
			Description string
			Address     string `json:"floating_ip_address"`
		}
	}
	s.Must(s.Get(s.Ctx, s.Nodes[0], harness.NetworkAPI+"floatingips", &found))
	all := map[string]string{}
	for _, f := range found.FloatingIPs {
		all[f.Description] = f.Address
	}
	return all
}

// says waits until a command succeeds through SSH, and returns its output.
func (s *site) says(address string, key ssh.Signer, command string) (out string) {
	s.T.Helper()
	s.Eventually(fmt.Sprintf("%q at %s", command, address), harness.BootLimit, func() (err error) {
		if out, err = s.SSH(guest.SSHUser, address, key, command); err != nil {
			err = fmt.Errorf("%w: %s", err, out)
		}
		return err
	})
	return out
}

// hostKey returns the fingerprint of the key that an SSH server presents.
func (s *site) hostKey(address string) (fingerprint string) {
	s.T.Helper()
	conn, err := s.Lab.Outside().Dial(address+":22", time.Minute)
	s.Must(err)
	defer conn.Close()
	_, _, _, err = ssh.NewClientConn(conn, address, &ssh.ClientConfig{HostKeyCallback: func(_ string, _ net.Addr, key ssh.PublicKey) error {
		fingerprint = ssh.FingerprintSHA256(key)
		return io.EOF
	}})
	if fingerprint == "" {
		s.T.Fatalf("%s presents no host key: %v", address, err)
	}
	return fingerprint
}

// balances returns an error unless a load balancer's address leads to the server web.
func (s *site) balances(address string) error {
	conn, err := s.Lab.Outside().Dial(address+":80", 3*time.Second)
	if err != nil {
		return err
	}
	defer conn.Close()
	s.Must(conn.SetDeadline(time.Now().Add(10 * time.Second)))
	if got, err := io.ReadAll(conn); !strings.HasPrefix(string(got), "web") {
		return fmt.Errorf("it answers %q and %v", got, err)
	}
	return nil
}

// A member's Terraform builds a project with real guests, and an administrator moves that to another cloud. The plan
// is then empty, the guests have their data and host keys, and the floating IPs answer only there.
func TestImportProject_LeavesNothingToPlan(t *testing.T) {
	testenv.Slow(t)
	testenv.NeedRoot(t)
	needTools(t.Context(), t)
	image := harness.BuildSSH(t)
	old, here := newGuestSite(t, "old", image), newGuestSite(t, "here", image)
	// Only an import gives a project of Kilonova a default group like Neutron's.
	old.post("/cluster/v1/project-imports", "project_import", harness.Object{
		"step": "complete", "source": harness.Object{"project": harness.Object{"id": shopID, "name": "shop", "default_group": neutronDefault}},
	})
	old.run("role", "add", "member", "--user", "ann", "--project", "shop")
	key := old.NewKeyPair("unused")
	w := newWorkspace(old.Ctx, t, filepath.Join("testdata", "imported"), cloudsOf(t, old.CloudsFile(), "ann", memberPassword, "shop"))
	w.set(map[string]any{
		"image_file": image.DiskQcow2, "public_image": harness.GuestImage, "flavor": harness.SmallFlavor,
		"public_key": strings.TrimSpace(string(ssh.MarshalAuthorizedKey(key.PublicKey()))),
	})
	w.plan()
	w.apply()

	const booted = "ls -d /mnt/keys-?* && grep -q /etc/dropbear /proc/mounts"
	was, hostKeys := old.floatingIPs(), map[string]string{}
	for _, name := range []string{"web", "db"} {
		old.says(was[name], key, booted+" && echo data-"+name+" >/mnt/data")
		hostKeys[name] = old.hostKey(was[name])
		old.says(was[name], key, "sync")
	}
	old.says(was["web"], key, "test -b /dev/vdb && echo data-volume | dd of=/dev/vdb bs=1M seek=900 && sync")
	old.Eventually("the source's load balancer answers", time.Minute, func() error { return old.balances(was["front"]) })

	move := []string{"import", "project", "openstack://old", "shop", "--shutdown", "--yes", "--temp-dir", t.TempDir()}
	here.runWith(old, move...)
	here.run("role", "add", "member", "--user", "ann", "--project", "shop")
	here.runWith(old, move...) // It adds the key pair.

	w.env = append(w.env, "OS_CLIENT_CONFIG_FILE="+cloudsOf(t, here.CloudsFile(), "ann", memberPassword, "shop"))
	if todo := w.plan(); len(todo) > 0 {
		t.Errorf("the plan is not empty:\n%s", w.tofu("show", "-no-color", planFile))
	}
	here.Must(here.Get(here.Ctx, here.Nodes[0], harness.NetworkAPI+"security-groups/"+neutronDefault, new(any)))
	now := here.floatingIPs()
	for name, want := range hostKeys {
		if got := here.says(now[name], key, booted+" && cat /mnt/data"); !strings.Contains(got, "data-"+name) {
			t.Errorf("the root disk of %s has %q", name, got)
		}
		if got := here.hostKey(now[name]); got != want {
			t.Errorf("the host key of %s was %s, and is %s", name, want, got)
		}
	}
	if got := here.says(now["web"], key, "dd if=/dev/vdb bs=1M skip=900 count=1 2>/dev/null | head -c 11"); got != "data-volume" {
		t.Errorf("the volume has %q", got)
	}
	here.Eventually("the load balancer answers", time.Minute, func() error { return here.balances(now["front"]) })
	for name, address := range was {
		if out, err := old.Lab.Outside().Run(old.Ctx, "busybox", "ping", "-c", "1", "-W", "2", address); err == nil {
			t.Errorf("the floating IP of %s still answers at the source: %s", name, out)
		}
	}
}

package ops

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/harness"
	"github.com/kilonova/kilonova/internal/testenv"
)

// A healthy cluster passes, and an interrupted verification cleans up. A wrong MTU on a host and on a path,
// a slow pool and a dead guest link are then each blamed on their host.
// Without a quorum, a support bundle has that report.
func TestVerify_FindsPlantedFaults(t *testing.T) {
	testenv.OnlyLong(t)
	testenv.NeedPrograms(t, "mkfs.xfs", "fsfreeze")
	s := harness.NewCluster(t, cloud.Options{Nodes: 3})
	s.CreateGuestResources(harness.BuildSmall(t))
	n1, n2, n3 := s.Nodes[0], s.Nodes[1], s.Nodes[2]
	target := filepath.Join(s.Lab.Dir(), "backups")
	s.Must(os.Mkdir(target, 0o700))
	var added struct {
		RecoveryKey string `json:"recovery_key"`
	}
	s.Must(json.Unmarshal([]byte(s.Kilonova(n1, "backup", "target", "add", "nas", "--dir", target, "-o", "json")), &added))
	s.Must(os.WriteFile(target+".data", []byte("#!/bin/sh\n# planted-user-data\n"), 0o600))
	s.BootGuest("bystander", n1, "--user-data", target+".data")
	s.BootGuest("neighbour", n2)
	before := inventory(s)

	findings, err := verifies(s)
	for _, want := range []string{"ok link private networks", "ok link network lan", "ok migration " + n3.Name() + " to " + n1.Name(), "ok backup nas",
		"ok firmware " + n2.Name(), "ok rebuild pool local"} {
		if err != nil || !slices.Contains(findings, want) {
			t.Errorf("a healthy cluster lacks the finding %q (%v)", want, err)
		}
	}
	verifiesAFailover(s)
	interrupted := n1.KilonovaOutside(s.Ctx, "cluster", "verify")
	s.Must(interrupted.Start())
	s.Eventually("a test guest exists", harness.ActLimit, func() error {
		_, err := n1.Kilonova(s.Ctx, "node", "guest", "console-log", "kilonova-verify-"+n1.Name())
		return err
	})
	s.Must(interrupted.Process.Signal(syscall.SIGINT))
	if err := interrupted.Wait(); err == nil || inventory(s) != before {
		t.Errorf("an interrupted verification ended with %v, and left\n%s\nof\n%s", err, inventory(s), before)
	}

	runOn(s, n1, "ip link set eth0 mtu 1400")
	runOn(s, n2, "nft 'add table inet narrow; add chain inet narrow in { type filter hook input priority 0; }; "+
		"add rule inet narrow in udp dport 4789 meta length > 1300 drop'") // No host can see such a switch port.
	s.Eventually("the node reports its MTU", harness.ActLimit, func() error {
		if shown := s.Kilonova(n1, "node", "show", n1.Name(), "-o", "json"); !strings.Contains(shown, `"tunnel_mtu": 1400`) {
			return errors.New(shown)
		}
		return nil
	})
	s.Must(n3.Host.UnplugGuests())
	thaw := slowPool(s, n1)
	findings, err = verifies(s)
	thaw()
	want := []string{"failed link private networks on " + n1.Name(), "failed link private networks on " + n2.Name(),
		"failed link network lan on " + n3.Name()}
	if slow := " disk slow on " + n1.Name(); !slices.Contains(findings, "failed"+slow) && !slices.Contains(findings, "warning"+slow) {
		t.Error("the slow pool was not found")
	}
	got := slices.DeleteFunc(findings, func(f string) bool {
		return !strings.HasPrefix(f, "failed link")
	})
	if err == nil || !slices.Equal(got, want) || inventory(s) != before {
		t.Errorf("the failures are %q (%v), want %q; it left\n%s", got, err, want, inventory(s))
	}
	bundlesWithoutAQuorum(s, added.RecoveryKey, "planted-user-data", "PRIVATE KEY")
}

// verifiesAFailover cuts a host's power and restores it when the command asks for that.
func verifiesAFailover(s *harness.Cluster) {
	n1, n2, n3 := s.Nodes[0], s.Nodes[1], s.Nodes[2]
	if out, err := n1.KilonovaOutside(s.Ctx, "cluster", "verify", "--failover", n2.Name()).Output(); err == nil || !bytes.Contains(out, []byte("would hit the servers")) {
		s.T.Errorf("a power cut under another server was not refused: %s", out)
	}
	cmd := n1.KilonovaOutside(s.Ctx, "cluster", "verify", "--failover", n3.Name())
	out, err := cmd.StdoutPipe()
	s.Must(errors.Join(err, cmd.Start()))
	var all string
	for lines := bufio.NewScanner(out); lines.Scan(); all += lines.Text() + "\n" {
		if s.T.Log(lines.Text()); strings.HasPrefix(lines.Text(), "Cut the power") {
			s.Must(n3.Host.PowerCut())
		} else if strings.HasPrefix(lines.Text(), "Power ") {
			s.Must(n3.PowerOn(s.Ctx))
		}
	}
	if err := cmd.Wait(); err != nil || !strings.Contains(all, "ok       failover, ") || !strings.Contains(all, "ok       boot, ") {
		s.T.Errorf("the failover check ended with %v", err)
	}
}

// verifies returns the result, the check and the subject of each finding.
func verifies(s *harness.Cluster) (findings []string, err error) {
	began, cmd := time.Now(), s.Nodes[0].KilonovaOutside(s.Ctx, "cluster", "verify", "-o", "json")
	cmd.Stderr = s.T.Output()
	out, err := cmd.Output()
	s.LogDuration("the verification", began)
	var report struct {
		Findings []struct{ Result, Check, Subject, Detail, Cure string }
	}
	s.Must(json.Unmarshal(out, &report))
	for _, f := range report.Findings {
		if findings = append(findings, f.Result+" "+f.Check+" "+f.Subject); f.Result == "failed" && f.Cure == "" {
			s.T.Errorf("%+v has no cure", f)
		}
		if err == nil && strings.Contains(f.Detail, "could not be measured") {
			s.T.Errorf("a healthy cluster has %+v", f)
		}
	}
	return findings, err
}

// inventory lists the IDs of all that a verification creates.
func inventory(s *harness.Cluster) (all string) {
	for path := range strings.FieldsSeq(`/identity/v3/projects /identity/v3/users /compute/v2.1/servers?all_tenants=1 /compute/v2.1/flavors?is_public=none
		/network/v2.0/networks /network/v2.0/ports /image/v2/images?visibility=all /volume/v3/volumes?all_tenants=1 /cluster/v1/backups`) {
		var got struct {
			Projects, Users, Servers, Flavors, Networks, Ports, Images, Volumes, Backups []struct{ ID string }
		}
		s.Must(s.Get(s.Ctx, s.Nodes[0], path, &got))
		for _, one := range slices.Concat(got.Projects, got.Users, got.Servers, got.Flavors, got.Networks, got.Ports, got.Images, got.Volumes, got.Backups) {
			all += path + " " + one.ID + "\n"
		}
	}
	return all
}

func runOn(s *harness.Cluster, n *cloud.Node, script string) string {
	s.T.Helper()
	out, err := n.Host.Run(s.Ctx, "sh", "-ec", script)
	s.Must(err)
	return out
}

// slowPool adds a pool whose file system is frozen for 2 s at a time, until thaw is called.
func slowPool(s *harness.Cluster, n *cloud.Node) (thaw func()) {
	image, dir := filepath.Join(s.T.TempDir(), "slow"), "/run/slow"
	runOn(s, n, "mkfs.xfs -q -d file,size=4g,name="+image+"; mkdir "+dir+"; mount -o loop "+image+" "+dir)
	s.Kilonova(n, "pool", "add", "slow", "--dir", dir, "--node", n.Name())
	done := make(chan error, 1)
	go func() {
		_, err := n.Host.Run(context.WithoutCancel(s.Ctx), "sh", "-ec", "until [ -e "+image+".stop ]; do fsfreeze -f "+dir+"; sleep 2; fsfreeze -u "+dir+"; done")
		done <- err
	}()
	thaw = sync.OnceFunc(func() { s.Must(errors.Join(os.WriteFile(image+".stop", nil, 0o600), <-done)) })
	s.T.Cleanup(thaw)
	return thaw
}

func bundlesWithoutAQuorum(s *harness.Cluster, secrets ...string) {
	n1, file := s.Nodes[0], filepath.Join(s.T.TempDir(), "bundle.tar.gz")
	password := runOn(s, n1, "sed -n 's/^ *password: *//p' "+filepath.Join(n1.Host.DataDir(), "clouds.yaml")+" | head -1")
	s.Must(errors.Join(s.Nodes[1].Host.PowerCut(), s.Nodes[2].Host.PowerCut()))
	s.Kilonova(n1, "support-bundle", file)
	text, err := exec.Command("tar", "--extract", "--to-stdout", "--file", file).Output()
	s.Must(err)
	for _, want := range []string{"Small frames pass between it", "<domain type=", `"raft":`, "server.create"} {
		if !bytes.Contains(text, []byte(want)) {
			s.T.Errorf("the bundle lacks %q; its end is %s", want, text[max(0, len(text)-2000):])
		}
	}
	for _, secret := range append(secrets, strings.Trim(password, "\"' \n")) {
		if bytes.Contains(text, []byte(secret)) {
			s.T.Errorf("the bundle has the secret %q", secret)
		}
	}
}

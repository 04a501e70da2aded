package libvirt

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/google/uuid"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

// With the user and the sandbox that a distribution gives QEMU, a guest's has no user's rights but that one's, no capability, no way to get any, and
// a filter of system calls, and the host says so. Where libvirt is told to run it as root, the host says that.
func TestQEMU_HasTheRightsThatItsHostTells(t *testing.T) {
	needQEMU(t)
	for name, h := range map[string]*host{"the distribution's user": &strict, "root": &shared} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t, h.get(t), defaultURI)
			g := r.guest(t)
			g.Stamp = virt.Stamp{Cluster: testCluster, Instance: cluster.InstanceID(uuid.NewString()), Generation: 1, Epoch: 1}
			boot(t, r, g)
			has := processRights(t, qemuProcess(t, string(g.Stamp.Instance)))
			tells, err := r.Driver.Host(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			if asRoot := has["Uid"] == "0"; asRoot != tells.AsRoot || asRoot != (h == &shared) {
				t.Errorf("QEMU's user is %s, and the host tells that it is root: %t", has["Uid"], tells.AsRoot)
			}
			if filtered := has["Seccomp"] == "2"; filtered == tells.Unfiltered || !filtered {
				t.Errorf("QEMU's seccomp mode is %s, and the host tells that it has no filter: %t", has["Seccomp"], tells.Unfiltered)
			}
			if has["NoNewPrivs"] != "1" {
				t.Errorf("QEMU may gain privileges: %v", has)
			}
			if !tells.AsRoot && strings.Trim(has["CapEff"]+has["CapPrm"], "0") != "" {
				t.Errorf("QEMU has capabilities: %v", has)
			}
		})
	}
}

// processRights reads what a process may do: the first word of each line of its status.
func processRights(t *testing.T, pid int) map[string]string {
	t.Helper()
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		t.Fatal(err)
	}
	has := map[string]string{}
	for line := range strings.Lines(string(text)) {
		key, values, _ := strings.Cut(line, ":")
		if first := strings.Fields(values); len(first) > 0 {
			has[key] = first[0]
		}
	}
	return has
}

// The sandbox is asked for by an option of its own, whatever a name or a file is called.
func TestSandboxLine_ReadsTheOptionAlone(t *testing.T) {
	for line, want := range map[string]bool{
		"/usr/bin/qemu-system-x86_64 \\\n-name guest=a \\\n-sandbox on,obsolete=deny,spawn=deny \\\n-device x\n": true,
		"qemu-system-x86_64 -sandbox on":             true,
		"qemu-system-x86_64 -sandbox off -msg on":    false,
		"qemu-system-x86_64 -name on,-sandbox":       false,
		"qemu-system-x86_64 -sandbox":                false,
		"qemu-system-x86_64 -name only -sandbox onX": false,
		"": false,
	} {
		if got := sandboxLine(line); got != want {
			t.Errorf("%q: %t", line, got)
		}
	}
}

func FuzzSandboxLine(f *testing.F) {
	f.Add("qemu -sandbox on,spawn=deny")
	f.Add("-sandbox")
	f.Add("\\\n \t")
	f.Fuzz(func(t *testing.T, line string) {
		if sandboxLine(line) && !sandboxLine("qemu "+line+" -name x") {
			t.Errorf("%q has a sandbox, and with more beside it none", line)
		}
	})
}

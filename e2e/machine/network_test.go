package machine

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/e2e/internal/guest"
	"github.com/kilonova/kilonova/e2e/internal/lab"
	"github.com/kilonova/kilonova/internal/testenv"
)

// networkModules are loaded beforehand, because the machine has no modprobe for the kernel to call.
var networkModules = strings.Fields(`veth tun vxlan br_netfilter sch_ingress sch_tbf cls_u32 act_mirred xfrm_user nf_conntrack_netlink
	nf_tables nft_ct nft_connlimit nft_limit nft_numgen nft_hash nft_objref nft_nat nft_masq nft_chain_nat nft_fib_inet
	nft_reject_ipv4 nft_reject_ipv6 nft_meta_bridge 8021q act_vlan cls_flower nft_log nfnetlink_log
	esp4 esp6 jitterentropy_rng sha512_generic drbg seqiv ctr ghash-generic gcm`)

// kernelTests are the tests below hostnet whose result depends on the kernel's version.
var kernelTests = []struct {
	dir   string
	names []string
}{
	{"routing", []string{"TestScan_DoesNotCutOffAnotherProject", "TestGuard_AScanTakesFewNeighborEntries", "TestForeignPrefixes_DoNotLeave"}},
	{"vswitch", []string{
		"TestProtect_OnlyMembersReachTheTunnel", "TestProtect_AHostsProcessesCannotUseItsAddress", "TestProtect_OutlastsAFlushOfTheRules",
		"TestProtect_ExemptsNoVNIOfTheCluster", "TestLimits_AGuestCannotFillItsNetworksConnectionTable",
		"TestSubport_CarriesOneVLANToItsNetwork", "TestDSCP_MarksWhatAPortSends",
	}},
	{"droplog", []string{"TestLogger_LogsDropsAtALimitedRate"}},
	{"ipsec", []string{"TestSync_LosesNoPacketAndRefusesPlainText", "TestSync_EncryptsOnlyMarkedProbesInATrial"}},
	{"balancer", []string{"TestClosedConnections_GiveTheirPortBack"}},
	{".", []string{"TestOpen_RemovesTheProbeOfAKilledDaemon"}},
}

// Debian's own kernel has one neighbour table of 1,024 entries for all namespaces. One project's scan
// must not cut off another there, and the rules that isolate projects must load and work.
func TestKernel_ProjectsAreIsolatedOnDebiansKernel(t *testing.T) {
	testenv.OnlyLong(t)
	testenv.NeedPrograms(t, "qemu-system-x86_64", "nft", "ldd")
	dir, files := t.TempDir(), withLibraries(t, "nft")
	files["etc/protocols"] = "/etc/protocols"
	script := "mkdir -p /tmp\nexport PATH=/bin KILONOVA_TEST_OWN_KERNEL=1\necho KERNEL $(uname -r)\n"
	for i, p := range kernelTests {
		binary := fmt.Sprint("bin/test", i)
		files[binary] = filepath.Join(dir, filepath.Base(binary))
		build := exec.CommandContext(t.Context(), "go", "test", "-c", "-trimpath", "-ldflags=-s", "-o", files[binary], "../../hostnet/"+p.dir)
		build.Env = append(os.Environ(), "CGO_ENABLED=0")
		if out, err := build.CombinedOutput(); err != nil {
			t.Fatalf("compile the tests of %s: %v: %s", p.dir, err, out)
		}
		for _, name := range p.names {
			script += fmt.Sprintf("/%s -test.v -test.parallel 1 -test.run '^%s$'\n", binary, name)
		}
	}
	kernel, ramdisk, err := guest.BuildBare(t.Context(), lab.CacheDir(), dir, guest.Bare{Modules: networkModules, Files: files, Script: script + "poweroff -f\n"})
	if err != nil {
		t.Fatal(err)
	}
	console, _ := untilReset(t, accelerator(t), []string{"-m", "768", "-kernel", kernel, "-initrd", ramdisk, "-append", guest.CommandLine})
	t.Log(strings.Join(regexp.MustCompile(`KERNEL .*|--- .*|after a scan .*`).FindAllString(console, -1), "\n"))
	for _, p := range kernelTests {
		for _, name := range p.names {
			if !strings.Contains(console, "--- PASS: "+name+" ") || strings.Contains(console, "--- SKIP: "+name+"/") {
				t.Errorf("%s did not pass", name)
			}
		}
	}
	if t.Failed() {
		t.Log(console)
	}
}

// withLibraries returns the files that a machine needs to run one of this machine's programs.
func withLibraries(t *testing.T, program string) map[string]string {
	t.Helper()
	path, err := exec.LookPath(program)
	if err != nil {
		t.Fatal(err)
	}
	out, err := exec.CommandContext(t.Context(), "ldd", path).Output()
	if err != nil {
		t.Fatalf("list the libraries of %s: %v", path, err)
	}
	files := map[string]string{"bin/" + program: path}
	for _, library := range regexp.MustCompile(`/\S+`).FindAllString(string(out), -1) {
		files[library] = library
	}
	return files
}

package machine

import (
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

// The test prints the figures of docs/performance.md. The machine's clock counts one nanosecond for
// each instruction, so neither other load nor the cost of emulating AES changes them.
func TestKernel_PrintsTheCostOfTunnelEncryption(t *testing.T) {
	testenv.OnlyLong(t)
	testenv.NeedPrograms(t, "qemu-system-x86_64", "nft", "ldd")
	dir, files := t.TempDir(), withLibraries(t, "nft")
	files["etc/protocols"], files["bin/ipsec"] = "/etc/protocols", filepath.Join(dir, "ipsec")
	build := exec.CommandContext(t.Context(), "go", "test", "-c", "-trimpath", "-ldflags=-s", "-o", files["bin/ipsec"], "../../hostnet/ipsec")
	build.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("compile the benchmark: %v: %s", err, out)
	}
	kernel, ramdisk, err := guest.BuildBare(t.Context(), lab.CacheDir(), dir, guest.Bare{
		Modules: networkModules, Wanted: []string{"aesni-intel"}, Files: files,
		Script: `mkdir -p /tmp
			export PATH=/bin KILONOVA_TEST_OWN_KERNEL=1
			ipsec -test.v -test.run '^$' -test.bench Tunnel -test.benchtime 3x
			echo CIPHERS $(grep -E '^driver.*rfc4106' /proc/crypto)
			poweroff -f
		`,
	})
	if err != nil {
		t.Fatal(err)
	}
	console, _ := untilReset(t, "tcg", []string{"-cpu", "max", "-icount", "shift=0,sleep=off", "-kernel", kernel, "-initrd", ramdisk, "-append", guest.CommandLine})
	figures := regexp.MustCompile(`MTU \d+: .*`).FindAllString(console, -1)
	if t.Log(strings.Join(figures, "\n")); len(figures) != 6 || !strings.Contains(console, "rfc4106-gcm-aesni") {
		t.Errorf("the benchmark did not run with AES-NI:\n%s", console)
	}
}

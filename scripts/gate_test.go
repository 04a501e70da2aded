package scripts_test

import (
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/internal/testenv"
)

// reportingGo stands in for Go. In place of running tests, it prints what they would see.
const reportingGo = `#!/bin/sh
case $1 in
env) dirname "$(dirname "$(realpath "$0")")" ;;
test)
	for program in sh awk cc qemu-img openssl node npm promtool tofu unlisted; do
		! command -v $program >/dev/null || printf '%s ' $program
	done
	echo "and" $(ls "$KILONOVA_CACHE_DIR/"*)
	echo "cache=$KILONOVA_CACHE_DIR"
	;;
esac
`

// A developer's machine has more than "make deps" installs: a program in the PATH, a Debian package,
// and what another target has cached. No stage of the gate sees them, and the next suite sees them all.
func TestGate_SeesOnlyWhatDepsInstalls(t *testing.T) {
	testenv.NeedPrograms(t, "dpkg-query", "cc", "qemu-img", "openssl", "node", "npm", "promtool")
	dpkgQuery, _ := exec.LookPath("dpkg-query")
	dir := t.TempDir()
	files := map[string]string{
		"scripts/ui": "#!/bin/sh\n", "scripts/lint": "#!/bin/sh\ngo test\n",
		"go/bin/go": reportingGo, "go/bin/tofu": "#!/bin/sh\n", "go/bin/unlisted": "#!/bin/sh\n",
		"cache/kernel/boot": "", "cache/programs/tofu": "",
		// This adds the package "unlisted" to the machine's own.
		"go/bin/dpkg-query": "#!/bin/sh\n" + `case "$1 $* " in
			-W*) printf 'installed\tunlisted\tno\toptional\t\t,libc6\n' ;;
			-L*" unlisted "*) echo /usr/bin/unlisted && exit ;;
			esac
			exec ` + dpkgQuery + ` "$@"`,
	}
	for _, name := range []string{"test", "gate-env", "deps", "compile"} {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		files["scripts/"+name] = string(text)
	}
	for name, text := range files {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o755); err != nil {
			t.Fatal(err)
		}
	}

	cmd := exec.CommandContext(t.Context(), "bash", filepath.Join(dir, "scripts/test"), "gate", "timing")
	cmd.Env = append(os.Environ(), "GO="+filepath.Join(dir, "go/bin/go"),
		"PATH="+filepath.Join(dir, "go/bin")+":"+os.Getenv("PATH"), "KILONOVA_CACHE_DIR="+filepath.Join(dir, "cache"))
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%v:\n%s", err, out)
	}
	gate, later, _ := strings.Cut(string(out), "---- lint")
	const installed = "\nsh awk cc qemu-img openssl node npm promtool "
	if strings.Count(gate, installed+"and boot\n") != strings.Count(gate, "==== ") {
		t.Errorf("not every stage of the gate sees exactly what make deps installs:\n%s", gate)
	}
	if !strings.Contains(later, installed+"tofu unlisted and ") || !strings.Contains(later, "programs: tofu") {
		t.Errorf("the suite after the gate does not see the whole machine:\n%s", later)
	}
	_, cache, _ := strings.Cut(gate, "cache=")
	cache, _, _ = strings.Cut(cache, "\n")
	if _, err := os.Stat(filepath.Dir(cache)); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the gate left %s behind: %v", filepath.Dir(cache), err)
	}
}

package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// A script passes an unset variable, written as ~ here. The command does nothing and names it.
func TestCLI_EmptyValuesAreUsageErrors(t *testing.T) {
	t.Setenv("KILONOVA_DATA_DIR", t.TempDir())
	c := &cli{t: t}
	for line, want := range map[string]string{
		"server create web --image i --flavor f --key-name ~":  "--key-name is empty",
		"server create web --image i --flavor f --user-data ~": "--user-data is empty",
		"server create web --image i --flavor f --network ~":   "--network is empty",
		"server rebuild web --image ~":                         "--image is empty",
		"server list --os-cloud ~":                             "--os-cloud is empty",
		"volume create v --size 1 --image ~":                   "--image is empty",
		"volume delete a ~":                                    "VOLUME is empty",
		"node init --restore ~":                                "--restore is empty",
		"node list --data-dir ~":                               "--data-dir is empty",
	} {
		args := strings.Fields(line)
		args[len(args)-1] = ""
		if _, _, err := c.run(args...); exitCode(err) != exitUsage || !strings.Contains(err.Error(), want) {
			t.Errorf("kilonova %s: %v, want %q", line, err, want)
		}
	}
}

func TestEmptyFlag_ResetsASavedSetting(t *testing.T) {
	run, _, err := newRootCommand().Find([]string{"node", "run"})
	if err != nil {
		t.Fatal(err)
	}
	flags := run.Flags()
	if err := flags.Parse([]string{"--shared-dir", ""}); err != nil {
		t.Fatal(err)
	}
	if err := emptyFlag(flags); err != nil {
		t.Error(err)
	}
}

func TestReadPublicKey_RefusesAnEmptyFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "key.pub")
	for _, content := range []string{"", "\n"} {
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := readPublicKey(path); err == nil || !strings.Contains(err.Error(), "is empty") {
			t.Errorf("%q: %v", content, err)
		}
	}
}

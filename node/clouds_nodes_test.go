package node

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const editedClouds = `# Our cloud.
clouds:
    other: {auth: {password: x}}
    kilonova: # production
        # Ask before you change it.
        auth:
            password: 'se#cret'
        verify: true
`

// An operator has edited clouds.yaml. The node adds one line and later replaces it, and changes no other byte.
func TestNodeList_KeepsTheOperatorsText(t *testing.T) {
	for name, text := range map[string]string{
		"LF": editedClouds, "CRLF and BOM": "\ufeff" + strings.ReplaceAll(editedClouds, "\n", "\r\n"), "no final newline": strings.TrimSpace(editedClouds),
	} {
		first, err := withNodeList(text, []string{"192.0.2.1", "192.0.2.2"})
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		second, err := withNodeList(first, []string{"192.0.2.1", "2001:db8::3"})
		line := `        kilonova_nodes: ["192.0.2.1", "2001:db8::3"] ` + nodesMarker + "\n"
		if strings.Contains(text, "\r") {
			line = strings.ReplaceAll(line, "\n", "\r\n")
		}
		if err != nil || second == text || strings.Replace(second, line, "", 1) != text {
			t.Errorf("%s: %v\n%s", name, err, second)
		}
	}
	for name, text := range map[string]string{
		"the operator's own list": editedClouds + "        kilonova_nodes: [a.example]\n",
		"a renamed cloud":         strings.Replace(editedClouds, "kilonova:", "prod:", 1),
		"JSON":                    `{"clouds": {"kilonova": {"verify": true}}}`,
		"not YAML":                "clouds: [",
		"empty":                   "",
	} {
		if got, _ := withNodeList(text, []string{"192.0.2.1", "192.0.2.2"}); got != text {
			t.Errorf("%s was changed:\n%s", name, got)
		}
	}
}

// The operator has moved the file, linked to it and let a group read it. All of that stays.
func TestNodeList_KeepsLinkAndMode(t *testing.T) {
	target, link := filepath.Join(t.TempDir(), "real.yaml"), filepath.Join(t.TempDir(), cloudsFile)
	for _, err := range []error{
		os.WriteFile(target, []byte(editedClouds), 0o600), os.Chmod(target, 0o640), os.Symlink(target, link),
		saveNodeList(link, []string{"192.0.2.1", "192.0.2.2"}),
	} {
		if err != nil {
			t.Fatal(err)
		}
	}
	text, _ := os.ReadFile(target)
	if info, err := os.Stat(target); err != nil || info.Mode().Perm() != 0o640 || !strings.Contains(string(text), "192.0.2.2") {
		t.Errorf("%v, %v\n%s", info, err, text)
	}
}

func FuzzWithNodeList(f *testing.F) {
	f.Add(editedClouds)
	f.Add("clouds:\r  kilonova:\r    a: b\r")
	f.Fuzz(func(t *testing.T, text string) {
		if got, err := withNodeList(text, []string{"192.0.2.1", "192.0.2.2"}); err != nil && got != text {
			t.Errorf("a refused file was changed to %q", got)
		}
	})
}

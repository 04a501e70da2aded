package supportbundle

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"encoding/json"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestRedact_RemovesSecretsAndKeepsTheRest(t *testing.T) {
	for _, text := range []string{
		"kilonova node join --token kn1.hunter2_- keep",
		"-----BEGIN EC PRIVATE KEY-----\nhunter2\n-----END EC PRIVATE KEY-----\nkeep",
		"proxy https://user:hunter2@keep.example/",
		`{"qom-type":"secret","id":"keep","data":"hunter2","format":"base64"}`,
		`{"admin_password": "a \" hunter2", "keep": {"token": null}}`,
		`{"message":"login with password=hunter2","keep":1}`,
		"token: hunter2\nkeep: 1", "<graphics passwd='hunter2' keep/>", "Authorization: Bearer hunter2 keep", "AWS_SECRET_KEY=hunter2 keep",
	} {
		got := Redact([]byte(text))
		if bytes.Contains(got, []byte("hunter2")) || !bytes.Contains(got, []byte("keep")) || json.Valid([]byte(text)) != json.Valid(got) {
			t.Errorf("%s became %s", text, got)
		}
	}
}

type noNode struct{}

func (noNode) RoundTrip(*http.Request) (*http.Response, error) { return nil, os.ErrNotExist }

// The node is not running, and the host has no programs. The bundle has the end of a long log, no file
// with keys, and says what it lacks.
func TestWrite_NeedsNoNode(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("PATH", dir)
	for name, text := range map[string]string{
		"watchdog.log": "first\n" + strings.Repeat("-", maxEntry) + "\nlast\n", "node.json": "gossip key", "settings.yaml": "zone: a\n",
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	var archive bytes.Buffer
	if err := Write(t.Context(), &archive, "b", Config{DataDir: dir, Version: "1.2", Socket: &http.Client{Transport: noNode{}}}); err != nil {
		t.Fatal(err)
	}
	unzipped, err := gzip.NewReader(&archive)
	if err != nil {
		t.Fatal(err)
	}
	got := map[string]string{}
	for entries := tar.NewReader(unzipped); ; {
		h, err := entries.Next()
		if err != nil {
			break
		}
		text, _ := io.ReadAll(entries)
		if got[h.Name] = string(text); bytes.Contains(text, []byte("gossip key")) {
			t.Errorf("%s has the node's identity", h.Name)
		}
	}
	if got["b/logs/watchdog.log"] != "last\n" || got["b/settings/settings.yaml"] != "zone: a\n" || !strings.Contains(got["b/missing.txt"], "cluster/nodes.json: ") {
		t.Errorf("the log is %.20q, the settings are %q, and these are missing:\n%s", got["b/logs/watchdog.log"], got["b/settings/settings.yaml"], got["b/missing.txt"])
	}
}

package loadbalancer_test

import (
	"encoding/pem"
	"fmt"
	"os"
	"os/exec"
	"path"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/httpapi/keymanager"
	"github.com/kilonova/kilonova/internal/testenv"
)

// OpenSSL saves one chain in many ways. Each gives the leaf, its issuers in order, and the key.
func TestKeyPairs_ReadFilesAsPeopleSaveThem(t *testing.T) {
	testenv.NeedPrograms(t, "openssl")
	a, dir := newAPI(t), t.TempDir()
	openssl := func(file, arguments string) string {
		cmd := exec.Command("openssl", strings.Fields(arguments+" -out "+file)...)
		cmd.Dir = dir
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("openssl %s: %v: %s", arguments, err, out)
		}
		return string(must(os.ReadFile(path.Join(dir, file))))
	}
	issue := func(name, by string) string {
		return openssl(name, "req -x509 -newkey ed25519 -nodes -subj /CN="+name+" -keyout "+name+".key "+by)
	}
	der := func(text string) string { block, _ := pem.Decode([]byte(text)); return string(block.Bytes) }
	root, ca, leaf := issue("root", ""), issue("ca", "-CA root -CAkey root.key"), issue("leaf", "-CA ca -CAkey ca.key")
	key, p7b := openssl("key", "pkey -in leaf.key"), openssl("p7b", "crl2pkcs7 -nocrl -certfile root -certfile ca")
	openssl("issuers", "pkcs7 -print_certs -in p7b")
	container := func(intermediates string) string {
		return a.store("demo", "container", fmt.Sprintf(`{"type":"certificate","secret_refs":[{"name":"private_key","secret_ref":%q},`+
			`{"name":"certificate","secret_ref":%q},{"name":"intermediates","secret_ref":%q}]}`,
			a.secret("demo", key), a.secret("demo", leaf), intermediates))
	}
	var request keymanager.KeyPairs
	read := func(ref string) ([]byte, error) { return request.Read(t.Context(), a.Local(), a.Projs["demo"], ref) }
	for name, ref := range map[string]string{
		"leaf last":        a.secret("demo", root+ca+leaf+key),
		"no final newline": a.secret("demo", strings.TrimSpace(leaf)+ca+root+key),
		"UTF-16":           a.secret("demo", "\xff\xfe"+strings.Join(strings.Split(key+leaf+ca+root, ""), "\x00")+"\x00"),
		"DER":              a.secret("demo", der(leaf)+der(key)+der(p7b)),
		"PKCS #12":         a.secret("demo", openssl("p12", "pkcs12 -export -passout pass: -in leaf -inkey key -certfile issuers")),
		"PKCS #7":          container(a.secret("demo", p7b)),
		"PKCS #7 in DER":   container(a.secret("demo", der(p7b))),
	} {
		got, err := read(ref)
		if err != nil || string(got) != leaf+ca+root+key {
			t.Errorf("%s: got %v\n%s", name, err, got)
		} else if again := must(read("https://another.example/" + path.Base(ref))); &again[0] != &got[0] {
			t.Errorf("%s was decoded again under another URL", name)
		}
	}
	deleted := a.secret("demo", ca)
	refused := map[string]string{
		container(deleted): "was deleted", container(a.secret("demo", "text")): "holds no certificate", a.secret("demo", key+leaf+ca[:99]): "damaged",
	}
	a.expect(204, "", "demo", "DELETE", barbican+"/secrets/"+path.Base(deleted), "")
	for ref, want := range refused {
		if _, err := read(ref); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

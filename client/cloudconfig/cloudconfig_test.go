package cloudconfig

import (
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/gophercloud/gophercloud/v2"
)

// home gives the test an empty home and working directory with the files, and no OS_* variables.
func home(t *testing.T, files map[string]string, env ...string) {
	dir := t.TempDir()
	t.Chdir(dir)
	for _, pair := range os.Environ() {
		if name, _, _ := strings.Cut(pair, "="); strings.HasPrefix(name, "OS_") || strings.HasPrefix(name, "XDG_") {
			t.Setenv(name, "")
		}
	}
	for _, pair := range append(env, "HOME="+dir) {
		name, value, _ := strings.Cut(pair, "=")
		t.Setenv(name, value)
	}
	for name, text := range files {
		if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

func load(files map[string]string) (*Cloud, error) {
	if files == nil {
		return FromEnvironment()
	}
	f, err := Find()
	if err != nil {
		return nil, err
	}
	return f.Cloud("c")
}

// Each form of the SDK's configuration guide describes the same login.
func TestCloud_EveryFormGivesTheSameLogin(t *testing.T) {
	const plain = "clouds: {c: {auth: {auth_url: 'http://k/r1', username: 007, password: 1e3, project_name: p}}}"
	want := gophercloud.AuthOptions{
		IdentityEndpoint: "http://k/r1", Username: "007", Password: "1e3", DomainID: "default",
		Scope: &gophercloud.AuthScope{ProjectName: "p", DomainID: "default"},
	}
	for name, c := range map[string]struct {
		files map[string]string
		env   []string
	}{
		"clouds.yml": {files: map[string]string{"clouds.yml": plain}},
		"clouds.json": {files: map[string]string{".config/openstack/clouds.json": "{\n\t\"clouds\": {\"c\": {\"auth\": {\n\t\t" +
			`"auth_url": "http:\/\/k\/r1", "username": "007", "password": "1e3", "project_name": "p"}}}}`}},
		"a named file": {map[string]string{"x": plain, "clouds.yaml": "clouds: {}"}, []string{"OS_CLIENT_CONFIG_FILE=~/x"}},
		"secure.yaml in another directory": {files: map[string]string{
			"clouds.yaml":                   "clouds: {c: {auth: {auth_url: 'http://k/r1', username: 007, project_name: p}}}",
			".config/openstack/secure.yaml": "clouds: {c: {auth: {password: 1e3}}}",
		}},
		"the password in a variable": {map[string]string{"clouds.yaml": strings.Replace(plain, "password: 1e3,", "", 1)}, []string{"OS_PASSWORD=1e3"}},
		"a profile, a region's values and old key names": {files: map[string]string{
			"clouds-public.yml": "public-clouds: {site: {auth: {auth_url: 'http://k/{region_name}'}}}",
			"clouds.yaml": "clouds: {c: {profile: site, username: 007, auth: {password: 1e3, domain-id: default}," +
				" regions: [{name: r1, values: {auth: {tenant-name: p}}}, r2]}}",
		}},
		"an openrc file with Windows line endings": {env: []string{
			"OS_AUTH_URL=http://k/r1\r", "OS_USERNAME=007\r", "OS_PASSWORD=1e3\r", "OS_TENANT_NAME=p\r",
			"OS_USER_DOMAIN_ID=default\r", "OS_USER_DOMAIN_NAME=Default\r", "OS_AUTH_TYPE=password\r", "OS_TOKEN=stale",
		}},
	} {
		t.Run(name, func(t *testing.T) {
			home(t, c.files, c.env...)
			got, err := load(c.files)
			if err != nil || !reflect.DeepEqual(got.Auth, want) {
				t.Fatalf("got %+v, %v", got, err)
			}
		})
	}
}

func TestCloud_AnApplicationCredentialTakesNoScope(t *testing.T) {
	home(t, nil, "OS_AUTH_URL=http://k", "OS_AUTH_TYPE=v3applicationcredential", "OS_APPLICATION_CREDENTIAL_ID=i",
		"OS_APPLICATION_CREDENTIAL_SECRET=s", "OS_PROJECT_NAME=p", "OS_USERNAME=u", "OS_PASSWORD=x", "OS_INSECURE=True")
	want := gophercloud.AuthOptions{IdentityEndpoint: "http://k", ApplicationCredentialID: "i", ApplicationCredentialSecret: "s"}
	if got, err := FromEnvironment(); err != nil || !reflect.DeepEqual(got.Auth, want) || !got.TLS.InsecureSkipVerify {
		t.Errorf("got %+v, %v", got, err)
	}
}

func TestLocator_AppliesTheSettingsOfEachService(t *testing.T) {
	files := map[string]string{"clouds.yaml": `clouds: {c: {auth: {auth_url: k, token: t}, region_name: r1, interface: internalURL,
  image_endpoint_override: 'http://i/{region_name}/v2/', volume_interface: admin, network_service_type: net, network_region_name: r2}}`}
	home(t, files)
	c, err := load(files)
	if err != nil {
		t.Fatal(err)
	}
	locate := c.Locator(func(o gophercloud.EndpointOpts) (string, error) {
		return fmt.Sprintf("%s %s %s", o.Type, o.Availability, o.Region), nil
	})
	for service, want := range map[string]string{
		"compute": "compute internal r1", "image": "http://i/r1/", "block-storage": "block-storage admin r1", "network": "net internal r2",
	} {
		if got, _ := locate(gophercloud.EndpointOpts{Type: service}); got != want {
			t.Errorf("%s: got %q, want %q", service, got, want)
		}
	}
}

func TestCloud_ErrorsNameTheCause(t *testing.T) {
	for text, want := range map[string]string{
		"clouds: {a: {}, b: {}}":                                          `cloud "c" not found in clouds.yaml, which has: a, b`,
		"clouds: {c: {profile: ovh}}":                                     `profile "ovh" is not in clouds-public.yaml`,
		"clouds: {c: {auth_type: v3kerberos, auth: {auth_url: k}}}":       `auth_type "v3kerberos" is not supported`,
		"clouds: {c: {auth: {auth_url: k, username: u}}}":                 "there is no password",
		"clouds: {c: {auth: {auth_url: k, token: t}, verify: sometimes}}": `verify: "sometimes" is not true or false`,
	} {
		files := map[string]string{"clouds.yaml": text}
		home(t, files)
		if _, err := load(files); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", text, err, want)
		}
	}
}

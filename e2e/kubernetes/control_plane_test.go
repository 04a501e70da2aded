package kubernetes

import (
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/harness"
	"github.com/kilonova/kilonova/e2e/internal/lab"
	"github.com/kilonova/kilonova/e2e/internal/programs"
	"github.com/kilonova/kilonova/internal/testenv"
)

const (
	kubernetesVersion = "1.34.3"
	driverModule      = "testdata/programs"

	// effectLimit is how long a controller may take for one change. It catches a hang.
	effectLimit = 5 * time.Minute
)

const kubeconfigFormat = `{"apiVersion": "v1", "kind": "Config", "current-context": "lab",
"clusters": [{"name": "lab", "cluster": {"server": "https://%s:6443", "insecure-skip-tls-verify": true}}],
"users": [{"name": "admin", "user": {"token": %q}}],
"contexts": [{"name": "lab", "context": {"cluster": "lab", "user": "admin"}}]}
`

// installed is the directories with the programs.
type installed struct{ kubernetes, drivers string }

func install(t *testing.T) (in installed) {
	t.Helper()
	var err error
	in.kubernetes, err = programs.FromCondaForge(t.Context(), "kube-apiserver",
		"kubernetes-server="+kubernetesVersion, "kubernetes-client="+kubernetesVersion)
	if err == nil {
		in.drivers, err = programs.BuildTools(t.Context(), driverModule)
	}
	if err != nil {
		t.Fatal(err)
	}
	return in
}

// controlPlane is a host on the external network with etcd and Kubernetes' own servers.
type controlPlane struct {
	*harness.Cluster
	installed
	host       *lab.Host
	dir        string // for the files of all programs
	kubeconfig string
	processes  []*lab.Process
}

// start starts the control plane. skipped names the controllers that must not run.
func (k *controlPlane) start(address string, skipped ...string) {
	k.T.Helper()
	var err error
	k.dir = k.T.TempDir()
	k.host, err = k.Lab.AddHost(lab.HostOptions{Name: "kubernetes"})
	k.Must(err)
	whole := k.T
	whole.Cleanup(func() {
		if whole.Failed() {
			k.printLogs(whole)
		}
		if err := k.host.PowerCut(); err != nil {
			whole.Error(err)
		}
	})
	_, err = k.host.Run(k.Ctx, "ip", "address", "add", address+"/24", "dev", k.host.Bridge())
	k.Must(err)

	token := rand.Text()
	k.kubeconfig = k.write("kubeconfig", fmt.Sprintf(kubeconfigFormat, address, token))
	certificate, key := testenv.SelfSigned(k.T, "localhost")
	certificate, key = k.write("tls.crt", certificate), k.write("tls.key", key)
	k.run(k.drivers+"/server", "--data-dir", filepath.Join(k.host.DataDir(), "etcd"), "--log-level=warn") // etcd
	k.run(k.kubernetes+"/kube-apiserver", "--etcd-servers=http://127.0.0.1:2379", "--advertise-address="+address,
		"--tls-cert-file="+certificate, "--tls-private-key-file="+key, "--service-cluster-ip-range=10.96.0.0/16",
		"--token-auth-file="+k.write("tokens.csv", token+",admin,admin,system:masters\n"), "--authorization-mode=RBAC",
		"--service-account-issuer=https://kubernetes.default.svc", "--service-account-key-file="+certificate,
		"--service-account-signing-key-file="+key, "--disable-admission-plugins=ServiceAccount")
	k.Eventually("the API server is ready", effectLimit, func() error {
		_, err := k.try("get", "--raw", "/readyz")
		return err
	})
	controllers := "*"
	for _, name := range skipped {
		controllers += ",-" + name
	}
	k.runController(k.kubernetes+"/kube-controller-manager", "--leader-elect=false", "--secure-port=0", "--controllers="+controllers)
	k.runController(k.kubernetes+"/kube-scheduler", "--leader-elect=false", "--secure-port=0")
}

// write writes a file for the programs, and returns its path.
func (k *controlPlane) write(name, text string) string {
	k.T.Helper()
	path := filepath.Join(k.dir, name)
	k.Must(os.WriteFile(path, []byte(text), 0o600))
	return path
}

// run starts a program that runs until the test ends.
func (k *controlPlane) run(program string, args ...string) {
	k.T.Helper()
	p, err := k.host.Start(filepath.Base(program), nil, append([]string{program}, args...)...)
	k.Must(err)
	k.processes = append(k.processes, p)
}

// runController is run for a client of the API server.
func (k *controlPlane) runController(program string, args ...string) {
	k.T.Helper()
	k.run(program, append(args, "--kubeconfig="+k.kubeconfig)...)
}

func (k *controlPlane) printLogs(t *testing.T) {
	events, _ := k.try("get", "events", "--field-selector=type=Warning")
	t.Logf("the warnings are:\n%s", events)
	for _, p := range k.processes {
		text, _ := p.Log()
		t.Logf("the log of %s ends with:\n%s", p.Name, text[max(0, len(text)-4000):])
	}
}

// source returns the directory of a module that the drivers are built from.
func (k *controlPlane) source(module string) string {
	k.T.Helper()
	dir, err := programs.Source(k.Ctx, driverModule, module)
	k.Must(err)
	return dir
}

// try runs kubectl and returns its output.
func (k *controlPlane) try(args ...string) (string, error) {
	argv := []string{k.kubernetes + "/kubectl", "--kubeconfig=" + k.kubeconfig, "--cache-dir=" + k.dir + "/cache"}
	out, err := k.host.Run(k.Ctx, append(argv, args...)...)
	return strings.TrimSpace(out), err
}

func (k *controlPlane) kubectl(args ...string) string {
	k.T.Helper()
	out, err := k.try(args...)
	k.Must(err)
	return out
}

// addTypes creates custom resource types, and waits until they are served.
func (k *controlPlane) addTypes(args ...string) {
	k.T.Helper()
	k.kubectl(append([]string{"create"}, args...)...)
	k.kubectl("wait", "crd", "--all", "--for=condition=Established", "--timeout="+effectLimit.String())
}

// apply creates or changes the objects of a manifest. It tries again while a webhook is not ready.
func (k *controlPlane) apply(manifest string) {
	k.T.Helper()
	file := k.write("manifest.yaml", manifest)
	k.Eventually("the manifest is accepted", time.Minute, func() error {
		_, err := k.try("apply", "--server-side", "--filename", file)
		return err
	})
}

// field returns a field of an object, such as ".status.phase" of "pod/web".
func (k *controlPlane) field(object, path string) string {
	k.T.Helper()
	return k.kubectl("get", object, "--output=jsonpath={"+path+"}")
}

// await waits until a field of an object has a value, or any value if want is empty, and returns it.
func (k *controlPlane) await(object, path, want string) string {
	k.T.Helper()
	condition := "--for=jsonpath={" + path + "}"
	if want != "" {
		condition += "=" + want
	}
	k.kubectl("wait", object, "--for=create", "--timeout="+effectLimit.String())
	if _, err := k.try("wait", object, condition, "--timeout="+effectLimit.String()); err != nil {
		description, _ := k.try("get", object, "--output=yaml")
		k.T.Fatalf("%s of %s is not %q: %v\n%s", path, object, want, err, description)
	}
	return k.field(object, path)
}

// remove deletes objects, and waits until their finalizers have run.
func (k *controlPlane) remove(objects ...string) {
	k.T.Helper()
	k.kubectl(append([]string{"delete", "--timeout=" + effectLimit.String()}, objects...)...)
}

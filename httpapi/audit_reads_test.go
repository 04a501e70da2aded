package httpapi_test

import (
	"context"
	"io"
	"testing"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

type emptyBundles struct{ clusterapi.Diagnostics }

func (emptyBundles) WriteSupportBundle(context.Context, io.Writer) (string, error) {
	return "bundle.tar.gz", nil
}

// A read that takes a host's logs, a disk or another user's secret out of the cluster makes an event.
func TestAudit_RecordsReadsOfDataAndSecrets(t *testing.T) {
	a := newAudited(t)
	keystone := a.keystoneToken()
	a.handler = httpapi.New(httpapi.Config{
		Identity: a.routers["/identity"], Image: a.routers["/image"], Log: quiet(), Auditor: a,
		Cluster: clusterapi.Router(clusterapi.Config{Backend: a.Cloud, Verifier: a.Cloud, Diagnostics: emptyBundles{}}),
	})
	for _, user := range []string{"admin", "demo"} {
		a.Must(&cluster.PutUserCredential{Credential: cluster.UserCredential{
			ID: user, User: a.Users[user], Project: a.Projs[user], Type: "ec2", Access: user, Blob: `{"access":"` + user + `","secret":"s"}`,
		}})
	}
	a.take()
	keys := "/identity/v3/users/" + string(a.Users["demo"]) + "/credentials/OS-EC2"
	for _, c := range []struct{ token, path, want string }{
		{"admin", "/cluster/v1/support-bundle", "cluster.download_support_bundle"},
		{"demo", "/image/v2/images/" + a.things["/image/images/{id}"][0] + "/file", "image.download"},
		{keystone, "/identity/v3/credentials", "credential.read_secret"},
		{keystone, "/identity/v3/credentials/demo", "credential.read_secret"},
		{keystone, "/identity/v3/credentials/admin", ""},
		{keystone, keys, "user.read_ec2_credential"},
		{keystone, keys + "/demo", "user.read_ec2_credential"},
	} {
		status, _ := a.send(c.token, "GET", c.path, "", "")
		got := ""
		for _, e := range a.take() {
			got += e.Action
		}
		if got != c.want {
			t.Errorf("%s gets %d and the events %q, want %q", c.path, status, got, c.want)
		}
	}
}

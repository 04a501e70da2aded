// Package testlogin logs tests in to their clusters. Unlike a user's login, it sends exactly one
// request, to the node and through the transport that the test has chosen.
package testlogin

import (
	"context"
	"net/http"

	"github.com/kilonova/kilonova/client"
	"github.com/kilonova/kilonova/client/cloudconfig"
)

// CloudName is the cloud's name in the clouds.yaml that "node init" writes.
const CloudName = "kilonova"

// Read returns the administrator's credentials and the cluster's CA from a clouds.yaml. As in the
// commands that tests run, OS_CACERT replaces that CA.
func Read(cloudsFile string) (*cloudconfig.Cloud, error) {
	file, err := cloudconfig.OpenAlone(cloudsFile)
	if err != nil {
		return nil, err
	}
	return file.Cloud(CloudName)
}

// At gets a token from the node at a URL, with the transport and the timeout of via. A refusal is a
// *client.Error.
func At(ctx context.Context, via *http.Client, url string, settings cloudconfig.Cloud) (*client.Cloud, error) {
	if via.Timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, via.Timeout)
		defer cancel()
	}
	settings.Auth.IdentityEndpoint = url + "/identity/v3"
	login, err := client.LogIn(ctx, client.Login{Settings: &settings, Transport: via.Transport, NoRetries: true})
	return login, client.Doing("log in", err)
}

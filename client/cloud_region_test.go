package client

import (
	"net/http"
	"strings"
	"testing"

	"github.com/gophercloud/gophercloud/v2"
	"github.com/gophercloud/gophercloud/v2/openstack/identity/v3/tokens"
)

// OS_REGION_NAME is left from another cloud.
func TestLocator_NamesAnUnknownRegionAndThoseThatExist(t *testing.T) {
	var login tokens.CreateResult
	login.Header = http.Header{"X-Subject-Token": {"token"}}
	login.Body = map[string]any{"token": map[string]any{"catalog": []any{
		map[string]any{"type": "compute", "endpoints": []any{map[string]any{"region": "RegionOne"}}},
	}}}
	provider := &gophercloud.ProviderClient{
		EndpointLocator: func(gophercloud.EndpointOpts) (string, error) { return "", &gophercloud.ErrEndpointNotFound{} },
	}
	if err := provider.SetTokenAndAuthResult(login); err != nil {
		t.Fatal(err)
	}
	for region, want := range map[string]string{"west-9": `no region "west-9", but only RegionOne`, "RegionOne": "No suitable endpoint"} {
		if _, err := namingRegions(provider)(gophercloud.EndpointOpts{Region: region}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("the region %s gives %v", region, err)
		}
	}
}

package compute

import (
	"net/http"

	"github.com/kilonova/kilonova/httpapi/osapi"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// version is a microversion of the compute API. The major part is always 2.
type version = osapi.Microversion

// The microversions that are served.
const (
	oldest version = 1
	newest version = 96
)

var microversions = osapi.Versions{
	Service: "compute", Major: 2, Min: oldest, Max: newest,
	LegacyHeader: "X-OpenStack-Nova-API-Version", EchoUnsupported: true,
}

// When the versions were last changed, as Nova says it.
const (
	updatedV20 = "2011-01-21T11:33:21Z"
	updatedV21 = "2013-07-23T11:33:21Z"
)

// listVersions is GET /: which versions of the API there are.
func (s *service) listVersions(w http.ResponseWriter, r *http.Request) {
	var j writer
	j.open('{').key("versions").open('[')
	for _, legacy := range []bool{true, false} {
		j.open('{')
		writeVersion(&j, legacy)
		j.key("links").open('[')
		writeLink(&j, "self", versionURL(rest.BaseURL(r), legacy)+"/")
		j.close(']').close('}')
	}
	j.close(']').close('}')
	reply(w, http.StatusOK, &j)
}

// showVersion is GET /v2.1 and GET /v2: one version of the API. No token is needed.
func (s *service) showVersion(w http.ResponseWriter, r *http.Request, legacy bool) {
	if !legacy {
		if _, err := microversions.Negotiate(w, r); err != nil {
			rest.NovaErrors.Fail(w, r, err)
			return
		}
	}
	var j writer
	j.open('{').key("version").open('{')
	writeVersion(&j, legacy)
	j.key("links").open('[')
	writeLink(&j, "self", versionURL(rest.BaseURL(r), legacy)+"/")
	j.open('{').field("rel", "describedby").field("type", "text/html").field("href", "http://docs.openstack.org/").close('}')
	j.close(']').key("media-types").open('[').open('{').field("base", "application/json")
	media := "application/vnd.openstack.compute+json;version=2.1"
	if legacy {
		media = "application/vnd.openstack.compute+json;version=2"
	}
	j.field("type", media).close('}').close(']').close('}').close('}')
	reply(w, http.StatusOK, &j)
}

func writeVersion(j *writer, legacy bool) {
	if legacy {
		j.field("id", "v2.0").field("status", "SUPPORTED").field("version", "").field("min_version", "").field("updated", updatedV20)
		return
	}
	j.field("id", "v2.1").field("status", "CURRENT").field("version", microversions.Format(newest))
	j.field("min_version", microversions.Format(oldest)).field("updated", updatedV21)
}

// versionURL is where a version of the API is, without a final slash.
func versionURL(base string, legacy bool) string {
	if legacy {
		return base + Path + "/v2"
	}
	return base + Path + "/v2.1"
}

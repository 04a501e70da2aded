package osapi

import (
	"cmp"
	"net/http"
	"strconv"
	"strings"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/internal/lazyregexp"
)

// VersionHeader requests a microversion, and names the one that a response used.
const VersionHeader = "OpenStack-API-Version"

// maxEcho is the number of bytes of a malformed version that an error message repeats.
const maxEcho = 64

var versionFormat = lazyregexp.New(`^([1-9][0-9]{0,8})\.(0|[1-9][0-9]{0,8})$`)

// Microversion is the minor part of a microversion. Each service has one fixed major part.
type Microversion int

// Versions describes the microversions that a service supports.
type Versions struct {
	Service  string // the service type in VersionHeader, such as "compute"
	Major    int
	Min, Max Microversion

	// LegacyHeader is a second header that holds only the version. It is read when VersionHeader
	// does not name the service, and is set in responses. It is empty if the service has none.
	LegacyHeader string

	// LastWins selects the last entry when a request names the service more than once. By default
	// the first entry counts.
	LastWins bool

	// PartialName accepts any entry whose name contains Service, such as "volumev3", as Cinder does.
	// An entry with the exact name comes first.
	PartialName bool

	// EchoUnsupported makes a 406 response name the requested version in its headers, as Nova does.
	EchoUnsupported bool
}

// Format returns a microversion as clients write it, such as "2.96".
func (vs *Versions) Format(v Microversion) string {
	return strconv.Itoa(vs.Major) + "." + strconv.Itoa(int(v))
}

// Parse reads a requested version. An empty string means Min, and "latest" means Max. A malformed
// version is an error with status 400, and an unsupported one is an error with status 406.
func (vs *Versions) Parse(requested string) (Microversion, error) {
	switch requested {
	case "":
		return vs.Min, nil
	case "latest":
		return vs.Max, nil
	}
	m := versionFormat.FindStringSubmatch(requested)
	if m == nil {
		return 0, cluster.Errorf(cluster.Invalid,
			"API Version String %s is of invalid format. Must be of format MajorNum.MinorNum.",
			requested[:min(len(requested), maxEcho)])
	}
	minor, err := strconv.Atoi(m[2])
	v := Microversion(minor)
	if err != nil || m[1] != strconv.Itoa(vs.Major) || v < vs.Min || v > vs.Max {
		return 0, &rest.HTTPError{Status: http.StatusNotAcceptable, Message: "Version " + requested +
			" is not supported by the API. Minimum is " + vs.Format(vs.Min) + " and maximum is " + vs.Format(vs.Max) + "."}
	}
	return v, nil
}

// requested returns the version that a request asks of this service, or "" if it names none.
func (vs *Versions) requested(r *http.Request) string {
	version, partial := "", ""
	if vs.LegacyHeader != "" {
		version = r.Header.Get(vs.LegacyHeader)
	}
	for _, line := range r.Header.Values(VersionHeader) {
		for _, part := range strings.Split(line, ",") {
			words := strings.Fields(part)
			if len(words) < 2 {
				continue
			}
			name, v := strings.ToLower(words[0]), strings.Join(words[1:], " ")
			switch {
			case name == vs.Service && !vs.LastWins:
				return v
			case name == vs.Service:
				version = v
			case vs.PartialName && strings.Contains(name, vs.Service):
				partial = cmp.Or(partial, v)
			}
		}
	}
	return cmp.Or(strings.TrimSpace(version), partial)
}

// Negotiate chooses the microversion of a request and names it in the response headers. It returns
// the errors of Parse.
func (vs *Versions) Negotiate(w http.ResponseWriter, r *http.Request) (Microversion, error) {
	requested := vs.requested(r)
	v, err := vs.Parse(requested)
	switch {
	case err == nil:
		vs.SetHeaders(w, vs.Format(v))
	case vs.EchoUnsupported && versionFormat.MatchString(requested):
		vs.SetHeaders(w, requested)
	}
	return v, err
}

// SetHeaders names a version in the response headers.
func (vs *Versions) SetHeaders(w http.ResponseWriter, version string) {
	vary := VersionHeader
	w.Header().Set(VersionHeader, vs.Service+" "+version)
	if vs.LegacyHeader != "" {
		w.Header().Set(vs.LegacyHeader, version)
		vary += ", " + vs.LegacyHeader
	}
	w.Header().Set("Vary", vary)
}

package keymanager

import (
	"net/http"
	"path"
	"strings"
	"time"

	"github.com/go-chi/chi/v5"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

const (
	// Path is where the service is mounted.
	Path = "/key-manager"

	// Barbican's sizes of a page.
	defaultLimit = 10
	maxLimit     = 100

	timeLayout = "2006-01-02T15:04:05"
)

// object is a JSON object in a response.
type object = map[string]any

// call is a request whose caller has a project, and the role that its method needs.
type call struct {
	*http.Request
	w       http.ResponseWriter
	backend rest.Backend
	caller  *rest.Caller
	view    *cluster.View
}

// Router serves everything below Path, where it must be mounted.
func Router(backend rest.Backend, verifier rest.Verifier) http.Handler {
	r := chi.NewRouter()
	unknown := func(w http.ResponseWriter, r *http.Request) {
		rest.BarbicanErrors.Fail(w, r, cluster.Errorf(cluster.NotFound, "This service has only secrets, containers and quotas."))
	}
	r.NotFound(unknown)
	r.MethodNotAllowed(unknown)
	r.Get("/", func(w http.ResponseWriter, r *http.Request) {
		rest.Reply(w, http.StatusMultipleChoices, object{"versions": object{"values": []object{version(r)}}})
	})
	for _, at := range []string{"/v1", "/v1/"} {
		r.Get(at, func(w http.ResponseWriter, r *http.Request) {
			rest.Reply(w, http.StatusOK, object{"version": version(r)})
		})
	}
	api := r.With(rest.Authenticate(backend, verifier, rest.BarbicanErrors))
	for route, serve := range map[string]func(*call) error{
		"GET /secrets": listSecrets, "POST /secrets": createSecret, "GET /secrets/{id}": showSecret, "PUT /secrets/{id}": setPayload,
		"DELETE /secrets/{id}": deleteSecret, "GET /secrets/{id}/payload": showPayload,
		"GET /containers": listContainers, "POST /containers": createContainer, "GET /containers/{id}": showContainer,
		"DELETE /containers/{id}": deleteContainer,
		"GET /secrets/{id}/acl":   showACL(findSecret), "GET /containers/{id}/acl": showACL(findContainer),
		"PUT /secrets/{id}/acl": setACL("secret", findSecret), "PUT /containers/{id}/acl": setACL("container", findContainer),
		"PATCH /secrets/{id}/acl": setACL("secret", findSecret), "PATCH /containers/{id}/acl": setACL("container", findContainer),
		"DELETE /secrets/{id}/acl": setACL("secret", findSecret), "DELETE /containers/{id}/acl": setACL("container", findContainer),
		"GET /secrets/{id}/metadata": ofSecret(showMetadata), "PUT /secrets/{id}/metadata": ofSecret(replaceMetadata),
		"POST /secrets/{id}/metadata": ofSecret(addMetadataKey), "GET /secrets/{id}/metadata/{key}": ofSecret(showMetadataKey),
		"PUT /secrets/{id}/metadata/{key}": ofSecret(updateMetadataKey), "DELETE /secrets/{id}/metadata/{key}": ofSecret(deleteMetadataKey),
		"GET /quotas": showQuotas, "GET /project-quotas/{project}": showProjectQuotas, "PUT /project-quotas/{project}": setProjectQuotas,
		"DELETE /project-quotas/{project}": setProjectQuotas,
	} {
		method, at, _ := strings.Cut(route, " ")
		api.Method(method, "/v1"+at, handle(backend, serve))
		if !strings.Contains(at, "{") { // barbicanclient adds a slash
			api.Method(method, "/v1"+at+"/", handle(backend, serve))
		}
	}
	return r
}

func version(r *http.Request) object {
	return object{
		"id": "v1", "status": "stable", "updated": "2015-04-28T00:00:00Z", "links": []rest.Link{{Rel: "self", Href: rest.BaseURL(r) + Path + "/v1/"}},
	}
}

func handle(backend rest.Backend, serve func(*call) error) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		c := &call{Request: r, w: w, backend: backend, caller: rest.CallerFrom(r.Context())}
		err := c.caller.RequireReader()
		if r.Method != http.MethodGet {
			err = c.caller.RequireMember()
		}
		if err == nil {
			c.view, err = rest.View(r, backend)
		}
		if err == nil {
			err = serve(c)
		}
		if err != nil {
			rest.BarbicanErrors.Fail(w, r, err)
		}
	}
}

// propose commits an op, and returns the ID that its result names.
func (c *call) propose(op cluster.Op) (string, error) {
	result, err := rest.Change(c.Request, c.backend, op)
	if err != nil {
		return "", err
	}
	return result.IDs[0], nil
}

// create commits an op that creates a "secret" or a "container", and replies with its URL.
func (c *call) create(kind string, op cluster.Op) error {
	if c.caller.ProjectID() == "" {
		return cluster.Errorf(cluster.Forbidden, "A %s can be created only with a token for a project.", kind)
	}
	id, err := c.propose(op)
	if err == nil {
		c.w.Header().Set("Location", c.ref(kind, id))
		rest.Reply(c.w, http.StatusCreated, object{kind + "_ref": c.ref(kind, id)})
	}
	return err
}

// change commits an op, and replies without a body.
func (c *call) change(op cluster.Op) error {
	_, err := c.propose(op)
	if err == nil {
		c.w.WriteHeader(http.StatusNoContent)
	}
	return err
}

func (c *call) ref(kind, id string) string {
	return rest.BaseURL(c.Request) + Path + "/v1/" + kind + "s/" + id
}

// idIn returns the ID in the URL of a secret or a container. Every node has another address, so the
// rest of the URL does not count, and it is never fetched.
func idIn(ref string) string { return path.Base(ref) }

func now() cluster.Time { return cluster.At(time.Now()) }

// timestamp is shown in whole seconds, but sorted exactly.
type timestamp cluster.Time

func (t timestamp) String() string { return cluster.Time(t).Std().Format(timeLayout) }

// MarshalText implements encoding.TextMarshaler.
func (t timestamp) MarshalText() ([]byte, error) { return []byte(t.String()), nil }

func orNull[T comparable](value T) any {
	var zero T
	if value == zero {
		return nil
	}
	return value
}

// withHeader adds the attributes that secrets and containers share.
func withHeader(h cluster.SecretHeader, o object) object {
	o["name"], o["status"], o["creator_id"] = orNull(h.Name), "ACTIVE", h.Creator
	o["created"], o["updated"] = timestamp(h.Created), timestamp(h.Updated)
	return o
}

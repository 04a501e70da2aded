package openstacktest

import (
	"encoding/json"
	"encoding/pem"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/uuid"
)

// Release is a release of OpenStack, at the first version of each service.
type Release int

// These are the releases from Zed to 2025.2.
const (
	Zed       Release = iota
	Antelope          // 2023.1
	Bobcat            // 2023.2
	Caracal           // 2024.1
	Dalmatian         // 2024.2, whose Cinder 25.0 has bug 2092534
	Epoxy             // 2025.1
	Flamingo          // 2025.2
)

// Config describes a deployment. Its zero value is Zed on files, with upstream's defaults.
type Config struct {
	Release Release
	Ceph    bool // Nova, Cinder and Glance keep their disks in RBD.
	TLS     bool // The cloud has a CA of its own.

	EnableForceUpload      bool     // in cinder.conf
	ImageConversionDisable bool     // in cinder.conf
	DiskFormats            []string // in glance-api.conf; nil allows all
	ImageSizeCap           int64    // in glance-api.conf; 0 is 1 TiB
	MachineType            string   // hw_machine_type in nova.conf

	// CutDownloadsAt, if positive, ends the first download of each image after that many bytes.
	CutDownloadsAt int64

	// SkipHashes leaves uploaded images without a hash, which no deployment does. Hashing is most
	// of the CPU time of a test with raw disks.
	SkipHashes bool

	// Before, if set, is called before each request. It may block, and may call the cloud's
	// methods.
	Before func(*http.Request)
}

// Object is a JSON object.
type Object = map[string]any

// Change is a request that has changed something, or has tried to.
type Change struct {
	Action string // "create", "update", "delete", or the name of an action, such as "os-stop"
	Kind   string // the collection, such as "servers"
	ID     string // empty for "create"
	Name   string // of the object before the request
	Status int
	Body   Object // below the body's only key
}

// Cloud is a running cloud.
type Cloud struct {
	t      *testing.T
	server *httptest.Server
	dir    string
	jobs   sync.WaitGroup

	mu      sync.Mutex
	config  Config
	objects map[string][]Object // by collection, as the APIs show them
	servers map[string]*server
	disks   map[string]Disk // by volume ID
	data    map[string]*imageData
	tokens  map[string]bool // true if it is about to expire
	changes []Change
}

// adminProject is the project of every token.
const adminProject = "ad000000000000000000000000000001"

// stepTime is how long each step of a service's background work takes.
const stepTime = 30 * time.Millisecond

// New starts a cloud, which ends with the test.
func New(t *testing.T, config Config) *Cloud {
	c := &Cloud{
		t: t, config: config, dir: t.TempDir(), objects: map[string][]Object{}, servers: map[string]*server{},
		disks: map[string]Disk{}, data: map[string]*imageData{}, tokens: map[string]bool{},
	}
	c.add("projects", Object{"id": adminProject, "name": "admin"})
	mux := http.NewServeMux()
	for _, routes := range []map[string]handler{c.keystone(), c.nova(), c.cinder(), c.glance(), c.neutron(), c.octavia()} {
		for pattern, h := range routes {
			mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) { c.serve(w, r, h) })
		}
	}
	mux.HandleFunc("/cluster/", http.NotFound) // A client asks whether the cloud is Kilonova.
	mux.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		t.Errorf("the stand-in for OpenStack lacks %s %s", r.Method, r.URL)
		http.NotFound(w, r)
	})
	c.server = httptest.NewUnstartedServer(mux)
	if config.TLS {
		c.server.StartTLS()
	} else {
		c.server.Start()
	}
	t.Cleanup(func() {
		c.server.Close()
		c.jobs.Wait()
	})
	return c
}

// Entry returns the cloud's entry in clouds.yaml, in one line.
func (c *Cloud) Entry() string {
	entry := fmt.Sprintf("auth: {auth_url: %q, user_id: admin, password: secret, project_id: %s}",
		c.server.URL+"/identity/v3", adminProject)
	if cert := c.server.Certificate(); cert != nil {
		path := filepath.Join(c.dir, "ca.pem")
		if err := os.WriteFile(path, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert.Raw}), 0o600); err != nil {
			c.t.Fatal(err)
		}
		entry += fmt.Sprintf(", cacert: %q", path)
	}
	return "{" + entry + "}"
}

// Configure changes the deployment.
func (c *Cloud) Configure(change func(*Config)) {
	c.locked(func() { change(&c.config) })
}

// TakeChanges returns the changes since its last call, in their order. Logins are not among them.
func (c *Cloud) TakeChanges() (changes []Change) {
	c.locked(func() { changes, c.changes = c.changes, nil })
	return changes
}

// List returns copies of a collection's objects, such as "servers", "volumes", "images" or "ports".
func (c *Cloud) List(kind string) (all []Object) {
	c.locked(func() {
		for _, o := range c.objects[kind] {
			all = append(all, maps.Clone(o))
		}
	})
	return all
}

// Get returns a copy of an object, or nil.
func (c *Cloud) Get(kind, id string) (o Object) {
	c.locked(func() { o = maps.Clone(c.find(kind, id)) })
	return o
}

// Update sets attributes of an object, as another user of the cloud would.
func (c *Cloud) Update(kind, id string, attributes Object) {
	c.locked(func() { maps.Copy(c.find(kind, id), attributes) })
}

// Delete removes an object, as another user of the cloud would.
func (c *Cloud) Delete(kind, id string) {
	c.locked(func() { c.remove(kind, id) })
}

func (c *Cloud) locked(do func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	do()
}

// after runs a step of background work under the lock, unless the test ends first.
func (c *Cloud) after(delay time.Duration, step func()) {
	c.jobs.Go(func() {
		select {
		case <-time.After(delay):
			c.locked(step)
		case <-c.t.Context().Done():
		}
	})
}

// add stores the union of some objects, of which later ones win. It gets an ID if it has none.
func (c *Cloud) add(kind string, parts ...Object) Object {
	o := Object{"id": uuid.NewString()}
	for _, part := range parts {
		maps.Copy(o, part)
	}
	c.objects[kind] = append(c.objects[kind], o)
	return o
}

func (c *Cloud) find(kind, id string) Object {
	if found := c.where(kind, "id", id); len(found) > 0 {
		return found[0]
	}
	return nil
}

// where lists the objects that have some values, which alternate with their keys. An empty value
// matches every object.
func (c *Cloud) where(kind string, pairs ...string) []Object {
	return slices.DeleteFunc(append([]Object{}, c.objects[kind]...), func(o Object) bool {
		for pair := range slices.Chunk(pairs, 2) {
			if (pair[1] != "" || pair[0] == "id") && fmt.Sprint(o[pair[0]]) != pair[1] {
				return true
			}
		}
		return false
	})
}

func (c *Cloud) remove(kind, id string) {
	c.objects[kind] = slices.DeleteFunc(c.objects[kind], func(o Object) bool { return o["id"] == id })
}

func text(o Object, key string) string {
	s, _ := o[key].(string)
	return s
}

// timestamp has the format of Cinder's times and of Nova's actions.
func timestamp() string { return time.Now().UTC().Format("2006-01-02T15:04:05.000000") }

// request is a request whose body was read. All bodies of these APIs have one key.
type request struct {
	*http.Request
	id   string // from the path
	key  string
	body Object
	sent http.Header // the headers of the response
}

// handler runs under the lock. Its result is sent as JSON, unless it is nil or an http.HandlerFunc,
// which runs without the lock.
type handler func(*request) (status int, result any)

func (c *Cloud) serve(w http.ResponseWriter, r *http.Request, h handler) {
	var before func(*http.Request)
	c.locked(func() { before = c.config.Before })
	if before != nil {
		before(r)
	}
	q := &request{Request: r, id: r.PathValue("id"), sent: w.Header()}
	var body map[string]Object
	if r.ContentLength != 0 {
		if err := json.NewDecoder(r.Body).Decode(&body); err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
	}
	for key, value := range body {
		q.key, q.body = key, value
	}
	c.mu.Lock()
	status, result := c.dispatch(q, h)
	stream, streams := result.(http.HandlerFunc)
	var answer []byte
	if result != nil && !streams {
		answer, _ = json.Marshal(result)
	}
	c.mu.Unlock()
	if streams {
		stream(w, r)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_, _ = w.Write(answer)
}

// dispatch checks the token, runs the handler and records a change.
func (c *Cloud) dispatch(r *request, h handler) (int, any) {
	if strings.HasSuffix(r.URL.Path, "/") || r.key == "auth" { // Lists of versions and logins need no token.
		return h(r)
	}
	if _, known := c.tokens[r.Header.Get("X-Auth-Token")]; !known {
		return fault(http.StatusUnauthorized, "The request you have made requires authentication.")
	}
	if r.Method == http.MethodGet {
		return h(r)
	}
	path, isAction := strings.CutSuffix(r.URL.Path, "/action")
	change := Change{Action: r.key, Kind: filepath.Base(strings.TrimSuffix(path, r.id)), ID: r.id, Body: r.body}
	if !isAction {
		change.Action = map[string]string{"POST": "create", "PUT": "update", "DELETE": "delete"}[r.Method]
	}
	change.Name = text(c.find(change.Kind, r.id), "name")
	status, result := h(r)
	change.Status = status
	c.changes = append(c.changes, change)
	return status, result
}

// fault has the form of Nova's and Cinder's errors (api/openstack/wsgi.py, Fault). The other
// services' own forms are not modelled.
func fault(status int, format string, args ...any) (int, any) {
	name, ok := map[int]string{400: "badRequest", 404: "itemNotFound", 409: "conflictingRequest"}[status]
	if !ok {
		name = "computeFault"
	}
	return status, Object{name: Object{"code": status, "message": fmt.Sprintf(format, args...)}}
}

// show serves an object below a key.
func (c *Cloud) show(kind, key string) handler {
	return func(r *request) (int, any) {
		if o := c.find(kind, r.id); o != nil {
			return http.StatusOK, Object{key: o}
		}
		return fault(http.StatusNotFound, "The %s %s could not be found.", key, r.id)
	}
}

// list serves a collection, which the query may filter by some attributes.
func (c *Cloud) list(kind string, filters ...string) handler {
	return func(r *request) (int, any) {
		var pairs []string
		for _, name := range filters {
			pairs = append(pairs, name, r.FormValue(name))
		}
		return http.StatusOK, Object{kind: c.where(kind, pairs...)}
	}
}

func constant(result Object) handler {
	return func(*request) (int, any) { return http.StatusOK, result }
}

// minorVersion returns the second number of the microversion that a request names, or 0.
func (r *request) minorVersion() (minor int) {
	_, after, _ := strings.Cut(r.Header.Get("OpenStack-API-Version"), ".")
	_, _ = fmt.Sscan(after, &minor)
	return minor
}

// tenant returns the project whose servers or volumes a list has, or "" for all. Nova and Cinder
// ignore project_id without all_tenants.
func (r *request) tenant() string {
	if !r.URL.Query().Has("all_tenants") {
		return adminProject
	}
	return r.FormValue("project_id")
}

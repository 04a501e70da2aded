package guards

import (
	"cmp"
	_ "embed"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"

	"github.com/go-chi/chi/v5"

	"github.com/kilonova/kilonova/httpapi/rest/admission"
	"github.com/kilonova/kilonova/internal/lazyregexp"
)

// Route is the guards of one request.
type Route struct {
	Class   admission.Class
	Server  string // the ID of the server whose lock stops the request; empty if only its commands decide
	Pattern string // the method and the path, as Declared returns them

	ForGrantees bool // Declare has opened the route to callers who have only granted servers
}

type declaration struct {
	method, path string
	class        admission.Class
	lock         string // the parameter of the path that names the server, or ""
	forGrantees  bool
}

//go:embed routes.txt
var text string

var classes = map[string]admission.Class{
	"read": admission.Read, "write": admission.Write, "login": admission.Login, "bytes": admission.Bytes, "slow": admission.Slow,
}

// added are the routes that were given to Declare.
var added []declaration

// Declare adds a route that is not in routes.txt. Its path is written as there, and lock is the
// parameter of the path that names the server, or "". Call it only during package initialization.
func Declare(method, path string, class admission.Class, lock string, forGrantees bool) {
	added = append(added, declaration{method, path, class, lock, forGrantees})
}

// table returns the declarations by method and pattern, and a router that finds the patterns.
var table = sync.OnceValues(func() (map[string]declaration, *chi.Mux) {
	all, patterns := map[string]declaration{}, chi.NewMux()
	for _, d := range append(listed(), added...) {
		key := d.method + " " + d.path
		if _, taken := all[key]; taken {
			panic("the route " + key + " is declared twice")
		}
		all[key] = d
		patterns.Method(d.method, d.path, http.NotFoundHandler())
	}
	return all, patterns
})

// listed returns the routes in routes.txt.
func listed() (all []declaration) {
	for line := range strings.Lines(text) {
		f := strings.Fields(line)
		if len(f) == 0 || f[0] == "#" {
			continue
		}
		if len(f) < 3 || f[1] != "commands" && (f[1][0] != '{' || !strings.Contains(f[0], f[1])) {
			panic(fmt.Sprintf("routes.txt: %q needs a path, a lock and methods", line))
		}
		for _, field := range f[2:] {
			method, name, _ := strings.Cut(field, "=")
			class, known := classes[name]
			if !known {
				panic(fmt.Sprintf("routes.txt: %s of %s has an unknown class", field, f[0]))
			}
			d := declaration{method: method, path: f[0], class: class}
			if f[1] != "commands" && method != http.MethodGet {
				d.lock = strings.Trim(f[1], "{}")
			}
			all = append(all, d)
		}
	}
	return all
}

// prefix matches the optional version and project ID with which a path begins below its service.
var prefix = lazyregexp.New(`^(/v[0-9.]+)?(/[0-9a-f]{32})?(/|$)`)

// Normalize returns a method, and a path or a pattern of a service, as routes.txt writes them.
func Normalize(service, method, path string) (string, string) {
	if method == http.MethodHead {
		method = http.MethodGet
	}
	path = strings.TrimPrefix(path, "/"+service)
	return method, strings.TrimRight("/"+service+"/"+path[len(prefix.FindString(path)):], "/")
}

// Find returns the guards of a request to a service. It returns false if the request has no route.
func Find(service string, r *http.Request) (Route, bool) {
	all, patterns := table()
	method, path := Normalize(service, r.Method, cmp.Or(r.URL.RawPath, r.URL.Path))
	match := chi.NewRouteContext()
	pattern := method + " " + patterns.Find(match, method, path)
	d, ok := all[pattern]
	return Route{d.class, match.URLParam(d.lock), pattern, d.forGrantees}, ok
}

// Declared returns the method and the pattern of every declared route, sorted.
func Declared() []string {
	all, _ := table()
	return slices.Sorted(maps.Keys(all))
}

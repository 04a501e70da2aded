// Package s3test is an S3 server in memory, for tests of what real servers rarely do on demand. It has
// one bucket, checks no signature, and demands Content-MD5 as a bucket with Object Lock does.
package s3test

import (
	"crypto/md5"
	"encoding/base64"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

// Bucket is the name of the bucket. It may be in the path or in the host name, so the server also
// works as an HTTP proxy for any host.
const Bucket = "bucket"

// Server listens on the loopback interface. It is safe for concurrent use.
type Server struct {
	URL string

	mu        sync.Mutex
	objects   map[string]object
	now       time.Time // advances by a second with each write
	intercept func(http.ResponseWriter, *http.Request) bool
}

type object struct {
	data     []byte
	modified time.Time
	archived bool
	class    string
}

// New starts a server, which ends with the test.
func New(t testing.TB) *Server {
	s := &Server{objects: map[string]object{}, now: time.Now().UTC()}
	server := httptest.NewServer(http.HandlerFunc(s.serve))
	t.Cleanup(server.Close)
	s.URL = server.URL
	return s
}

// Intercept shows each request to f first, one at a time. f reports whether it has answered.
func (s *Server) Intercept(f func(http.ResponseWriter, *http.Request) bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.intercept = f
}

// Archive makes the objects of at least the given size unreadable, as a lifecycle rule does. They
// then show the storage class, which may be empty.
func (s *Server) Archive(size int, class string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for key, o := range s.objects {
		if len(o.data) >= size {
			o.archived, o.class = true, class
			s.objects[key] = o
		}
	}
}

// Refuse answers with an error of S3.
func Refuse(w http.ResponseWriter, status int, code string) {
	w.WriteHeader(status)
	fmt.Fprintf(w, "<Error><Code>%s</Code></Error>", code)
}

func (s *Server) serve(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	s.mu.Lock()
	defer s.mu.Unlock()
	if err != nil || s.intercept != nil && s.intercept(w, r) {
		return
	}
	key, sum := strings.TrimPrefix(r.URL.Path, "/"), md5.Sum(body)
	if !strings.HasPrefix(r.Host, Bucket+".") {
		key = strings.TrimPrefix(key, Bucket+"/")
	}
	switch o, exists := s.objects[key]; {
	case key == "" && r.URL.Query().Has("list-type"):
		s.list(w, r.FormValue("prefix"), r.FormValue("start-after"))
	case r.Method == http.MethodPut && r.Header.Get("Content-MD5") != base64.StdEncoding.EncodeToString(sum[:]):
		Refuse(w, http.StatusBadRequest, "InvalidRequest")
	case r.Method == http.MethodPut:
		s.now = s.now.Add(time.Second)
		s.objects[key] = object{data: body, modified: s.now}
	case r.Method == http.MethodDelete:
		delete(s.objects, key)
		w.WriteHeader(http.StatusNoContent)
	case !exists:
		Refuse(w, http.StatusNotFound, "NoSuchKey")
	case o.archived && r.Method == http.MethodGet:
		Refuse(w, http.StatusForbidden, "InvalidObjectState")
	default:
		w.Header().Set("Last-Modified", o.modified.Format(http.TimeFormat))
		w.Header().Set("Content-Length", fmt.Sprint(len(o.data)))
		w.Header().Set("X-Amz-Storage-Class", o.class)
		w.Write(o.data)
	}
}

func (s *Server) list(w io.Writer, prefix, after string) {
	fmt.Fprint(w, "<ListBucketResult>")
	for _, key := range slices.Sorted(maps.Keys(s.objects)) {
		if o := s.objects[key]; strings.HasPrefix(key, prefix) && key > after {
			fmt.Fprintf(w, "<Contents><Key>%s</Key><Size>%d</Size><LastModified>%s</LastModified><StorageClass>%s</StorageClass></Contents>",
				key, len(o.data), o.modified.Format(time.RFC3339), o.class)
		}
	}
	fmt.Fprint(w, "</ListBucketResult>")
}

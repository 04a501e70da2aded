package importer

import (
	"bytes"
	"crypto/sha512"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"path"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/gophercloud/gophercloud/v2"
	"github.com/gophercloud/gophercloud/v2/openstack/blockstorage/v3/volumes"

	"github.com/kilonova/kilonova/client"
	"github.com/kilonova/kilonova/client/cloudconfig"
)

// mockSource is an OpenStack cloud with the project "shop", which has one stopped server and three volumes. Lists have
// one item on a page. Its fields are set before the first request.
type mockSource struct {
	scope      string            // the project of the login
	interfaces map[string]string // of the services in the catalog
	lockedBy   string
	answers    map[string]any                                // by path; a list is below the path's last word
	fault      func(http.ResponseWriter, *http.Request) bool // reports whether it has answered
	token      atomic.Int64                                  // the only valid one
}

const mockTime = "2026-01-01T00:00:00.000000"

func newMockSource() *mockSource {
	server := attributes{"id": "web", "name": "web", "tenant_id": "shop", "status": "SHUTOFF", "locked": true, "image": "",
		"flavor": attributes{"id": "small"}, "OS-EXT-SRV-ATTR:root_device_name": "/dev/vda"}
	var disks []attributes
	for _, id := range []string{"a", "b", "c"} {
		disks = append(disks, attributes{"id": id, "size": 1, "status": "available", "os-vol-tenant-attr:tenant_id": "shop", "updated_at": mockTime})
	}
	return &mockSource{
		scope: "operators", lockedBy: "admin",
		interfaces: map[string]string{"compute": "public", "network": "public", "image": "public", "volumev3": "public", "load-balancer": "public"},
		answers: map[string]any{
			"/compute/servers/detail": []attributes{server}, "/compute/servers/web": attributes{"server": server},
			"/compute/servers/web/os-instance-actions":   attributes{"instanceActions": []any{}},
			"/compute/servers/web/os-volume_attachments": attributes{"volumeAttachments": []attributes{{"device": "/dev/vda", "volumeId": "a"}}},
			"/compute/os-server-groups":                  attributes{"server_groups": []any{}},
			"/compute/os-quota-sets/shop":                attributes{"quota_set": attributes{}},
			"/volumev3/os-quota-sets/shop":               attributes{"quota_set": attributes{}},
			"/network/v2.0/quotas/shop":                  attributes{"quota": attributes{}},
			"/load-balancer/v2.0/lbaas/quotas/shop":      attributes{"quota": attributes{}},
			"/volumev3/volumes/detail":                   disks,
		},
	}
}

func (s *mockSource) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if s.fault != nil && s.fault(w, r) {
		return
	}
	w.Header().Set("Content-Type", "application/json")
	answer := s.answers[r.URL.Path]
	list, isList := answer.([]attributes)
	switch {
	case r.URL.Path == "/v3/auth/tokens":
		var catalog []attributes
		for kind, at := range s.interfaces {
			catalog = append(catalog, attributes{"type": kind, "endpoints": []attributes{{"interface": at, "url": "http://" + r.Host + "/" + kind}}})
		}
		w.Header().Set("X-Subject-Token", fmt.Sprint(s.token.Add(1)))
		w.WriteHeader(http.StatusCreated)
		answer = attributes{"token": attributes{"catalog": catalog, "project": attributes{"id": s.scope}}}
	case r.Header.Get("X-Auth-Token") != fmt.Sprint(s.token.Load()):
		w.WriteHeader(http.StatusUnauthorized)
	case strings.HasSuffix(r.URL.Path, "/"):
		answer = attributes{"versions": []attributes{{"id": "v2.0", "status": "CURRENT"}, {"id": "v3.0", "status": "CURRENT"}}}
	case r.Header.Get("X-OpenStack-Nova-API-Version") == "2.98":
		w.WriteHeader(http.StatusNotAcceptable)
	case isList || answer == nil:
		key := strings.ReplaceAll(path.Base(strings.TrimSuffix(r.URL.Path, "/detail")), "-", "_")
		if by := r.FormValue("locked_by"); by != "" && by != s.lockedBy {
			list = nil
		}
		at := len(r.FormValue("marker"))
		page := attributes{key: append([]attributes{}, list[at:min(at+1, len(list))]...)}
		if answer = page; at < len(list) {
			page[key+"_links"] = []attributes{{"rel": "next", "href": "?marker=" + strings.Repeat("x", at+1)}}
		}
	}
	_ = json.NewEncoder(w).Encode(answer)
}

// connect logs in to the source, which may be silent for half a second.
func (s *mockSource) connect(t *testing.T) *Move {
	server := httptest.NewServer(s)
	t.Cleanup(server.Close)
	before := sourcePause
	sourcePause = time.Microsecond
	t.Cleanup(func() { sourcePause = before })
	const timeout = 500 * time.Millisecond
	auth := gophercloud.AuthOptions{IdentityEndpoint: server.URL + "/v3", UserID: "admin", Password: "secret", TenantID: s.scope}
	source, err := Source{Location: "openstack://mock", Timeout: timeout, LogIn: func(string) (*client.Cloud, error) {
		return client.LogIn(t.Context(), client.Login{Settings: &cloudconfig.Cloud{Auth: auth, Timeout: timeout}})
	}}.connectOpenStack(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(source.Close)
	return &Move{source: source, project: Project{ID: "shop"}}
}

// answerWith makes all requests below a path fail.
func answerWith(status int, below string) func(http.ResponseWriter, *http.Request) bool {
	return func(w http.ResponseWriter, r *http.Request) bool {
		if strings.HasPrefix(r.URL.Path, below) {
			w.WriteHeader(status)
		}
		return strings.HasPrefix(r.URL.Path, below)
	}
}

func stall(w http.ResponseWriter, r *http.Request, after []byte) {
	_, _ = w.Write(after)
	_ = http.NewResponseController(w).Flush()
	select {
	case <-r.Context().Done():
	case <-time.After(20 * time.Second):
		panic("the client waits without a limit")
	}
}

// The second page of a list fails twice, in each way that may pass. The project is read whole all the same.
func TestImportProject_OutlastsFaultsOfTheSource(t *testing.T) {
	for _, fault := range []string{"401", "429", "500", "502", "503", "504", "dropped", "cut", "stalled"} {
		t.Run(fault, func(t *testing.T) {
			s := newMockSource()
			var hits atomic.Int64
			s.fault = func(w http.ResponseWriter, r *http.Request) bool {
				if r.URL.Path != "/volumev3/volumes/detail" || r.FormValue("marker") != "x" || hits.Add(1) > 2 || hits.Load() > 1 && (fault == "401" || fault == "stalled") {
					return false
				}
				switch fault {
				case "401":
					s.token.Add(1)
					return false
				case "dropped":
					panic(http.ErrAbortHandler)
				case "cut":
					_, _ = io.WriteString(w, `{"volumes": [`)
				case "stalled":
					stall(w, r, []byte(`{"volumes": [`))
				default:
					var status int
					_, _ = fmt.Sscan(fault, &status)
					w.WriteHeader(status)
				}
				return true
			}
			began := time.Now()
			// The transport's own retries, which wait a second each, are left out.
			p, err := s.connect(t).readSilent(client.SendOnce(t.Context()))
			if err != nil || len(p.Volumes) != 3 || len(p.Servers) != 1 || hits.Load() < 2 || time.Since(began) >= 20*time.Second {
				t.Errorf("after %d requests for the page, the project is %+v: %v", hits.Load(), p, err)
			}
		})
	}
}

// A service that the source lacks is a note. Whatever else hides a part of the project, or lets it run there, is an error.
func TestImportProject_IsReadWholeAndOffOrNotAtAll(t *testing.T) {
	for name, c := range map[string]struct {
		change        func(*mockSource)
		note, failure string
	}{
		"no Cinder":           {change: func(s *mockSource) { delete(s.interfaces, "volumev3") }, note: "no volume service"},
		"no Octavia":          {change: func(s *mockSource) { delete(s.interfaces, "load-balancer") }, note: "no load balancer service"},
		"no Glance":           {change: func(s *mockSource) { delete(s.interfaces, "image") }, failure: "image service"},
		"Cinder down":         {change: func(s *mockSource) { s.fault = answerWith(502, "/volumev3") }, failure: "volume"},
		"Octavia down":        {change: func(s *mockSource) { s.fault = answerWith(404, "/load-balancer") }, failure: "load balancer"},
		"Octavia's list down": {change: func(s *mockSource) { s.fault = answerWith(500, "/load-balancer/v2.0/lbaas/load") }, failure: "loadbalancers"},
		"Cinder internal":     {change: func(s *mockSource) { s.interfaces["volumev3"] = "internal" }, failure: "no public endpoint"},
		"a cell down": {failure: "missing in the source's list", change: func(s *mockSource) {
			s.answers["/network/v2.0/ports"] = []attributes{{"id": "p", "project_id": "shop", "device_owner": "compute:nova", "device_id": "far"}}
			s.answers["/compute/servers/far"] = attributes{"server": attributes{"status": "UNKNOWN", "tenant_id": "shop"}}
		}},
		"a login to the project": {change: func(s *mockSource) { s.scope = "shop" }, failure: "Log in to another project"},
		"an owner's lock":        {change: func(s *mockSource) { s.lockedBy = "owner" }, failure: "no administrator's lock"},
		"a router enabled during the reading": {failure: "router edge is enabled", change: func(s *mockSource) {
			var late atomic.Bool
			s.fault = func(w http.ResponseWriter, r *http.Request) bool {
				if r.URL.Path != "/network/v2.0/routers" || !late.Swap(true) {
					return false
				}
				_, _ = io.WriteString(w, `{"routers": [{"id": "edge", "project_id": "shop", "admin_state_up": true, "external_gateway_info": {"network_id": "n"}}]}`)
				return true
			}
		}},
	} {
		t.Run(name, func(t *testing.T) {
			s := newMockSource()
			c.change(s)
			p, err := s.connect(t).readSilent(t.Context())
			if c.failure != "" && !strings.Contains(fmt.Sprint(err), c.failure) || c.note != "" && (err != nil || !strings.Contains(fmt.Sprint(p.notes), c.note)) {
				t.Errorf("the project is %+v: %v", p, err)
			}
		})
	}
}

// Old clouds have flavors with a disk size of 0.
func TestImportProject_NamesAFlavorWithoutADiskSize(t *testing.T) {
	s := newMockSource()
	server := s.answers["/compute/servers/detail"].([]attributes)[0]
	server["image"], server["flavor"] = attributes{"id": "debian"}, attributes{"id": "small", "original_name": "m1.legacy", "disk": 0}
	s.answers["/compute/servers/web/os-volume_attachments"] = attributes{"volumeAttachments": []attributes{}}
	p, err := s.connect(t).read(t.Context())
	if err != nil || !strings.Contains(fmt.Sprint(p.refusals), `the flavor "m1.legacy", whose disk size is 0. Resize it`) {
		t.Errorf("the project is %+v: %v", p, err)
	}
}

// A disk's version is what the end of its own upload has left, and only if that end was seen.
func TestImportProject_VersionFollowsItsOwnUpload(t *testing.T) {
	defer func(before time.Duration) { unwatchedLimit = before }(unwatchedLimit)
	for _, unwatchedLimit = range []time.Duration{time.Minute, 0} {
		s := newMockSource()
		s.answers["/volumev3/volumes/a/action"] = attributes{"os-volume_upload_image": attributes{"image_id": "i"}}
		s.answers["/image/v2/images/i"] = attributes{"id": "i", "status": "active"}
		var polls atomic.Int64
		s.fault = func(w http.ResponseWriter, r *http.Request) bool {
			if r.URL.Path == "/volumev3/volumes/a" {
				n := polls.Add(1) // Cinder ends the upload after the image has become active.
				fmt.Fprintf(w, `{"volume": {"status": %q, "updated_at": "2026-01-01T00:00:0%d.000000"}}`, []string{"available", "uploading", "available"}[n-1], n)
			}
			return r.URL.Path == "/volumev3/volumes/a"
		}
		source := s.connect(t).source
		at := func(second int) sourceDisk {
			return volumeDisk(volumes.Volume{ID: "a", UpdatedAt: time.Date(2026, 1, 1, 0, 0, second, 0, time.UTC)}, "")
		}
		d := at(1)
		if _, err := source.saveDisk(t.Context(), &d, formatsFor(d)); err != nil || sameDisk(d, at(3)) != (unwatchedLimit > 0) || sameDisk(d, at(4)) {
			t.Errorf("with the limit %v, the disk is of %v: %v", unwatchedLimit, d.updated, err)
		}
	}
}

// A download goes on for as long as it makes progress, and never gives out all of an image that is damaged.
func TestImportProject_DownloadIsWholeOrAnError(t *testing.T) {
	data := make([]byte, 1000)
	_, _ = rand.NewChaCha8([32]byte{}).Read(data)
	image := &glanceImage{ID: "i", Size: 1000, Algorithm: "sha512", Hash: fmt.Sprintf("%x", sha512.Sum512(data))}
	for fault, failure := range map[string]string{
		"stalls once": "", "is slow": "", "drops often": "", "has no ranges": "", "refuses ranges": "", "ends early": "100 of the image's 1000 bytes", "is damaged": "checksum",
	} {
		t.Run(fault, func(t *testing.T) {
			s := newMockSource()
			var turns atomic.Int64
			s.fault = func(w http.ResponseWriter, r *http.Request) bool {
				if r.URL.Path != "/image/v2/images/i/file" {
					return false
				}
				switch turn := turns.Add(1); {
				case fault == "is slow":
					for i := range 20 {
						_, _ = w.Write(data[i*50:][:50])
						_ = http.NewResponseController(w).Flush()
						time.Sleep(35 * time.Millisecond)
					}
				case fault == "is damaged":
					_, _ = w.Write(make([]byte, 1000))
				case fault == "stalls once" && turn == 1:
					stall(w, r, data[:100])
				case fault == "ends early":
					_, _ = w.Write(data[:100])
				case fault == "refuses ranges" && r.Header.Get("Range") != "":
					w.WriteHeader(http.StatusBadRequest)
				case fault == "has no ranges", fault == "refuses ranges":
					_, _ = w.Write(data[:min(turn*400, 1000)])
				case fault == "drops often":
					var from int
					_, _ = fmt.Sscanf(r.Header.Get("Range"), "bytes=%d-", &from)
					w.Header().Set("Content-Length", fmt.Sprint(1000-from))
					w.WriteHeader(http.StatusPartialContent)
					_, _ = w.Write(data[from:][:100])
				default:
					http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(data))
				}
				return true
			}
			var got []byte
			err := s.connect(t).source.readImageData(t.Context(), image, "image", func(r *imageReader) (err error) {
				got, err = io.ReadAll(r)
				return err
			})
			if failure == "" && (err != nil || !bytes.Equal(got, data)) || failure != "" && (len(got) == len(data) || !strings.Contains(fmt.Sprint(err), failure)) {
				t.Errorf("%d bytes were read: %v", len(got), err)
			}
		})
	}
}

// A source that fails to say what it is does not pass for Nova, whose servers would get other hardware.
func TestIsKilonova_FailsWithoutAnAnswer(t *testing.T) {
	for status, fails := range map[int]bool{200: false, 403: false, 404: false, 500: true, 503: true} {
		source := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(status)
			_, _ = io.WriteString(w, `{"service_providers": [{"name": "kilonova"}]}`)
		}))
		got, err := isKilonova(t.Context(), at(source.URL).Network())
		if source.Close(); got != (status == http.StatusOK) || (err != nil) != fails {
			t.Errorf("status %d gives %t and %v", status, got, err)
		}
	}
}

// A list is read through all its pages. One that leads in a circle, or lacks its items or a page, is an error.
func TestReadList_IsWholeOrAnError(t *testing.T) {
	source := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		page := attributes{"ports": []attributes{{"id": "after " + r.FormValue("marker")}}}
		if r.FormValue("marker") == "" || r.URL.Path == "/v2.0/circle" {
			page["ports_links"] = []attributes{{"rel": "next", "href": "http://elsewhere/ports?marker=1"}}
		} else if r.URL.Path == "/v2.0/cut" {
			page = nil
		} else if r.URL.Path == "/v2.0/gone" {
			w.WriteHeader(http.StatusNotFound)
		}
		_ = json.NewEncoder(w).Encode(page)
	}))
	defer source.Close()
	of := at(source.URL).Network()
	for path, want := range map[string]int{"ports": 2, "circle": 0, "cut": 0, "gone": 0} {
		if got, err := readList[neutronPort](t.Context(), of, path, "ports", nil); len(got) != want || (client.UnlessMissing(err) == nil) != (want > 0) {
			t.Errorf("%s gives %v and %v", path, got, err)
		}
	}
}

package clusterapi_test

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-chi/chi/v5"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// fakeFiles has a file at every path, whose content is that path. The downloads of /early and /late fail.
type fakeFiles struct{}

func (f fakeFiles) Browse(_ context.Context, _ *cluster.View, _ *cluster.Backup, use func(clusterapi.BackupTree) error) error {
	return use(f)
}

func (fakeFiles) ReadBytes() int64 { return 1 }

func (fakeFiles) List(path string) (clusterapi.BackupFile, []clusterapi.BackupFile, error) {
	return clusterapi.BackupFile{Name: path[1:], Path: path, Type: clusterapi.FileTypeFile, SizeBytes: int64(len(path))}, nil, nil
}

func (f fakeFiles) Open(path string) (clusterapi.BackupFile, func(io.Writer) error, error) {
	file, _, _ := f.List(path)
	sizes := map[string]int{"/early": 10, "/late": 3 << 20}
	if sizes[path] > 0 {
		file.Type = clusterapi.FileTypeFolder
	}
	return file, func(w io.Writer) error {
		if _, err := io.WriteString(w, path+strings.Repeat("x", sizes[path])); err != nil || sizes[path] == 0 {
			return err
		}
		return cluster.Errorf(cluster.Conflict, "It is damaged.")
	}, nil
}

// reportedEvents is a rest.Auditor.
type reportedEvents []string

func (*reportedEvents) Node() (string, bool) { return "node-1", true }

func (r *reportedEvents) Report(e cluster.ReportedEvent) {
	*r = append(*r, fmt.Sprint(e.Audit.Action, " ", e.Audit.Detail, " ", e.Failed))
}

// withFiles returns the path of a backup of the project demo.
func withFiles(t *testing.T) (*api, string, *reportedEvents) {
	a, events := withServerAndTarget(t), &reportedEvents{}
	config, r := a.config(), chi.NewRouter()
	config.Files = fakeFiles{}
	service := rest.Service{Name: "cluster", Errors: rest.NovaErrors, Log: slog.New(slog.DiscardHandler), Auditor: events}
	r.Mount("/cluster", service.Wrap(clusterapi.Router(config)))
	a.handler = r
	return a, "/backups/" + string(a.saveServer(webID)), events
}

func TestBackupFiles_AreForMembersOfTheProject(t *testing.T) {
	a, backup, events := withFiles(t)
	for token, status := range map[string]int{"": 401, "viewer": 403, "other": 404, "demo": 200, "admin": 200} {
		a.as(token, status, "GET "+backup+"/files?path=/a", "")
		a.as(token, status, "GET "+backup+"/download?path=/a", "")
		if status != 200 {
			a.as(token, status, "POST "+backup+"/download-link", `{"download_link":{"path":"/a"}}`)
		}
	}
	a.wantText(strings.Join(*events, "\n"), "backup.list_files path /a false", "backup.download path /a false", "backup.download path /a true")
	unfinished := cluster.BackupID(rest.NewUUID())
	a.Must(&cluster.CreateBackup{ID: unfinished, Server: webID})
	a.as("demo", 409, "GET /backups/"+string(unfinished)+"/files", "")
}

func TestBackupFiles_AreNeverDisplayedAsPages(t *testing.T) {
	a, backup, _ := withFiles(t)
	_, h, _ := a.ask("GET", backup+`/download?path=/%3Cb%3E%22.html`, "demo", "")
	a.wantText(fmt.Sprint(h), `attachment; filename="<b>\".html"`, "application/octet-stream", "nosniff", "sandbox")
}

// An early failure gets an error response, and a late one breaks the connection.
func TestBackupFiles_FailedDownloadsDoNotLookComplete(t *testing.T) {
	a, backup, events := withFiles(t)
	a.wantText(a.as("demo", 409, "GET "+backup+"/download?path=/early", ""), "It is damaged.")
	server := httptest.NewServer(a.handler)
	req, _ := http.NewRequest("GET", server.URL+clusterapi.Path+backup+"/download?path=/late", nil)
	req.Header.Set(rest.TokenHeader, "demo")
	res, err := server.Client().Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	if n, err := io.Copy(io.Discard, res.Body); err == nil {
		t.Errorf("the download ended without an error after %d bytes", n)
	}
	server.Close()
	a.wantText(strings.Join(*events, "\n"), "path /late, which broke off")
}

func TestDownloadLinks_WorkOnceForOnePath(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, backup, _ := withFiles(t)
		newLink := func() string {
			var body map[string]clusterapi.DownloadLink
			if err := json.Unmarshal([]byte(a.as("demo", 201, "POST "+backup+"/download-link", `{"download_link":{"path":"/a"}}`)), &body); err != nil {
				t.Fatal(err)
			}
			return strings.TrimPrefix(body["download_link"].URL, clusterapi.Path)
		}
		link, old := newLink(), newLink()
		a.as("", 401, "GET "+strings.Replace(link, "/download", "/files", 1), "")
		if got := a.as("", 200, "GET "+link+"&path=/b", ""); got != "/a" {
			t.Errorf("the link gives %q", got)
		}
		a.as("", 401, "GET "+link, "")
		time.Sleep(2 * time.Minute)
		a.as("", 401, "GET "+old, "")
	})
}

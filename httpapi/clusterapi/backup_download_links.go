package clusterapi

import (
	"crypto/rand"
	"net/http"
	"net/url"
	"sync/atomic"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

const (
	ticketLifetime = time.Minute
	maxTickets     = 4096
)

// NewDownloadLink is the body of a request for a download link, below the key "download_link".
type NewDownloadLink struct {
	Path string `json:"path"`
}

// DownloadLink lets a browser save a download by itself, which it cannot do with a token in a
// header. The link works once, on the node that made it.
type DownloadLink struct {
	URL     string    `json:"url"` // without the scheme and the host
	Expires time.Time `json:"expires"`
}

// ticket is the request that a download link stands for.
type ticket struct {
	route, path, token string
	expires            time.Time
	used               atomic.Bool
}

var CreateDownloadLink = bodyRoute("POST /backups/{backup}/download-link", forMembers, classSlow, (*call).createDownloadLink,
	spec{body: "download_link", reply: "download_link", status: http.StatusCreated,
		summary: "Create a download link for a browser", doc: "../operations/restore.md#api"})

// createDownloadLink opens the path first, because a page does not learn why a download fails.
func (c *call) createDownloadLink(req NewDownloadLink) (DownloadLink, error) {
	t := &ticket{route: Path + "/backups/" + rest.Param(c.r, "backup") + "/download", token: c.r.Header.Get(rest.TokenHeader)}
	err := c.browse(req.Path, func(tree BackupTree) error {
		file, _, err := tree.Open(req.Path)
		t.path = file.Path
		return err
	})
	if err != nil {
		return DownloadLink{}, err
	}
	id := rand.Text()
	t.expires = time.Now().Add(ticketLifetime)
	c.tickets.Put(id, t)
	return DownloadLink{URL: t.route + "?ticket=" + id, Expires: t.expires.UTC().Truncate(time.Second)}, nil
}

// redeemTickets turns the request of a download link into the one that it stands for. That is then
// authenticated like any other, so a link ends with its token.
func (s *server) redeemTickets(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get(rest.TokenHeader) == "" && r.URL.Query().Has("ticket") {
			t, ok := s.tickets.Get(r.URL.Query().Get("ticket"))
			if !ok || r.Method != http.MethodGet || r.URL.Path != t.route || time.Now().After(t.expires) || t.used.Swap(true) {
				rest.NovaErrors.Fail(w, r, cluster.Errorf(cluster.Unauthorized, "The download link has expired, was used already, or is from another node."))
				return
			}
			r = r.Clone(r.Context())
			r.Header.Set(rest.TokenHeader, t.token)
			r.URL.RawQuery = url.Values{"path": {t.path}}.Encode()
		}
		next.ServeHTTP(w, r)
	})
}

package peer

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"

	"github.com/go-chi/chi/v5"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/hostsystem"
)

const hostSystemPath = "/v1/host-system"

func (s *server) hostSystemRoutes(r chi.Router) {
	if s.System == nil {
		return
	}
	answer := func(w http.ResponseWriter, v any, err error) {
		if err != nil {
			err = cluster.Errorf(cluster.Conflict, "%v", err)
		}
		s.answer(w, v, err)
	}
	r.Get(hostSystemPath, func(w http.ResponseWriter, r *http.Request) { answer(w, s.System.Describe(r.Context()), nil) })
	r.Post(hostSystemPath+"/refresh", func(w http.ResponseWriter, r *http.Request) { answer(w, struct{}{}, s.System.Refresh(r.Context())) })
	r.Get(hostSystemPath+"/log", func(w http.ResponseWriter, r *http.Request) {
		count, _ := strconv.Atoi(r.URL.Query().Get("lines"))
		lines, err := s.System.Log(r.Context(), max(count, 1), r.URL.Query().Get("kernel") == "true")
		answer(w, lines, err)
	})
	r.Put(hostSystemPath+"/packages/{roll}", func(w http.ResponseWriter, r *http.Request) {
		body, fromRoot := http.MaxBytesReader(w, r.Body, hostsystem.MaxPackageBytes), r.URL.Query().Get("root") == "true"
		if err := s.System.CheckConsent(fromRoot); err != nil || r.ContentLength == 0 {
			_, _ = io.Copy(io.Discard, body) // A sender that is cut off would not learn why.
			answer(w, "", err)
			return
		}
		version, err := s.System.Stage(r.Context(), chi.URLParam(r, "roll"), body, fromRoot)
		_, _ = io.Copy(io.Discard, body)
		answer(w, version, err)
	})
}

// DescribeSystem asks a node about its host's operating system.
func (c *Client) DescribeSystem(ctx context.Context, node cluster.NodeID) (s hostsystem.System, err error) {
	err = c.call(ctx, http.MethodGet, node, hostSystemPath, nil, &s)
	return s, err
}

// RefreshUpdates has a node download its host's package lists.
func (c *Client) RefreshUpdates(ctx context.Context, node cluster.NodeID) error {
	return c.call(ctx, http.MethodPost, node, hostSystemPath+"/refresh", nil, nil)
}

// ReadLog asks a node for the end of its host's log.
func (c *Client) ReadLog(ctx context.Context, node cluster.NodeID, count int, kernel bool) (lines []string, err error) {
	err = c.call(ctx, http.MethodGet, node, fmt.Sprintf("%s/log?lines=%d&kernel=%t", hostSystemPath, count, kernel), nil, &lines)
	return lines, err
}

// StagePackage gives a node the package for a roll, and returns its version if the host can install it.
// Without data, it only asks whether the host consents.
func (c *Client) StagePackage(ctx context.Context, node cluster.NodeID, roll string, data []byte, fromRoot bool) (version string, err error) {
	err = c.call(ctx, http.MethodPut, node, hostSystemPath+"/packages/"+url.PathEscape(roll)+"?root="+strconv.FormatBool(fromRoot), data, &version)
	return version, err
}

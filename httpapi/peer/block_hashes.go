package peer

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/url"

	"github.com/go-chi/chi/v5"

	"github.com/kilonova/kilonova/cluster"
)

// BlockDescriber is an optional interface of DiskSource for an asker that may have most of the data.
type BlockDescriber interface {
	// DescribeBlock returns the hashes of parts of a disk. It is refused as Block is.
	DescribeBlock(ctx context.Context, m Move, disk string, parts []Extent) ([]byte, error)
}

func (s *server) describeBlock(w http.ResponseWriter, r *http.Request) {
	describer, ok := s.Disks.(BlockDescriber)
	if !ok {
		http.NotFound(w, r)
		return
	}
	var description []byte
	parts, _, err := decodeParts(http.MaxBytesReader(w, r.Body, maxRequestBytes))
	if err == nil {
		description, err = describer.DescribeBlock(r.Context(), moveOf(r), chi.URLParam(r, "disk"), parts)
	}
	if err != nil {
		fail(w, s.Log, err)
		return
	}
	w.Header().Set("Content-Type", "application/octet-stream")
	_, _ = w.Write(description) // The asker notices if it is cut short.
}

// DescribeBlock asks the source of a move for the hashes of parts of a disk. See BlockDescriber.
func (c *Client) DescribeBlock(ctx context.Context, source cluster.NodeID, m Move, disk string, parts []Extent) ([]byte, error) {
	body, err := json.Marshal(parts)
	if err != nil {
		return nil, err
	}
	res, err := c.do(ctx, http.MethodPost, source, movePath(m, "disks/"+url.PathEscape(disk)+"/hashes"), body)
	if err != nil {
		return nil, err
	}
	defer drain(res.Body)
	return io.ReadAll(io.LimitReader(res.Body, 2*maxBlock))
}

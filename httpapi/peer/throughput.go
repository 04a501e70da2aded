package peer

import (
	"context"
	"encoding/json"
	"io"
	"net/http"

	"github.com/go-chi/chi/v5"

	"github.com/kilonova/kilonova/cluster"
)

const (
	measurePath = "/v1/throughput/measure"
	fillerPath  = "/v1/throughput/filler"
	tunnelPath  = "/v1/throughput/tunnel"
)

// Measurement asks a node how fast it receives data from another node, or how fast one of its pools is.
type Measurement struct {
	From   cluster.NodeID `json:"from,omitempty"`
	Tunnel bool           `json:"tunnel,omitempty"` // the data takes the path of private networks
	Pool   string         `json:"pool,omitempty"`   // instead of From
}

// Throughput is in bytes per second. A link has only Read.
type Throughput struct {
	Read  float64 `json:"read"`
	Write float64 `json:"write,omitempty"`
}

// ThroughputMeter takes part in measurements, each of which lasts a few seconds.
type ThroughputMeter interface {
	Measure(ctx context.Context, m Measurement) (Throughput, error)

	// SendFiller writes meaningless data until a write fails, or for as long as a measurement may take.
	SendFiller(w io.Writer)

	// OfferFiller returns a TCP port inside the probe tunnel, whose connections get SendFiller.
	OfferFiller() (port int, err error)
}

func (s *server) throughputRoutes(r chi.Router) {
	if s.Throughput == nil {
		return
	}
	r.Post(measurePath, func(w http.ResponseWriter, r *http.Request) {
		var m Measurement
		if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxRequestBytes)).Decode(&m); err != nil {
			fail(w, s.Log, cluster.Errorf(cluster.Invalid, "read the measurement: %v", err))
			return
		}
		result, err := s.Throughput.Measure(r.Context(), m)
		s.answer(w, result, err)
	})
	r.Get(fillerPath, func(w http.ResponseWriter, _ *http.Request) {
		s.Throughput.SendFiller(&prompt{to: w, control: http.NewResponseController(w)})
	})
	r.Post(tunnelPath, func(w http.ResponseWriter, _ *http.Request) {
		port, err := s.Throughput.OfferFiller()
		s.answer(w, port, err)
	})
}

// Measure calls ThroughputMeter.Measure on a node.
func (c *Client) Measure(ctx context.Context, node cluster.NodeID, m Measurement) (result Throughput, err error) {
	body, err := json.Marshal(m)
	if err == nil {
		err = c.call(ctx, http.MethodPost, node, measurePath, body, &result)
	}
	return result, err
}

// Filler opens what ThroughputMeter.SendFiller writes on a node.
func (c *Client) Filler(ctx context.Context, node cluster.NodeID) (io.ReadCloser, error) {
	return c.open(ctx, node, fillerPath)
}

// OfferFiller calls ThroughputMeter.OfferFiller on a node.
func (c *Client) OfferFiller(ctx context.Context, node cluster.NodeID) (port int, err error) {
	err = c.call(ctx, http.MethodPost, node, tunnelPath, nil, &port)
	return port, err
}

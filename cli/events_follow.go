package cli

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/kilonova/kilonova/client"
	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/internal/backoff"
)

// streamSilence is how long a stream may send nothing, not even a keep-alive, before its
// connection counts as lost.
const streamSilence = 20 * time.Second

var reconnectBackoff = backoff.Policy{Min: 250 * time.Millisecond, Max: 5 * time.Second}

// eventFollower reads the stream of events, and reconnects whenever it ends.
type eventFollower struct {
	conn  *clusterClient
	query url.Values
	last  uint64 // the ID to resume after
	show  func(cluster.EventJSON) error
	notes io.Writer
}

// run returns when ctx ends, when the API refuses the request, or when an event cannot be shown.
func (f *eventFollower) run(ctx context.Context) error {
	var delay time.Duration
	for lost := false; ; {
		route := clusterapi.ListEvents.With("follow", true).With("after", f.last).WithQuery(f.query)
		res, err := f.conn.Open(ctx, route.Method, route.Path, nil)
		if err == nil {
			if lost {
				printLine(f.notes, "Reconnected.")
			}
			lost, delay = false, 0
			if err := f.read(res.Body); err != nil {
				return err
			}
		}
		var refused *client.Error
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case errors.As(err, &refused) && refused.Status/100 == 4 && refused.Status != http.StatusTooManyRequests:
			return err
		case err != nil && !lost:
			lost = true
			printLine(f.notes, "The connection was lost, will resume after event %d: %v", f.last, err)
		}
		delay = reconnectBackoff.Next(delay)
		if err := client.Sleep(ctx, delay); err != nil {
			return err
		}
	}
}

// read shows the events of one connection and closes it. A broken connection is no error. Only
// complete frames count, so an event that was cut off is asked for again.
func (f *eventFollower) read(body io.ReadCloser) error {
	defer body.Close()
	silence := time.AfterFunc(streamSilence, func() { body.Close() })
	defer silence.Stop()
	var id, data string
	for lines := bufio.NewScanner(body); lines.Scan(); silence.Reset(streamSilence) {
		switch field, value, _ := strings.Cut(lines.Text(), ": "); {
		case field == "id":
			id = value
		case field == "data":
			data = value
		case lines.Text() == "":
			if err := f.dispatch(id, data); err != nil {
				return err
			}
			id, data = "", ""
		}
	}
	return nil
}

func (f *eventFollower) dispatch(id, data string) error {
	if data != "" {
		var e cluster.EventJSON
		if err := json.Unmarshal([]byte(data), &e); err != nil {
			return fmt.Errorf("read event: %w", err)
		}
		if err := f.show(e); err != nil {
			return err
		}
	}
	if n, err := strconv.ParseUint(id, 10, 64); err == nil {
		f.last = n
	}
	return nil
}

package cli

import (
	"context"
	"io"
	"net/url"
	"time"

	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/internal/usertext"
)

// slownessQuery turns the value of --at into a query.
func slownessQuery(at string) (url.Values, error) {
	if at == "" {
		return nil, nil
	}
	t, wholeDay, err := usertext.Moment(at, time.Now())
	if err != nil {
		return nil, usagef("--at %v", err)
	} else if wholeDay {
		return nil, usagef("--at needs a time of day, such as '%s 14:00'", t.Format(time.DateOnly))
	}
	return url.Values{"at": {t.UTC().Format(time.RFC3339)}}, nil
}

func (l *clusterClient) slowness(ctx context.Context, server string, query url.Values) (*clusterapi.Slowness, error) {
	s, err := call(ctx, l, clusterapi.ExplainSlowness.At(server).WithQuery(query))
	if err != nil {
		return nil, err
	}
	return &s, nil
}

func printSlowness(to io.Writer, name string, s *clusterapi.Slowness) {
	period := "from " + s.From.Format(time.RFC3339) + " to " + s.To.Format(time.RFC3339)
	switch {
	case !s.Measured:
		printLine(to, "The speed of server %s is unknown %s.", name, period)
	case len(s.Causes) == 0:
		printLine(to, "Nothing that was measured slowed server %s down %s.", name, period)
	default:
		printLine(to, "What slowed server %s down %s, the worst first:", name, period)
	}
	for i, c := range s.Causes {
		printLine(to, "  %d. %s", i+1, c.Message)
		for _, n := range c.Neighbors {
			printLine(to, "     Neighbour %s of project %s used %s.", n.Name, n.Project.Name, n.Used)
		}
		printLine(to, "     %s", c.Cure)
		if c.Command != "" {
			printLine(to, "       %s", c.Command)
		}
	}
	for _, note := range s.Notes {
		printLine(to, "  %s", note)
	}
}

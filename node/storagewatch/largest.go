package storagewatch

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/poolusage"
	"github.com/kilonova/kilonova/node/printable"
)

const (
	namedItems = 3

	// measureTimeout is how long the alerts of one pass wait for their pools' contents.
	measureTimeout = 3 * time.Second
)

// A ContentsReader asks a node what fills one of its pools.
type ContentsReader func(ctx context.Context, node cluster.NodeID, pool string) (poolusage.Report, error)

// largest names what fills a pool in its alert. It measures again only when the pool's percentage
// has changed, so that files which grow cause no entries in the Raft log.
type largest struct {
	read  ContentsReader
	known map[[2]string]sentence // by node and pool
}

type sentence struct {
	percent int
	text    string
}

// in returns a clause to append to the alert, or "" if the pool cannot be measured.
func (l *largest) in(ctx context.Context, s *cluster.PoolStatus, percent int) string {
	key := [2]string{string(s.Node), s.Pool}
	if last, ok := l.known[key]; ok && last.percent == percent {
		return last.text
	}
	report, err := l.read(ctx, s.Node, s.Pool)
	var names []string
	for _, item := range report.Largest[:min(len(report.Largest), namedItems)] {
		kind := strings.ReplaceAll(item.Kind, "_", "-")
		names = append(names, fmt.Sprintf("%s (%s, %s)", printable.Text(item.Name, 80), kind, sizeText(item.Bytes)))
	}
	text := ""
	if len(names) > 0 {
		text = "; the largest are " + strings.Join(names, ", ")
	}
	if err == nil {
		l.known[key] = sentence{percent, text}
	}
	return text
}

func sizeText(bytes int64) string {
	if bytes < 1<<30 {
		return fmt.Sprintf("%.0f MiB", float64(bytes)/(1<<20))
	}
	return fmt.Sprintf("%.1f GiB", float64(bytes)/(1<<30))
}

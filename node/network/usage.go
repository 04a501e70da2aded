package network

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/kilonova/kilonova/hostnet"
	"github.com/kilonova/kilonova/internal/backoff"
)

const (
	usageEvery = 10 * time.Second

	// overflowMemory is how long an overflow of a neighbour table is reported.
	overflowMemory = 10 * time.Minute

	// A connection table is reported from fullPercent of its limit. The hash table of all is reported
	// from maxPerBucket connections in each bucket; the kernel begins to refuse some at about 20.
	fullPercent  = 90
	maxPerBucket = 8
)

// usageReport is the last reading of the kernel's shared tables.
type usageReport struct {
	mu         sync.Mutex
	usage      hostnet.Usage
	read       bool
	overflowed [2]time.Time // when the overflows of IPv4 and of IPv6 last grew
	faults     []string
}

// watchUsage reads the kernel's tables until ctx ends.
func (l *Loop) watchUsage(ctx context.Context) {
	for {
		usage, err := l.host.Usage(ctx)
		if err != nil {
			l.Log.Debug("failed to read the kernel's tables, will retry", "err", err)
		}
		l.usage.record(usage, time.Now())
		if !backoff.Sleep(ctx, usageEvery) {
			return
		}
	}
}

// Usage returns how full the kernel's shared tables were at most a few seconds ago.
func (l *Loop) Usage() hostnet.Usage {
	l.usage.mu.Lock()
	defer l.usage.mu.Unlock()
	return l.usage.usage
}

// record turns a reading into sentences. They hold no counts, because each change is a log entry.
func (r *usageReport) record(u hostnet.Usage, now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if u.Neighbors4.Limit == 0 { // they could not be read
		u.Neighbors4, u.Neighbors6 = r.usage.Neighbors4, r.usage.Neighbors6
	}
	grew := [2]bool{u.Neighbors4.Overflows > r.usage.Neighbors4.Overflows, u.Neighbors6.Overflows > r.usage.Neighbors6.Overflows}
	r.faults = nil
	for i, version := range []string{"IPv4", "IPv6"} {
		if r.read && grew[i] {
			r.overflowed[i] = now
		}
		if now.Sub(r.overflowed[i]) < overflowMemory {
			r.faults = append(r.faults, fmt.Sprintf("the kernel's %s neighbour table was full within the last ten minutes, "+
				"so packets of all projects were lost: raise net.%s.neigh.default.gc_thresh3", version, strings.ToLower(version)))
		}
	}
	r.usage, r.read = u, u.Neighbors4.Limit > 0
	for _, t := range []struct {
		owner string
		hostnet.ConnectionTable
	}{{"this host", u.Host}, {"network ", u.Network}, {"router ", u.Router}, {"load balancer ", u.Balancer}} {
		if u.ConnectionLimit > 0 && t.Entries*100 >= u.ConnectionLimit*fullPercent {
			r.faults = append(r.faults, "the connection table of "+t.owner+t.ID+" is nearly full: raise net.netfilter.nf_conntrack_max")
		}
	}
	if u.Buckets > 0 && u.Connections >= u.Buckets*maxPerBucket {
		r.faults = append(r.faults, "the hash table of all tracked connections is overloaded: raise net.netfilter.nf_conntrack_buckets")
	}
	if len(u.LimitedPorts) > 0 {
		r.faults = append(r.faults, "new connections are refused at the limit --port-connections, for port "+nameSome(slices.Clone(u.LimitedPorts)))
	}
}

func (r *usageReport) problems() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.faults
}

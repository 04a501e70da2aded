package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kilonova/kilonova/client"
)

const (
	overloadTime    = 5 * time.Second // of each offer
	overloadAnswer  = 10 * time.Second
	maxAcceptedTail = 5000 // ms, p99
	minKeptShare    = 0.5  // of the creates per second at saturation, when twice as many are offered
)

// offers are multiples of what saturates the cluster.
var offers = []float64{0.5, 1, 2, 4}

// measureOverload finds how many creates a second the cluster does when as many clients as usual ask one after the other. Then it offers
// multiples of that at a steady rate, whatever the answers are, and looks at how requests are answered.
func measureOverload(ctx context.Context, b *bench) error {
	t, err := b.ensureCluster(ctx)
	if err != nil {
		return err
	}
	s, err := t.prepareResources(ctx)
	if err != nil {
		return err
	}
	steady := newLoad(t.admin, t.urls())
	defer steady.close()
	if _, err := steady.run(ctx, s, creators); err != nil { // opens the connections
		return err
	}
	took, err := steady.run(ctx, s, b.creates)
	if err != nil {
		return err
	}
	saturated := float64(b.creates) / took.Seconds()
	b.add(figure{Name: "overload, creates at saturation", Unit: "/s", Values: []float64{saturated}})
	for _, times := range offers {
		w, err := startWatch(b.dir, t.pids())
		if err != nil {
			return err
		}
		o := newOffer(t, steady)
		for range b.runs {
			if err := t.waitActive(ctx); err != nil {
				return err
			}
			o.make(ctx, s, times*saturated)
		}
		o.report(b, times, saturated, w.stop())
	}
	return t.waitActive(ctx)
}

// offer is a rate of requests, and how they were answered, run by run.
type offer struct {
	cluster *testCluster
	names   *load
	http    *http.Client

	mu       sync.Mutex
	accepted []float64 // ms, of the present run
	refused  int
	lost     int
	why      error // that the first of them was not answered

	dialed atomic.Int64 // connections, in the present run

	rate, median, tail, share, silent, connections []float64 // of the runs
}

func newOffer(t *testCluster, names *load) *offer {
	transport := t.admin.at("").http.Transport.(*http.Transport)
	transport.ForceAttemptHTTP2 = true // few connections carry all: what is measured are requests, not handshakes
	o := &offer{cluster: t, names: names, http: &http.Client{Transport: transport, Timeout: overloadAnswer}}
	transport.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		o.dialed.Add(1)
		return new(net.Dialer).DialContext(ctx, network, address)
	}
	return o
}

// make offers so many creates a second for a while and waits for all answers.
func (o *offer) make(ctx context.Context, s *resources, perSecond float64) {
	urls := o.cluster.urls()
	for _, url := range urls { // Go's client dials for each request until its first connection is open.
		o.ask(ctx, url, s.server(fmt.Sprintf("bench-%d", o.names.names.Add(1)), 1))
	}
	o.accepted, o.refused, o.lost = nil, 0, 0
	o.dialed.Store(0)
	var wg sync.WaitGroup
	start := time.Now()
	n := int(perSecond * overloadTime.Seconds())
	for i := range n {
		due := start.Add(time.Duration(float64(i) / perSecond * float64(time.Second)))
		time.Sleep(time.Until(due))
		if ctx.Err() != nil {
			break
		}
		wg.Go(func() { o.ask(ctx, urls[i%len(urls)], s.server(fmt.Sprintf("bench-%d", o.names.names.Add(1)), 1)) })
	}
	wg.Wait()
	all := time.Since(start).Seconds()
	slices.Sort(o.accepted)
	o.rate = append(o.rate, float64(len(o.accepted))/all)
	o.share = append(o.share, 100*float64(o.refused)/float64(n))
	o.silent, o.connections = append(o.silent, float64(o.lost)), append(o.connections, float64(o.dialed.Load()))
	if len(o.accepted) > 0 {
		o.median, o.tail = append(o.median, quantile(o.accepted, 0.5)), append(o.tail, quantile(o.accepted, 0.99))
	}
}

// ask sends one create and counts its answer. One that says neither yes nor when to come again is none.
func (o *offer) ask(ctx context.Context, url string, body any) {
	start := time.Now()
	status, again, err := o.post(ctx, url, body)
	took := millis(time.Since(start))
	o.mu.Lock()
	defer o.mu.Unlock()
	switch {
	case err == nil && status == http.StatusAccepted:
		o.accepted = append(o.accepted, took)
	case err == nil && again && (status == http.StatusTooManyRequests || status == http.StatusServiceUnavailable):
		o.refused++
	default:
		if o.lost++; o.why == nil {
			o.why = cmp.Or(err, fmt.Errorf("status %d without Retry-After", status))
		}
	}
}

func (o *offer) post(ctx context.Context, url string, body any) (status int, again bool, err error) {
	c := nodeClient{http: o.http, url: url, token: o.cluster.admin.token}
	res, err := c.open(ctx, http.MethodPost, "/compute/v2.1/servers", body)
	if refusal, ok := errors.AsType[*client.Error](err); ok {
		seconds, err := strconv.Atoi(refusal.Header.Get("Retry-After"))
		return refusal.Status, err == nil && seconds > 0, nil
	}
	if err != nil {
		return 0, false, err
	}
	defer res.Body.Close()
	_, err = io.Copy(io.Discard, res.Body)
	return res.StatusCode, false, err
}

// report adds what the runs gave.
func (o *offer) report(b *bench, times, saturated float64, during machine) {
	o.http.CloseIdleConnections()
	if o.why != nil {
		b.note("%gx offered, not answered: %v", times, o.why)
	}
	name := func(what string) string { return fmt.Sprintf("overload, %gx offered, %s", times, what) }
	kept, unanswered := 0.0, 0.0
	for _, lost := range o.silent {
		unanswered += lost
	}
	if times >= 1 {
		kept = minKeptShare * saturated
	}
	b.add(
		figure{Name: name("accepted"), Unit: "/s", Values: o.rate, Limit: kept, AtLeast: true, During: during},
		figure{Name: name("p50 of accepted requests"), Unit: "ms", Values: o.median, During: during},
		figure{Name: name("p99 of accepted requests"), Unit: "ms", Values: o.tail, Limit: maxAcceptedTail, During: during},
		figure{Name: name("rejected with Retry-After"), Unit: "%", Values: o.share, During: during},
		figure{Name: name("further connections that the client opened"), Values: o.connections, During: during},
		figure{Name: name("not answered, in all runs together"), Values: []float64{unanswered}, Limit: 0.5, During: during},
	)
}

package node

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/kilonova/kilonova/httpapi/rest"
)

// newAdmission creates the API's admission control and registers its metrics.
func (n *node) newAdmission() *rest.Admission {
	c := rest.NewAdmission()
	n.metrics.MustRegister(admissionCollector{c}) // the names are our own: a clash is a bug of ours
	return c
}

// What the queues in front of the API tell, by class of request.
var (
	concurrencyDesc = prometheus.NewDesc("kilonova_admission_concurrency_limit", "Requests that may be in progress at the same time.", []string{"class"}, nil)
	inFlightDesc    = prometheus.NewDesc("kilonova_admission_in_flight_requests", "Requests in progress.", []string{"class"}, nil)
	waitingDesc     = prometheus.NewDesc("kilonova_admission_waiting", "Requests queued for a concurrency slot.", []string{"class"}, nil)
	admittedDesc    = prometheus.NewDesc("kilonova_admission_admitted_total", "Requests admitted.", []string{"class"}, nil)
	waitedDesc      = prometheus.NewDesc("kilonova_admission_waited_seconds_total", "Total time in seconds that admitted requests waited in the queue.", []string{"class"}, nil)
	refusedDesc     = prometheus.NewDesc("kilonova_admission_refused_total",
		"Requests not admitted, by reason: lane (the caller's queue was full, 429), "+
			"full (the node was overloaded, 503) or gone (the client disconnected while queued).",
		[]string{"class", "why"}, nil)
)

// admissionCollector exports the statistics of admission control.
type admissionCollector struct{ crowd *rest.Admission }

// Describe implements prometheus.Collector.
func (q admissionCollector) Describe(out chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{
		concurrencyDesc, inFlightDesc, waitingDesc, admittedDesc, waitedDesc, refusedDesc,
	} {
		out <- d
	}
}

// Collect implements prometheus.Collector.
func (q admissionCollector) Collect(out chan<- prometheus.Metric) {
	tell := func(d *prometheus.Desc, kind prometheus.ValueType, v float64, labels ...string) {
		out <- prometheus.MustNewConstMetric(d, kind, v, labels...)
	}
	for _, s := range q.crowd.Stats() {
		class := s.Class.String()
		tell(concurrencyDesc, prometheus.GaugeValue, float64(s.Seats), class)
		tell(inFlightDesc, prometheus.GaugeValue, float64(s.Taken), class)
		tell(waitingDesc, prometheus.GaugeValue, float64(s.Waiting), class)
		tell(admittedDesc, prometheus.CounterValue, float64(s.Admitted), class)
		tell(waitedDesc, prometheus.CounterValue, s.Waited.Seconds(), class)
		tell(refusedDesc, prometheus.CounterValue, float64(s.Lanes), class, "lane")
		tell(refusedDesc, prometheus.CounterValue, float64(s.Full), class, "full")
		tell(refusedDesc, prometheus.CounterValue, float64(s.GivenUp), class, "gone")
	}
}

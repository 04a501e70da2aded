// Package httpapi serves all API services of a node on one address.
//
// Each service is a separate handler that is mounted under its path: the packages identity, compute,
// image, network, volume, loadbalancer, keymanager, placementapi and clusterapi. The web UI, the
// console proxy and /metrics are served beside them. This package wraps each one with request IDs, an
// access log, admission control, panic recovery and metrics, so a service supplies only its routes.
// Server limits header sizes, timeouts, connections and streams. rest.Admission limits how many
// requests are processed at once.
//
// There are two health checks. /livez answers as long as the process does; restart the process when
// it fails. /readyz, also served as /healthz, returns 503 while this node cannot reach a quorum;
// send clients to another node.
//
// Package peer serves the calls between nodes. The other packages in this folder hold what several
// services share, such as authentication in rest and paging in listing.
//
// Concurrency: New is called once, and its result is safe for concurrent use.
//
// Testing: the tests use httptest with handlers that reply with their own names.
package httpapi

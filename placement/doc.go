// Package placement decides which node runs an instance.
//
// An Index holds what a decision needs to know about every node, so that a decision costs the same
// with a thousand nodes as with a hundred thousand. Choose queries it. Claim reserves the capacity
// at once, so that a burst of requests can be decided before any of them is committed. Explain
// reports, node by node, why a request found no node. The package only proposes: Apply checks
// capacity again, because an index may be behind the log.
//
// # Guarantees
//
//   - The same calls with the same Seed give the same choices. There is no clock and no randomness.
//   - A chosen node passes every filter and has the capacity, including claims. If such a node
//     exists, one is found.
//   - With at most exactNodes open nodes, the choice has the best score. With more, its score is
//     within one bucket (1/64 of the score range) of the best, provided that the requested size was
//     given to SetSizes. Other sizes are still placed correctly, but sometimes less well.
//   - Nodes with similar scores take turns.
//
// # Algorithm
//
// Nodes with the same facts (architecture, traits, zone, bridges and so on) form a class. Filters
// on facts run once per class and kind of request, and their results are cached. Within a class, a
// node is in one cell by its free capacity and in one of 64 buckets by its score. There are 8
// levels each for vCPU, memory and disk, with the flavor sizes as borders. A cell is one bit in a
// set of 8 words. Closing that set under "has at least as much capacity" takes a few shifts, and
// yields one word per cell that tells which buckets have a node that fits. A decision reads that
// word for each matching class, takes the best bucket, and examines a few of its nodes. See
// cells.go.
//
// # Scores
//
// As in Nova, weighers prefer free vCPU, memory and disk (spread) or the opposite (pack), and avoid
// I/O and memory pressure. Nova normalizes each weigher over the candidates of one request. Here
// the scale is the cluster's largest node, so a score changes only when its node does.
//
// # Adding a filter
//
// The filters are one named list in filter.go, which Explain also uses. A filter on facts costs
// nothing at decision time, because its inputs become part of the class. A node's aggregate
// metadata is such a fact, and Follow imports it. A filter on single nodes runs only for the few
// nodes that are examined. Avoid is one, as are server groups and scheduler hints, which most
// requests do not have. If those name the only acceptable nodes, only these are examined.
//
// Dedicated hardware has a filter of each kind. The kinds of hardware of which a node has any left are
// facts, so a decision never looks at the many nodes without a device. Whether a guest's cells and
// devices fit is asked of single nodes; see hardware.go.
//
// Concurrency: an Index is not safe for concurrent use. Requests are values, and what they point to
// is not modified.
//
// Testing: go test ./placement compares every decision with a plain loop over all nodes
// (oracle_test.go). go test -bench . ./placement prints the latency quantiles of single decisions
// at 1,000 and 100,000 nodes.
package placement

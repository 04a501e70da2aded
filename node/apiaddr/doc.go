// Package apiaddr keeps the cluster's virtual API address on one live node.
//
// Every node runs a Loop. A node that is able to hold the address takes it with a command when no
// node holds it, or when the holder is silent, dead, removed or draining. The state records the
// holder with an epoch (cluster.APIHolder), so only one of several candidates succeeds.
//
// # Guarantee
//
// At most one host answers for the address. The holder confirms its role with a linearizable read
// every second, and gives the address a kernel lifetime that ends at most Lifetime after that read
// began. A read that confirms the old holder began before its successor was committed. The
// successor therefore waits for takeoverWait, unless the old holder reports earlier that it has
// removed the address. Gossip decides only when a node tries to take over.
//
// docs/design/external-addresses.md has the assumptions and the limits.
//
// Concurrency: Run is called once, and returns when the address is released and Serve has returned.
//
// Testing: the clock and the host's interface are parameters, and the tests call the passes of
// several loops over one state. The end-to-end test uses hosts made of namespaces.
package apiaddr

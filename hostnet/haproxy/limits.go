package haproxy

import (
	"cmp"
	"fmt"
	"os"
	"slices"

	"github.com/kilonova/kilonova/hostnet/spec"
)

const (
	// HAProxy's consistent hash has 16 tree nodes, or about 800 bytes, for each unit of weight. These
	// are the sums of weights in one backend that hashes, and in all of them.
	maxBackendWeight = 4096
	maxTotalWeight   = 8 * maxBackendWeight

	// The memory of one process.
	baseBytes       = 256 << 20 // the configuration and the remembered cookies
	threadBytes     = 16 << 20  // a stack and caches
	connectionBytes = 64 << 10  // two buffers and the state of TLS

	// maxDraining is how many old processes may still serve connections. A project could otherwise
	// fill the host's memory by keeping one connection open across each change.
	maxDraining = 16
)

func hashes(p *spec.Pool) bool {
	return p.Algorithm == spec.HashSourceIP || p.Algorithm == spec.HashSourceIPPort
}

// weights returns the weights of a pool's members. Those of a pool that hashes are scaled down to its
// share of maxTotalWeight, but never to zero.
func (c *config) weights(p *spec.Pool) []int {
	hashing := 0
	for _, b := range c.backends {
		if hashes(b.pool) {
			hashing++
		}
	}
	limit := min(maxBackendWeight, maxTotalWeight/max(hashing, 1))
	sums := map[bool]int{} // backup members compete only with each other
	for _, m := range p.Members {
		sums[m.Backup] += m.Weight
	}
	weights := make([]int, len(p.Members))
	for i, m := range p.Members {
		weights[i] = m.Weight
		if sum := sums[m.Backup]; hashes(p) && sum > limit && m.Weight > 0 {
			weights[i] = max(1, (m.Weight*limit+sum/2)/sum)
		}
	}
	return weights
}

// memoryLimit returns the bytes that one process may allocate.
func memoryLimit(s *spec.Balancer) int64 {
	return baseBytes + int64(cmp.Or(s.Threads, 1))*threadBytes + int64(cmp.Or(s.MaxConnections, defaultMaxConnections))*connectionBytes
}

// confinement returns the command that runs a program with the memory limit, and as the kernel's
// first choice when the host runs out of memory. HAProxy's own option -m does not do: version 2.6
// limits the address space with it, of which each thread reserves far more than it uses.
func confinement(s *spec.Balancer) []string {
	return []string{"choom", "-n", "1000", "--", "prlimit", fmt.Sprint("--data=", memoryLimit(s)), "--"}
}

// surplus returns the oldest of the old processes, without which the rest are at most maxDraining and
// together hold at most limit bytes.
func surplus(old []int, limit int64, bytesOf func(pid int) int64) []int {
	for i, pid := range slices.Backward(old) {
		if limit -= bytesOf(pid); limit < 0 || len(old)-i > maxDraining {
			return old[:i+1]
		}
	}
	return nil
}

// privateBytes returns the resident memory that a process does not share, or 0 if it has ended.
func privateBytes(pid int) int64 {
	var size, resident, shared int64
	pages, _ := os.ReadFile(fmt.Sprintf("/proc/%d/statm", pid))
	_, _ = fmt.Sscan(string(pages), &size, &resident, &shared)
	return (resident - shared) * int64(os.Getpagesize())
}

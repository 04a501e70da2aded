// Package gossip tells a node which other nodes exist, which of them respond, and how much free
// capacity they have.
//
// Gossip is only a hint. It is weakly consistent and may be wrong for a while in either direction,
// so nothing is decided or destroyed because of it alone. The replicated state is the source of
// truth, and leases decide who may run what.
//
// # Guarantees
//
//   - Only nodes with a gossip key of the same cluster are heard. Gossip does not start without a
//     key.
//   - A member's advert is at most maxAdvert bytes. It is sent again only when a level in it
//     changes, and at most a few times a minute, because a cluster of any size can spread only
//     about ten updates a second.
//   - Peers that were partitioned for longer than memberlist remembers them are found again through
//     the addresses in Config.Peers.
//   - A malformed advert is counted and ignored. Its sender stays a member.
//   - Two hosts that claim the same node ID are reported.
//
// A member is Alive or Dead. Memberlist's third state, suspect, is not exposed: a suspect counts as
// Alive until the whole suspicion timeout has passed without an answer (about 8 s on a LAN).
//
// Answers to probes also carry the other node's time. Clocks computes the median, which raftfsm
// uses to limit the timestamps of commands.
//
// The package is the only user of hashicorp/memberlist. It needs TCP and UDP between all nodes on
// one port.
//
// # Concurrency
//
// A Gossip is safe for concurrent use. Memberlist runs callbacks while it holds its locks, so the
// callbacks only store data and signal. Members reads that data, and Changed tells when to read
// again. Close waits for every goroutine and connection of this package. Memberlist's own
// goroutines end by themselves one probe later.
//
// # Testing
//
// Package gossiptest provides an in-memory network that can be partitioned. Tests run on it in a
// testing/synctest bubble, so minutes of gossip take milliseconds.
package gossip

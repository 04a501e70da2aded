// Package roll upgrades or reboots the nodes of a cluster one at a time.
//
// All progress is in the state (cluster.NodeRoll), so a roll survives restarts and changes of leader.
// The leader's Director chooses each next step. On the node whose turn it is, an Agent runs a hook:
// a program of that host's administrator, or else a default that uses apt or systemd. No command travels
// through the API. A package does only to hosts whose root has allowed that.
//
// A hook runs at most once for each attempt. It outlives the daemon, which an upgrade restarts, and
// leaves its exit status in a file. Neither type is safe for concurrent use.
package roll

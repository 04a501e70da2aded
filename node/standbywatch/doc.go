// Package standbywatch raises the alerts of standbys that no command causes.
//
// A standby grows old when nothing happens, as after the loss of the first site. And a change in this
// cluster, such as a deleted network, can make its activation fail. The leader looks for both, and
// reports them as events and as metrics.
package standbywatch

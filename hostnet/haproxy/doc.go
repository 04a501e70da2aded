// Package haproxy runs the HAProxy of one load balancer, in that load balancer's network namespace.
//
// # Guarantees
//
//   - HAProxy reads its files as root. Before it accepts a connection, it enters an empty directory
//     with chroot and becomes the user haproxy, so it cannot read the keys of other load balancers.
//   - It is no child of the daemon and outlives it. A new daemon asks it which configuration it has,
//     and leaves it alone if that is still right.
//   - A new configuration starts a new process, which takes over the listening sockets. The old one
//     serves its connections until they end, unless such processes are too many or too large.
//   - The memory of each process is limited, and a host without memory kills it before any guest.
//   - If HAProxy refuses a configuration, the old process keeps serving. A regular expression that it
//     refuses only takes its own policy out.
//   - Users' text reaches the configuration only with its special characters as \xNN, so it is always
//     one word. Keys are in files of their own, and are in no error.
//
// HAProxy does not check health. It is told through its socket which members have failed.
//
// A Process is not safe for concurrent use. The tests that run HAProxy are in package balancer.
package haproxy

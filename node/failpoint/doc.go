// Package failpoint lets a test inject a fault at a named point in a process.
//
// The environment variable KILONOVA_FAILPOINTS holds NAME=ACTION pairs, separated by semicolons or
// newlines. The actions are:
//
//   - kill: the process exits at once, as in a power loss.
//   - error: Hit returns an error.
//   - sleep:DURATION: Hit sleeps.
//   - outage:DURATION: the process continues, but its hypervisor is unreachable for that long (see
//     OnOutage).
//   - wait:FILE: Hit creates the file and blocks until the test removes it.
//
// A number before an action, as in 2*kill, limits it to that hit, counted from 1. NAME@SCOPE
// matches only hits within one scope, such as an instance (see Within). NAME@A|B counts the hits
// within either scope together. *=trace:FILE appends the name and scopes of every hit to the file,
// and a line for every action that is taken (see Injected).
//
// The value @FILE reads the pairs from a file, and reads them again whenever the file is replaced.
// A test can thus change failpoints without restarting the process. An unchanged failpoint keeps
// its hit count.
//
// Without the variable, Hit costs one pointer load and does nothing. An invalid variable or file
// stops the process at the next Hit, so that a typo cannot make a test pass.
//
// Concurrency: all functions are safe for concurrent use.
//
// Testing: Set overrides the environment variable.
package failpoint

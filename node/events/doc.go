// Package events is a node's part of the event log, beyond what commands carry and Apply stores.
//
// On every node, a Recorder commits the events of requests that proposed no command. On the leader,
// WatchNodes records which nodes stop and resume answering, WatchProblems which problems of the status last,
// and a Dispatcher delivers events to webhooks and by mail. WatchCertificates records the expiry of each node's certificates.
// A QuorumWatch on every node mails the loss of the quorum, when there is no leader to do so.
//
// Nothing here makes a request wait. The Recorder limits what it accepts and records how many
// events it suppressed. Each webhook has its own goroutine and reads the log from its own position.
//
// Recorder is safe for concurrent use. The Run functions return when their context ends, after
// their goroutines have ended.
package events

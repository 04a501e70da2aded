// Package consoleproxy serves guest consoles, on any node, to clients that have a console token.
//
// A client opens a WebSocket (RFC 6455) with the token in the query, or in the subprotocol
// kilonova.token.TOKEN offered beside binary. The proxy consumes the token, which succeeds only
// once in the whole cluster, and connects to the console on the instance's node. It then relays
// bytes unchanged and in order as binary messages: RFB for noVNC, or the serial port's bytes for
// terminals. A bad token is reported in plain HTTP, before the upgrade. Other requests are answered
// with noVNC's files, if the node has them.
//
// The token's lifetime limits only the opening of a session. A session ends when this node learns
// that the instance stopped, moved or was deleted, or that the user lost access. A session holds
// two small buffers, however much the guest writes: a slow client makes the guest wait, and a
// client that stops reading or answering pings is disconnected. There is no idle timeout.
//
// The proxy relies on a Cluster that consumes tokens and announces new views, and on a Dialer that
// reaches guests on any node.
//
// Concurrency: a Proxy is safe for concurrent use. Close ends the sessions and waits for them.
//
// Testing: httptest servers over one in-memory cluster act as nodes, and pipes act as guests.
package consoleproxy

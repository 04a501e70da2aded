// Package lognames adds the names of nodes and instances to log records that contain their IDs.
//
// For an attribute whose value is a cluster.NodeID or a cluster.InstanceID, the Handler adds an
// attribute with the same key and the suffix "_name":
//
//	msg="copied image to node" to=7d0c41f2-... to_name=node-2
//
// A slice of node IDs gets a slice of names. Libraries log IDs as their own string types, so other
// strings are looked up too if they are under a well-known key, such as "node" or "instance". Nothing
// is added for an unknown ID, or if the record already has an attribute with that key.
//
// # Concurrency
//
// A Handler is safe for concurrent use. It takes no locks and reads only immutable views, so it can
// be called with any lock held, and from the state machine itself. Until SetView is called it passes
// records on unchanged.
package lognames

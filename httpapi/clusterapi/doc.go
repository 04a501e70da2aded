// Package clusterapi serves Kilonova's own API, for what OpenStack does not cover: nodes, join
// tokens, cluster settings, key rotation and placement decisions.
//
//	GET    /cluster/v1                            the cluster and the responding node
//	GET    /cluster/v1/state                      the state's hash and invariant violations
//	GET    /cluster/v1/nodes[/{node}]             nodes, by name or ID
//	POST   /cluster/v1/nodes/{node}/drain         stop placement, move instances and replicas away: {"cold": false}
//	POST   /cluster/v1/nodes/{node}/undrain
//	POST   /cluster/v1/nodes/{node}/confirm-dead  confirm that the node is powered off
//	DELETE /cluster/v1/nodes/{node}[?force=true]  remove the node permanently
//	GET    /cluster/v1/nodes/{node}/removal       what would fail over, and what would be lost
//	GET    /cluster/v1/settings                   cluster settings; PUT changes them
//	GET    /cluster/v1/cpu-models                 the CPU models that all nodes have
//	GET    /cluster/v1/check                      the effect of losing each node
//	POST   /cluster/v1/confirm-restore            confirm that the original cluster has stopped
//	GET    /cluster/v1/tokens                     join tokens, without their secrets
//	POST   /cluster/v1/tokens                     {"uses": 1, "ttl": "1h", "zone": ""} -> 201 {"token": "kn1..."}
//	DELETE /cluster/v1/tokens/{id}
//	GET    /cluster/v1/keys                       progress of the gossip key and CA rotations
//	POST   /cluster/v1/keys/{keys}/rotate         gossip or authority: {"keep": "24h", "force": false}
//	GET    /cluster/v1/instances/{id}/placement   how the node was chosen
//	GET    /cluster/v1/instances/{id}/protection  whether it would fail over, also for its project
//	GET    /cluster/v1/instances/{id}/replica     the state of the replica
//	GET    /cluster/v1/instances/{id}/usage       usage history, also for the instance's project
//	GET    /cluster/v1/nodes/{node}/usage         usage history: ?range=hour, day or week
//	GET    /cluster/v1/usage                      the latest sample of each node
//	GET    /cluster/v1/events[?follow=true]       the event log, also for members and readers
//	GET    /cluster/v1/webhooks                   webhooks; POST creates one
//	DELETE /cluster/v1/webhooks/{webhook}
//	GET    /cluster/v1/backup-targets             where backups are stored; see backupRoutes
//	GET    /cluster/v1/backups                    backups on those targets, also for members and readers
//	GET    /cluster/v1/backup-schedules           their schedules, also for members and readers
//	GET    /cluster/v1/ceph-pools[/{pool}]        Ceph pools and fences; POST, PATCH and DELETE change them
//	POST   /cluster/v1/ceph-pools/{pool}/nodes/{node}/unfence
//
// Router serves the API to administrators with a token. LocalRouter serves it without a token on a
// socket that only root can open, so that `kilonova node ...` works on every node without a
// password. Only LocalRouter serves /backup and /recovery. Errors have Nova's format, and times
// follow RFC 3339.
//
// Some responses carry one value under two keys: the original key, which existing clients read, and
// a clearer one.
//
// Concurrency: the routers are safe for concurrent use.
package clusterapi

// Package placementapi serves the read-only part of OpenStack's Placement API, for administrators.
//
// Kilonova does not place servers through it. Each reply is computed from one view: a hypervisor is a
// resource provider with the node's ID, and a server or a migration is a consumer. Disk space that
// volumes and replicas take counts as reserved, so that a provider's usage is the sum of its
// allocations. Requests that would change anything get 405.
//
// The API is described at https://docs.openstack.org/api-ref/placement/.
//
// Concurrency: the handler is safe for concurrent use.
package placementapi

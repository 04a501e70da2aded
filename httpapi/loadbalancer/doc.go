// Package loadbalancer serves Octavia's API v2.
//
// Each request that changes something is one command, so a fully populated load balancer or a batch
// of members is created entirely or not at all. A resource is ACTIVE as soon as its command is
// committed, and there are no PENDING states during which a load balancer refuses changes.
//
// Handlers check types and what the caller may refer to. Ranges, references between parts and
// quotas are checked by Apply. An option that neither the kernel nor HAProxy honors here is refused by
// name with 501, as Octavia does for an option that a provider lacks.
//
// The API is described at https://docs.openstack.org/api-ref/load-balancer/v2/.
package loadbalancer

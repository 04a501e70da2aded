// Package volume serves OpenStack's Block Storage API v3 (Cinder) with microversions 3.0 to 3.70.
// It covers what the openstack client, gophercloud, Terraform and Nova's users need: volumes,
// snapshots, backups, attachments, transfers, groups and their snapshots, types, QoS specs, quotas
// and limits. The older consistency groups are listed as empty, and creating one is refused.
//
// The package only decodes, validates and renders. The cluster's Apply makes the decisions, and the
// nodes carry them out. A volume type selects among the storage features that nodes have. A volume
// without a file is available at once, and its file is created on the node of the first instance
// that it is attached to. The request handling shared with package compute is in package osapi.
//
// Handlers are safe for concurrent use. The tests run against rest/resttest and compare with
// recorded Cinder responses.
package volume

// Package keymanager serves the part of Barbican's API v1 that the clients of Octavia use: secrets,
// containers and quotas.
//
// A secret is visible only to tokens of its own project, whatever their roles, and its payload only
// to those with the role member. Reading a payload makes an event. No error quotes a payload.
//
// The API is described at https://docs.openstack.org/barbican/latest/api/.
package keymanager

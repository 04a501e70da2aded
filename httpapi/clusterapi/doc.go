// Package clusterapi serves Kilonova's own API, for what OpenStack does not cover: nodes, join
// tokens, cluster settings, key rotation, placement decisions, usage, search, tasks, incidents, events,
// webhooks, Ceph pools and backups.
//
// Each route is declared once, beside its handler, as an exported Route; see route.go. The routers,
// the guards and the command line's requests follow from the declarations.
//
// docs/reference/cluster-api.md has the API's rules. The OpenAPI description beside it is generated
// from the declarations, their types, openapi_schemas_test.go and testdata/fields.yaml.
// The tests compare the description with the routers and with every response that they get.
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

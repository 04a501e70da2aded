package cluster

import "fmt"

// Command is one change of the state. The proposer fills in every time and random value, because
// Apply must be deterministic.
type Command struct {
	// ID makes the command idempotent: if the ID was already applied, the command changes nothing
	// and returns the first result. An empty ID is not remembered.
	ID RequestID

	// Digest identifies the content of the request. Reusing an ID with another Digest is refused. A
	// zero Digest is not compared.
	Digest Hash

	// Time is the proposer's clock. State uses it for time stamps and for expiring what it remembers, and
	// never lets it run backwards.
	Time Time

	// Owner is the project whose client chose the ID, or empty if the proposer chose it. Results
	// are remembered per owner, so that one project's requests do not evict another's (see
	// maxOwned).
	Owner ProjectID

	// Audit, if set, has Apply store an event with the command's result.
	Audit *Audit

	Op Op
}

// Op is what a command does. Each kind has its own type, and one row in the commands of its domain.
type Op interface {
	// Kind gives the number that stands for the type on the wire and on disk. Numbers are never reused.
	Kind() Kind
}

// Kind identifies a type of Op in the log. The Kind method of each type returns its number. A number is
// never reused, and a new one comes from the block of its domain or from an unused block:
//
//	  1-41   the first command set (closed)
//	 50-79   operations on instances
//	 80-99   server groups, aggregates and quota classes
//	100-129  volumes
//	130-139  consoles
//	140-159  networks
//	160-169  leases and cluster settings
//	170-179  replicas
//	180-189  restore and quorum recovery
//	190-199  key rotation and node addresses
//	200-209  rolling upgrades and reboots
//	210-229  replicas that leave their nodes
//	230-239  metadata definitions
//	240-249  domains and user groups
//	290-319  the service catalog, trusts, user credentials and access rules
//	320-339  routers and floating IPs
//	340-349  load balancers
//	350-359  events and webhooks
//	360-364  the virtual API address, and the API's certificate
//	365-379  identity providers
//	380-399  backup targets and backups
//	400-409  restores from backups
//	410-419  backup schedules
//	420-439  volume groups, and reverting and moving snapshots
//	440-449  Ceph pools
//	450-459  fencing in Ceph
//	520-539  snapshots of servers
//	540-549  host devices and rebalancing
//	560-579  load balancers at layer 7, and secrets
//	580-599  QoS policies, trunks, network logs and tunnel encryption
//	600-669  frozen and crashed guests, planned power-off, second links and BMCs
//	720-729  unmanaged networks
//	730-734  the slots of guests' devices
//	750-754  imports that nodes run
//	780-784  scrubs
//	830-839  directories, operators, recovery codes and moves to another project
//	860-864  templates
//	900-919  SAN pools
//	930-939  copies that are set aside or lost
//	940-949  snapshots that are stored as images
//	970-979  replacements of dead hosts
//	980-999  standbys
type Kind uint16

// Known reports whether this build can decode and apply commands of the kind.
func (k Kind) Known() bool { return int(k) < len(schema.commands) && schema.commands[k].apply != nil }

// String returns the name that the kind is declared with, for logs.
func (k Kind) String() string {
	if !k.Known() {
		return fmt.Sprintf("Kind(%d)", uint16(k))
	}
	return schema.commands[k].name
}

// Result is what applying a command gave.
type Result struct {
	Index uint64   `json:"index"`         // the log index that it was applied at
	Err   *Error   `json:"err,omitempty"` // the refusal; nil: done
	IDs   []string `json:"ids,omitempty"` // what it made or changed, in the order of the command

	// Audited says that the command's Audit was stored as an event.
	Audited bool `json:"audited,omitempty"`
}

// Package fence makes sure that at most one host answers for an address on a provider network.
//
// A host that holds an exclusive port broadcasts a claim for each of the port's addresses every
// second. A claim carries the port's epoch, which is the log index at which the host acquired it.
// The nftables table "bridge fence" in the network's namespace silences a port when a claim for its
// MAC or for one of its addresses arrives with a higher epoch. That needs no process, so it also
// stops a host whose daemon is gone.
//
// Claims are not authenticated. A silenced port therefore speaks again, with a higher epoch, as soon
// as Config.Confirm says that this host still holds it. Nothing else lifts the silence or raises an
// epoch: neither a restart nor a loss of quorum changes anything.
//
// docs/design/external-addresses.md has the format of a claim and the limits. The methods of Fence
// are safe for concurrent use. The tests need root.
package fence

// Package firewall keeps the packet filters of this node's guests in sync with their security
// groups.
//
// Package reconcile applies the rules of a guest's ports when it builds the guest and when those
// ports change. The rules and members of a security group can also change without any change to the
// affected instances, even while they are stopped or moving to this node. This package applies
// those changes. It is concerned only with NICs that are attached directly to a provider bridge.
//
// # Guarantees
//
//   - A guest is started only when its NICs have the rules of a view at least as recent as the
//     request to start it. If the rules cannot be applied, the guest is not started.
//   - A change reaches running guests as soon as the hypervisor accepts it, and is retried until
//     then.
//   - The filters of ports that are no longer on this node are removed.
//
// # Requirements
//
// The view must report which groups changed, so that other commits cost nothing here. The
// virt.Firewall must ignore rules that are older than those it already has.
//
// # Concurrency
//
// Run is a single goroutine, which starts a few workers while rules change. BeforeStart may be
// called from any goroutine.
//
// # Testing
//
// The tests use an in-memory state and the simulated driver.
package firewall

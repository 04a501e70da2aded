// Package volumes makes the volumes and snapshots of one node match the replicated state.
//
// The Loop derives tasks from each view: create, extend, upload, retype, revert, reimage, move,
// replicate or delete a volume, and create, move or delete a snapshot. It runs each task on a
// Backend and reports the result to the cluster. It also describes an instance's volumes to the
// reconciler, and reports when a guest has attached or detached one.
//
// # Backends
//
// A Backend stores the data. Directories returns two, for the node's own directory and
// for the shared one, and WithPools adds one for each Ceph pool. To add another, declare its
// cluster.VolumeBackend, implement Backend, add it to Backends, and run the tests of backend_test.go
// on it. A backend that is not cluster-wide also implements Movable. A backend whose volumes are not
// files also needs a field in virt.Disk and support in the drivers.
//
// # Guarantees
//
// Every task is idempotent, and one that a crash interrupted is due again after the restart. A task
// starts only after a linearizable read confirms it. On a backend that needs an owner, ownership is
// confirmed again just before a change becomes visible. Data is deleted only when the committed state
// asks for it. A task's time limit follows the size of its data. Temporary errors are reported to the
// user after an hour, an exceeded time limit at once, and other errors after three attempts. Tasks on
// the shared directory and on Ceph have their own slots, so storage that hangs delays no local volume.
//
// # Concurrency
//
// Run owns the task table and runs at most one task for each volume or snapshot. The other methods of
// Loop are safe for concurrent use.
//
// # Testing
//
// The tests run the loop and the reconciler with the simulated hypervisor, an in-memory cluster and
// real files. They need qemu-img and prlimit. TestRBD needs Ceph; "make test-ceph" runs it.
package volumes

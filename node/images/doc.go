// Package images stores the data of images on a node and keeps each image on enough nodes.
//
// Image data is content-addressed and split into chunks (package virt/image/chunk). The replicated
// state records the root hash of each image and the nodes that have a copy.
//
//   - A Store serves this node's chunks to peers, receives uploads, serves downloads, and builds the
//     base files that guest disks use. An image in another hypervisor's format or in an archive
//     becomes a raw base file. The Store also repairs damaged copies and removes unused data.
//   - A Replicator copies each image to three nodes, or to every hypervisor of a smaller cluster.
//   - A Publisher turns a local file, such as a captured disk, into replicated image data.
//
// # Guarantees
//
// Every chunk from a peer is checked against its hash. A new image is on at least two nodes before
// Replicate returns, unless the cluster has only one hypervisor. Data is removed only when a
// linearizable read shows that no image, instance, volume or snapshot needs it, so nothing is removed
// without a quorum.
//
// # Concurrency
//
// All types are safe for concurrent use. The Run methods block until their context ends.
//
// # Testing
//
// The tests here use real chunk stores and an in-memory cluster. Package node tests replication
// between whole nodes.
package images

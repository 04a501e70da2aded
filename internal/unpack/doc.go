// Package unpack saves a file or a tar archive from an untrusted source.
//
// It writes nothing outside the destination, and replaces nothing. A download gets its name only
// once it is complete; after an error, nothing of it is left. Owners, setuid bits and device nodes
// are not restored.
package unpack

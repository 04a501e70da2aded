// Package changes keeps what a QEMU process knew of the writes since earlier backups, after that
// process has ended.
//
// A Record is incomplete by itself. Either a dirty bitmap in the next QEMU continues it, or it is
// sealed with the mark of a file that nothing has changed since. The driver checks that before each
// use. A damaged Set does not decode.
//
// Nothing here is safe for concurrent use.
package changes

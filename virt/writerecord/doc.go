// Package writerecord keeps the durable records of the regions that guests have recently written.
//
// QEMU announces the first write to each block on a socket, and waits for the answer. A Store serves
// those sockets, and answers when the disk's Record has the mark durably.
//
// The file of a Record has one bit for each region of 4 MiB, so that few writes need a sync. The
// process that made the marks also knows the blocks of 64 KiB. Each sector of the file has a checksum
// and is rewritten in place, so a power loss leaves it old, new or recognizably torn.
package writerecord

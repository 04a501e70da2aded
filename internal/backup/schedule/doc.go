// Package schedule decides when scheduled backups are due and which of them are kept.
//
// The package is pure: it reads no clock and no state. It embeds the time zone database, so time
// zones also work on a host that has none. All values are safe for concurrent use.
package schedule

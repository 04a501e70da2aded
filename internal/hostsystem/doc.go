// Package hostsystem describes a host's operating system, and manages its Debian packages.
//
// It reads /proc, /sys and the journal, and runs apt and dpkg. It installs nothing itself: Command
// returns a program for the caller to run, because an installation may restart the daemon.
//
// A Host is safe for concurrent use. Its tests run the real apt and dpkg in a root that the package
// hostsystemtest makes, and never touch the packages of the machine.
package hostsystem

// Package people tests logins and access through the command line, on three nodes with the simulated
// driver: directories against Samba's domain controller and slapd, operators, an administrator in
// another project, and logins that last while they are used.
package people

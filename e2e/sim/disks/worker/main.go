// Command worker makes one run of the simulation in package disks, whose tests build and start it.
package main

import "github.com/kilonova/kilonova/e2e/sim/disks"

func main() { disks.Work() }

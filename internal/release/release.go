// Package release lists the releases whose stored data this build must open. The tests of
// upgrades cover each of them.
//
// The list is releases.txt, with one line for each release: its number, its commit and its command
// set. The version of this build is in the file VERSION at the root.
package release

import (
	_ "embed"
	"fmt"
	"strings"
)

// Release is a published version.
type Release struct {
	Number   string // such as "0.2.0"
	Commit   string
	Commands uint32 // its cluster.CommandVersion
}

//go:embed releases.txt
var list string

// All holds every release, the oldest first. It must not be changed.
var All = func() (all []Release) {
	for line := range strings.Lines(list) {
		var r Release
		if _, err := fmt.Sscan(line, &r.Number, &r.Commit, &r.Commands); err != nil {
			panic(fmt.Sprintf("releases.txt: %q: %v", line, err))
		}
		all = append(all, r)
	}
	return all
}()

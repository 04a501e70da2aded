// Package release lists the releases whose stored data this build must open. The tests of
// upgrades cover each of them.
//
// The list is releases.txt, with one line for each release: its number, its commit and its command
// set. The version of this build is in the file VERSION at the root.
package release

import (
	_ "embed"
	"fmt"
	"regexp"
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

// byCommit matches the versions that 0.1.0 and 0.2.0 report: the one that make gave them, and Go's
// pseudo-version.
var byCommit = regexp.MustCompile(`^(?:0\.0\.0-\d+-g|v0\.0\.0-\d{14}-)([0-9a-f]{7,})$`)

// Display returns the release number for a version that names the commit of a release, and any
// other version unchanged.
func Display(version string) string {
	switch version { // These were released with the numbers of development builds.
	case "0.3.0-dev.1596":
		return "0.3.0"
	case "0.4.0-dev.1944":
		return "0.4.0"
	case "0.5.0-dev.2132":
		return "0.5.0"
	}
	if m := byCommit.FindStringSubmatch(version); m != nil {
		for _, r := range All {
			if strings.HasPrefix(r.Commit, m[1]) {
				return r.Number
			}
		}
	}
	return version
}

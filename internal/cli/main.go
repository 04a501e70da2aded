// Package cli is the kilonova command line: the commands that run a node, the commands that
// administer a cluster, and a client of the OpenStack API.
//
// Commands, flags, exit codes and JSON output are stable. The golden file testdata/help.txt holds
// every help page.
package cli

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"runtime/debug"
	"syscall"
)

// version is what the program reports as its version. Main sets it once, before any command runs.
var version = "devel"

// Main runs the command line in os.Args and returns the exit code. linkedVersion is the version
// that the linker set, or empty.
func Main(linkedVersion string) int {
	info, _ := debug.ReadBuildInfo()
	version = versionOf(linkedVersion, info)

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := execute(ctx, newRootCommand()); err != nil {
		fmt.Fprintln(os.Stderr, "kilonova:", plainLines(err.Error()))
		return exitCode(err)
	}
	return 0
}

// versionOf prefers the linker's version, then the module version that "go install" records.
func versionOf(linked string, info *debug.BuildInfo) string {
	switch {
	case linked != "":
		return linked
	case info != nil && info.Main.Version != "" && info.Main.Version != "(devel)":
		return info.Main.Version
	}
	return "devel"
}

// Package cli is the kilonova command line: the commands that run a node, the commands that
// administer a cluster, and a client of the OpenStack API.
//
// Commands, flags, exit codes and JSON output are stable. The golden file testdata/help.txt holds
// every help page.
package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"github.com/kilonova/kilonova/client"
)

// version is what the program reports as its version. Main sets it once, before any command runs.
var version = "devel"

// manualPages are the Markdown pages that a node serves. Main sets them once, too.
var manualPages fs.FS

// Main runs the command line in os.Args as the given version and with its manual, and returns the exit code.
func Main(programVersion string, pages fs.FS) int {
	version, manualPages = cmp.Or(programVersion, version), pages

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := execute(ctx, newRootCommand(os.Args[1:]...)); err != nil {
		printError(os.Stderr, err)
		return exitCode(err)
	}
	return 0
}

// printError prints an error, and then the command of its remedy unless the message has that already.
func printError(w io.Writer, err error) {
	text := err.Error()
	if text == "" {
		return
	}
	if refusal, ok := errors.AsType[*client.Error](err); ok && !strings.Contains(text, refusal.Advice.Cure) {
		text += "\nThis may help: " + refusal.Advice.Cure
	}
	fmt.Fprintln(w, "kilonova:", plainLines(text))
}

// Run runs one command line in this process, with no input and no terminal. The simulation uses it.
func Run(ctx context.Context, args []string, out io.Writer) error {
	root := newRootCommand(args...)
	root.SetArgs(args)
	root.SetIn(strings.NewReader(""))
	root.SetOut(out)
	root.SetErr(out)
	return execute(ctx, root)
}

// Command kilonova is OpenStack Nova without control-plane machines. The same binary runs on every
// hypervisor host and serves as the command-line client.
package main

import (
	"cmp"
	"embed"
	"os"
	"strings"

	"github.com/kilonova/kilonova/cli"
)

// version is set by the linker. Without it, the program reports the file VERSION.
var version string

//go:embed VERSION
var versionFile string

// manual is embedded here, so that an edit of a page recompiles no other package.
//
//go:embed *.md docs
var manual embed.FS

func main() { os.Exit(cli.Main(cmp.Or(version, strings.TrimSpace(versionFile)), manual)) }

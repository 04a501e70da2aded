// This module has no Go code. It keeps this folder, and node_modules in particular, out of the
// main module's zip and out of "./...".
module github.com/kilonova/kilonova/web

go 1.26

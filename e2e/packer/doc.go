// Package packer builds images of a real Debian with Packer and its OpenStack plugin, from the template in
// docs/operations/templates.md. The package has only tests.
//
// Packer comes from conda-forge, and the plugin is built from its Go module. "make packer" runs the test.
// It needs root and the program that KILONOVA_BIN names.
package packer

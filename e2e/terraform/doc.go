// Package terraform tests Kilonova with OpenTofu, the freely licensed fork of Terraform, and its
// OpenStack provider. It applies typical .tf files (testdata/cloud) to a cluster, makes typical
// changes and destroys the result. The package has only tests.
//
// The plan right after an apply must be empty, which shows that the API reports everything as it
// was requested. Each change must happen the way the provider intends, in place or by replacement,
// and a destroy must leave nothing behind. The plan must also be empty after a project has been
// switched to a second site, or imported by another cluster.
//
// "make terraform" installs OpenTofu from conda-forge and builds the provider from its Go module, in
// the versions that tools_test.go names, and then runs the test. The build takes minutes. The test
// fails if the provider is missing.
//
// The test uses packages lab and cloud with simulated hypervisors, and with real guests for the
// import. It needs root and the program that KILONOVA_BIN names.
package terraform

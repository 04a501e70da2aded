// Package defaults tests that a cluster is safe when nobody has given it a safety option. Each test
// starts three hosts with real guests, and does what an ordinary member or operator would do.
package defaults

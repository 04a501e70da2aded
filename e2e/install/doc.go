// Package install tests each documented way to install Kilonova, outside the checkout.
package install

//go:build !amd64 && !arm64

package kvmprobe

import (
	"context"
	"errors"
)

// Run always fails, because the test guest exists only for x86-64 and arm64. On other architectures the
// driver uses KVM only if the operator asks for it.
func Run(context.Context) error {
	return errors.New("the KVM probe does not support this architecture; use --virt-type kvm to use KVM without it")
}

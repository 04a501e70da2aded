// Package kvmprobe checks that KVM can run guest code at hardware speed on this host.
//
// The presence of /dev/kvm is not enough. On a nested cloud, KVM can fail, hang, or emulate so
// slowly that a guest never boots. Run therefore creates a minimal VM through the KVM ioctl
// interface, without QEMU or libvirt. The VM runs a counting loop in 64-bit mode and
// reports its result. The caller sets the time limit and caches the outcome.
//
// The probe needs read and write access to /dev/kvm, and exists for x86-64 and arm64. Run is safe for
// concurrent use, because each call creates its own VM.
package kvmprobe

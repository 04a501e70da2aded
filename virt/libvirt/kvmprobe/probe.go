//go:build amd64 || arm64

package kvmprobe

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"runtime"
	"sync/atomic"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// The parts of the KVM interface that all architectures share, from Linux's Documentation/virt/kvm/api.rst.
const (
	kvmGetAPIVersion       = 0xae00
	kvmCreateVM            = 0xae01
	kvmGetVCPUMmapSize     = 0xae04
	kvmCreateVCPU          = 0xae41
	kvmSetUserMemoryRegion = 0x4020ae46
	kvmRun                 = 0xae80

	kvmAPIVersion   = 12
	immediateExitAt = 1 // in the shared page: makes the next KVM_RUN return at once
	exitReasonAt    = 8

	guestMemory = 0x10000
	resultGood  = 'K'
)

// kvmMemory is struct kvm_userspace_memory_region.
type kvmMemory struct {
	Slot, Flags                   uint32
	GuestAddress, Size, UserSpace uint64
}

// Run creates a VM with one vCPU and runs the test guest on it until it ends or ctx is done.
//
// The vCPU runs on its own thread, which is interrupted when ctx is done. If it still does not
// return from the kernel, the thread and its memory are leaked.
func Run(ctx context.Context) error {
	done := make(chan error, 1)
	var v vcpu
	go func() {
		runtime.LockOSThread() // never unlocked: the thread ends with the goroutine, and with it any odd state
		v.thread.Store(int64(unix.Gettid()))
		done <- v.probe(ctx)
	}()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
	}
	for range kickTries {
		v.kick()
		select {
		case <-done:
			return fmt.Errorf("the test guest did not finish: %w", ctx.Err())
		case <-time.After(kickEvery):
		}
	}
	return fmt.Errorf("the test guest is stuck in the kernel: %w", ctx.Err())
}

const (
	kickTries = 20
	kickEvery = 10 * time.Millisecond
)

// vcpu is the probe's processor, as seen by the one who may have to stop it.
type vcpu struct {
	thread  atomic.Int64
	shared  atomic.Pointer[byte] // the page shared with the kernel, once mapped
	running atomic.Bool
}

// kick makes KVM_RUN return: the flag for the next run, the signal for the present one. SIGURG is the signal
// by which Go's own scheduler preempts threads, so it is always handled and harmless.
func (v *vcpu) kick() {
	if p := v.shared.Load(); p != nil {
		*(*byte)(unsafe.Add(unsafe.Pointer(p), immediateExitAt)) = 1
	}
	if v.running.Load() {
		unix.Tgkill(unix.Getpid(), int(v.thread.Load()), unix.SIGURG)
	}
}

// probe sets the VM up and runs it.
func (v *vcpu) probe(ctx context.Context) error {
	dev, err := unix.Open("/dev/kvm", unix.O_RDWR|unix.O_CLOEXEC, 0)
	if err != nil {
		return fmt.Errorf("open /dev/kvm: %w", err)
	}
	defer unix.Close(dev)
	if version, err := ioctl(dev, kvmGetAPIVersion, 0); err != nil || version != kvmAPIVersion {
		return fmt.Errorf("KVM API version %d: %w", version, err)
	}
	vm, err := ioctl(dev, kvmCreateVM, machineType(dev))
	if err != nil {
		return fmt.Errorf("create VM: %w", err)
	}
	defer unix.Close(vm)
	memory, err := unix.Mmap(-1, 0, guestMemory, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED|unix.MAP_ANON)
	if err != nil {
		return fmt.Errorf("map guest memory: %w", err)
	}
	defer unix.Munmap(memory)
	layOut(memory)
	region := kvmMemory{Size: guestMemory, UserSpace: uint64(uintptr(unsafe.Pointer(&memory[0])))}
	if _, err := ioctlPointer(vm, kvmSetUserMemoryRegion, unsafe.Pointer(&region)); err != nil {
		return fmt.Errorf("set VM memory region: %w", err)
	}
	cpu, err := ioctl(vm, kvmCreateVCPU, 0)
	if err != nil {
		return fmt.Errorf("create VCPU: %w", err)
	}
	defer unix.Close(cpu)
	if err := setUpCPU(dev, vm, cpu); err != nil {
		return err
	}
	size, err := ioctl(dev, kvmGetVCPUMmapSize, 0)
	if err != nil {
		return fmt.Errorf("get the size of the shared page: %w", err)
	}
	shared, err := unix.Mmap(cpu, 0, size, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	if err != nil {
		return fmt.Errorf("map the shared page: %w", err)
	}
	v.shared.Store(&shared[0]) // stays mapped: kick may still write to it
	return v.run(ctx, cpu, shared)
}

// run lets the guest run to its result.
func (v *vcpu) run(ctx context.Context, cpu int, shared []byte) error {
	v.running.Store(true)
	defer v.running.Store(false)
	for ctx.Err() == nil {
		if _, err := ioctl(cpu, kvmRun, 0); errors.Is(err, unix.EINTR) {
			continue
		} else if err != nil {
			return fmt.Errorf("run the VCPU: %w", err)
		}
		switch reason := binary.NativeEndian.Uint32(shared[exitReasonAt:]); {
		case reason != resultExit:
			return fmt.Errorf("the test guest exited with reason %d", reason)
		case !hasGoodResult(shared):
			return errors.New("the test guest returned a wrong result")
		}
		return nil
	}
	return ctx.Err()
}

func ioctl(fd int, request, arg uintptr) (int, error) {
	n, _, errno := unix.Syscall(unix.SYS_IOCTL, uintptr(fd), request, arg)
	if errno != 0 {
		return 0, errno
	}
	return int(n), nil
}

func ioctlPointer(fd int, request uintptr, arg unsafe.Pointer) (int, error) {
	n, _, errno := unix.Syscall(unix.SYS_IOCTL, uintptr(fd), request, uintptr(arg))
	if errno != 0 {
		return 0, errno
	}
	return int(n), nil
}

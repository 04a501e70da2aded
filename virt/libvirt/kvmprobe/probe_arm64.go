package kvmprobe

import (
	"encoding/binary"
	"fmt"
	"unsafe"
)

// The parts of the KVM interface that only arm64 needs.
const (
	kvmCheckExtension     = 0xae03
	kvmSetOneReg          = 0x4010aeac
	kvmArmVCPUInit        = 0x4020aeae
	kvmArmPreferredTarget = 0x8020aeaf

	kvmCapArmVMIPASize = 165
	registerPC         = 0x6030000000100040

	resultExit        = 6  // KVM_EXIT_MMIO
	exitMMIOAddressAt = 32 // struct { u64 phys_addr; u8 data[8]; u32 len; u8 is_write }
	exitMMIODataAt    = 40

	guestCode = 0x1000
)

// program is the test guest. It counts to about a million, and stores resultGood at the first address
// after its memory. KVM on Arm never emulates instructions, so a longer count would prove no more.
var program = []uint32{
	0x52a00200,                      // mov  w0, 0x100000
	0x71000400,                      // loop: subs w0, w0, 1
	0x54ffffe1,                      // b.ne loop
	0x11000000 | resultGood<<10,     // add  w0, w0, resultGood
	0xd2a00001 | guestMemory>>16<<5, // mov  x1, guestMemory
	0x39000020,                      // strb w0, [x1]
	0x14000000,                      // b    .
}

// machineType asks for the host's own width of guest addresses. Some processors lack the default of 40 bits.
func machineType(dev int) uintptr {
	bits, _ := ioctl(dev, kvmCheckExtension, kvmCapArmVMIPASize) // 0 selects the default.
	return uintptr(bits)
}

func layOut(memory []byte) {
	for i, instruction := range program {
		binary.LittleEndian.PutUint32(memory[guestCode+4*i:], instruction)
	}
}

// setUpCPU resets the processor and points it at the program.
func setUpCPU(_, vm, cpu int) error {
	var target [8]uint32 // struct kvm_vcpu_init
	if _, err := ioctlPointer(vm, kvmArmPreferredTarget, unsafe.Pointer(&target)); err != nil {
		return fmt.Errorf("get the preferred CPU: %w", err)
	}
	if _, err := ioctlPointer(cpu, kvmArmVCPUInit, unsafe.Pointer(&target)); err != nil {
		return fmt.Errorf("initialize the VCPU: %w", err)
	}
	register := struct { // struct kvm_one_reg
		id    uint64
		value *uint64
	}{registerPC, new(uint64(guestCode))}
	if _, err := ioctlPointer(cpu, kvmSetOneReg, unsafe.Pointer(&register)); err != nil {
		return fmt.Errorf("set registers: %w", err)
	}
	return nil
}

func hasGoodResult(shared []byte) bool {
	return binary.NativeEndian.Uint64(shared[exitMMIOAddressAt:]) == guestMemory && shared[exitMMIODataAt] == resultGood
}

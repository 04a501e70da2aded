package kvmprobe

import (
	"encoding/binary"
	"fmt"
	"unsafe"
)

// The parts of the KVM interface that the probe uses, from Linux' Documentation/virt/kvm/api.rst.
const (
	kvmSetTSSAddr        = 0xae47
	kvmSetRegs           = 0x4090ae82
	kvmGetSregs          = 0x8138ae83
	kvmSetSregs          = 0x4138ae84
	kvmGetSupportedCPUID = 0xc008ae05
	kvmSetCPUID2         = 0x4008ae90

	resultExit = 2 // KVM_EXIT_IO

	exitIOPortAt = 32 + 2 // struct { u8 direction, size; u16 port; u32 count; u64 data_offset }
	exitIODataAt = 32 + 8
)

// Where the probe's guest has its things, in guest-physical bytes.
const (
	guestPML4    = 0x1000
	guestPDPT    = 0x2000
	guestPD      = 0x3000
	guestGDT     = 0x4000
	guestCode    = 0x5000
	tssAddress   = 0xfffbd000 // three pages that Intel processors need, out of the guest's way
	resultPort   = 0x3f8
	maxCPUIDs    = 256
	codeSelector = 0x08
	dataSelector = 0x10
	flatSelector = 0x18 // 32-bit code
)

// longModeProgram is the probe's guest. It begins in 32-bit protected mode, where a boot loader leaves a
// kernel, turns on long mode as a kernel does, computes something in 64-bit registers through its own page
// tables, counts to fifty million, and sends resultGood to the serial port. A processor that runs guests itself
// counts that far in about 20 ms. A KVM that emulates them instruction by instruction, as that of a nested
// cloud without nested virtualization may do, needs a minute, and a kernel would seem to hang in early boot.
var longModeProgram = []byte{
	0x0f, 0x20, 0xe0, //                   mov  eax, cr4
	0x83, 0xc8, 0x20, //                   or   eax, PAE
	0x0f, 0x22, 0xe0, //                   mov  cr4, eax
	0xb8, 0x00, 0x10, 0x00, 0x00, //       mov  eax, guestPML4
	0x0f, 0x22, 0xd8, //                   mov  cr3, eax
	0xb9, 0x80, 0x00, 0x00, 0xc0, //       mov  ecx, EFER
	0x0f, 0x32, //                         rdmsr
	0x0d, 0x00, 0x01, 0x00, 0x00, //       or   eax, LME
	0x0f, 0x30, //                         wrmsr
	0x0f, 0x20, 0xc0, //                   mov  eax, cr0
	0x0d, 0x00, 0x00, 0x00, 0x80, //       or   eax, PG
	0x0f, 0x22, 0xc0, //                   mov  cr0, eax
	0xea, 0x31, 0x50, 0x00, 0x00, 0x08, 0x00, // jmp codeSelector:guestCode+0x31
	0x48, 0xb8, 0xf0, 0xde, 0xbc, 0x9a, 0x78, 0x56, 0x34, 0x12, // mov rax, 0x123456789abcdef0
	0x48, 0x0f, 0xc8, //                   bswap rax
	0x48, 0x89, 0x04, 0x25, 0x00, 0x60, 0x00, 0x00, // mov [0x6000], rax
	0x48, 0x31, 0x04, 0x25, 0x00, 0x60, 0x00, 0x00, // xor [0x6000], rax
	0x75, 0x1b, //                         jnz  bad
	0x31, 0xc0, //                         xor  eax, eax
	0x0f, 0xa2, //                         cpuid
	0x0f, 0x20, 0xd8, //                   mov  rax, cr3
	0x0f, 0x22, 0xd8, //                   mov  cr3, rax
	0xb9, 0x80, 0xf0, 0xfa, 0x02, //       mov  ecx, 50,000,000 (at longModeCountAt)
	0xff, 0xc9, //                   loop: dec  ecx
	0x75, 0xfc, //                         jnz  loop
	0x66, 0xba, 0xf8, 0x03, //             mov  dx, resultPort
	0xb0, resultGood, //                   mov  al, resultGood
	0xee,                   //                               out  dx, al
	0xf4,                   //                               hlt
	0x66, 0xba, 0xf8, 0x03, //        bad: mov  dx, resultPort
	0xb0, '!', //                          mov  al, '!'
	0xee, //                               out  dx, al
	0xf4, //                               hlt
}

// longModeCountAt is where the program has the number to which it counts, little-endian.
const longModeCountAt = 0x5b

// kvmSegment is struct kvm_segment.
type kvmSegment struct {
	Base                                 uint64
	Limit                                uint32
	Selector                             uint16
	Type, Present, DPL, DB, S, L, G, AVL uint8
	Unusable, _                          uint8
}

// kvmSregs is struct kvm_sregs.
type kvmSregs struct {
	CS, DS, ES, FS, GS, SS, TR, LDT kvmSegment
	GDT, IDT                        struct {
		Base  uint64
		Limit uint16
		_     [3]uint16
	}
	CR0, CR2, CR3, CR4, CR8, EFER, APICBase uint64
	InterruptBitmap                         [4]uint64
}

// kvmRegs is struct kvm_regs.
type kvmRegs struct {
	RAX, RBX, RCX, RDX, RSI, RDI, RSP, RBP uint64
	R8, R9, R10, R11, R12, R13, R14, R15   uint64
	RIP, RFLAGS                            uint64
}

// layOut writes page tables, segment table and program into the guest's memory.
func layOut(memory []byte) {
	const present, writable, large = 1, 2, 0x80
	put := func(at int, v uint64) { binary.LittleEndian.PutUint64(memory[at:], v) }
	put(guestPML4, guestPDPT|present|writable)
	put(guestPDPT, guestPD|present|writable)
	put(guestPD, 0|present|writable|large) // the first 2 MiB, as they are
	put(guestGDT+codeSelector, 0x00af9b000000ffff)
	put(guestGDT+dataSelector, 0x00cf93000000ffff)
	put(guestGDT+flatSelector, 0x00cf9b000000ffff)
	copy(memory[guestCode:], longModeProgram)
}

// setUpCPU puts the processor where a boot loader leaves it, with every feature that KVM offers.
func setUpCPU(dev, vm, cpu int) error {
	if _, err := ioctl(vm, kvmSetTSSAddr, tssAddress); err != nil {
		return fmt.Errorf("set the TSS address: %w", err)
	}
	var ids struct {
		n, _    uint32
		entries [maxCPUIDs][10]uint32
	}
	ids.n = maxCPUIDs
	if _, err := ioctlPointer(dev, kvmGetSupportedCPUID, unsafe.Pointer(&ids)); err != nil {
		return fmt.Errorf("get supported CPUID: %w", err)
	}
	if _, err := ioctlPointer(cpu, kvmSetCPUID2, unsafe.Pointer(&ids)); err != nil {
		return fmt.Errorf("set CPUID: %w", err)
	}
	var s kvmSregs
	if _, err := ioctlPointer(cpu, kvmGetSregs, unsafe.Pointer(&s)); err != nil {
		return fmt.Errorf("get registers: %w", err)
	}
	s.CS = kvmSegment{Limit: 0xffffffff, Selector: flatSelector, Type: 11, Present: 1, DB: 1, S: 1, G: 1}
	data := kvmSegment{Limit: 0xffffffff, Selector: dataSelector, Type: 3, Present: 1, DB: 1, S: 1, G: 1}
	s.DS, s.ES, s.FS, s.GS, s.SS = data, data, data, data, data
	s.GDT.Base, s.GDT.Limit = guestGDT, 4*8-1
	s.CR0 |= 1 // protected mode
	if _, err := ioctlPointer(cpu, kvmSetSregs, unsafe.Pointer(&s)); err != nil {
		return fmt.Errorf("set special registers: %w", err)
	}
	r := kvmRegs{RIP: guestCode, RFLAGS: 2, RSP: guestMemory - 16}
	if _, err := ioctlPointer(cpu, kvmSetRegs, unsafe.Pointer(&r)); err != nil {
		return fmt.Errorf("set registers: %w", err)
	}
	return nil
}

func machineType(int) uintptr { return 0 }

func hasGoodResult(shared []byte) bool {
	port, at := binary.NativeEndian.Uint16(shared[exitIOPortAt:]), binary.NativeEndian.Uint64(shared[exitIODataAt:])
	return port == resultPort && at < uint64(len(shared)) && shared[at] == resultGood
}

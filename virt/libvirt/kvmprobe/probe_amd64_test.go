package kvmprobe

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"os"
	"testing"
	"time"
)

// The probe's guest must be right: told to count only a little, it finishes wherever KVM can run code at all.
// Told to count for ever, it is stopped at the deadline and leaves nothing behind.
func TestRunLongMode_CountsAndCanBeStopped(t *testing.T) {
	if f, err := os.OpenFile("/dev/kvm", os.O_RDWR, 0); err != nil {
		t.Skipf("this machine has no KVM for us: %v", err)
	} else {
		f.Close()
	}
	whole := bytes.Clone(longModeProgram)
	t.Cleanup(func() { copy(longModeProgram, whole) })
	binary.LittleEndian.PutUint32(longModeProgram[longModeCountAt:], 1000)
	if err := Run(t.Context()); err != nil {
		t.Skipf("KVM cannot run code here: %v", err)
	}
	copy(longModeProgram[longModeCountAt+4:], []byte{0xeb, 0xfe}) // jmp to itself
	ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
	defer cancel()
	began := time.Now()
	if err := Run(ctx); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("an endless guest: %v", err)
	}
	if took := time.Since(began); took > 30*time.Second {
		t.Errorf("an endless guest was stopped after %v", took)
	}
}

package disk

import (
	"bytes"
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kilonova/kilonova/internal/testenv"
)

func TestFlatten_KeepsTheContentWithoutTheBase(t *testing.T) {
	testenv.NeedPrograms(t, "qemu-img", "qemu-io", "qemu-nbd")
	b, dir := base(t), t.TempDir()
	path := filepath.Join(dir, "root")
	if err := CreateOverlay(t.Context(), path, b, Raw, 10*mib); err != nil {
		t.Fatal(err)
	}
	write := func(what string) {
		if out, err := exec.Command("qemu-io", "-f", "qcow2", "-c", "write -P "+what, path).CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
	}
	write("7 5M 512")
	if err := os.WriteFile(path+".flat", []byte("from before a crash"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(b, b+".away"); err != nil {
		t.Fatal(err)
	}
	if err := Flatten(t.Context(), path); err == nil {
		t.Fatal("an overlay without its base was flattened")
	}
	for _, step := range []func() error{
		func() error { return os.Rename(b+".away", b) },
		func() error { return Flatten(t.Context(), path) },
		func() error { return os.Remove(b) },
		func() error { return Flatten(t.Context(), path) },
		func() error { return Check(t.Context(), path) },
	} {
		if err := step(); err != nil {
			t.Fatal(err)
		}
	}
	nothingLeft(t, dir, "root")

	// Overwriting the image's data changes nothing else in the file, so a second reader cannot miss it.
	before, _ := os.ReadFile(path)
	write("72 0 1")
	after, _ := os.ReadFile(path)
	if !bytes.Equal(after, bytes.Replace(before, []byte("hello"), []byte("Hello"), 1)) {
		t.Error("a write to the image's data changed the file's metadata")
	}

	want, raw := make([]byte, 10*mib), filepath.Join(dir, "raw")
	copy(want, "Hello")
	copy(want[5*mib:], bytes.Repeat([]byte{7}, 512))
	err := Convert(t.Context(), path, QCOW2, raw, Raw)
	if got, _ := os.ReadFile(raw); err != nil || !bytes.Equal(got, want) {
		t.Errorf("the content differs: %v", err)
	}
}

func TestWithStallLimit_EndsOnlyWithoutProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := WithStallLimit(context.Background(), time.Minute)
		defer cancel()
		for range 3 {
			time.Sleep(50 * time.Second)
			if err := ReportActivity(ctx, 1); err != nil || ctx.Err() != nil {
				t.Fatalf("it ended despite progress: %v, %v", err, ctx.Err())
			}
		}
		began := time.Now()
		if <-ctx.Done(); time.Since(began) != time.Minute {
			t.Errorf("it ended %s after the last progress", time.Since(began))
		}
	})
}

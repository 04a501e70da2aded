package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
)

const maxXenStartRatio = 1.2

var xenRatiosPattern = regexp.MustCompile(`start ratios: \[(.*)\]`)

// measureXenStart compares starts through the API with those of virsh, in five pairs. It runs a part of
// "make test-xen", which has the emulated host.
func measureXenStart(ctx context.Context, b *bench) error {
	b.close()
	if os.Geteuid() != 0 {
		b.note("skipped: measurements with Xen need root")
		return nil
	}
	cmd := exec.CommandContext(ctx, "scripts/hosts", "debian13", "make", "test-xen", "STORY=StartCost")
	out, err := cmd.CombinedOutput()
	found := xenRatiosPattern.FindSubmatch(out)
	if err != nil || found == nil {
		return fmt.Errorf("measure starts on Xen: %v\n%s", err, out)
	}
	f := figure{Name: "start on Xen, divided by that of virsh", Limit: maxXenStartRatio}
	for field := range strings.FieldsSeq(string(found[1])) {
		ratio, err := strconv.ParseFloat(field, 64)
		if err != nil {
			return err
		}
		f.Values = append(f.Values, ratio)
	}
	b.add(f)
	return nil
}

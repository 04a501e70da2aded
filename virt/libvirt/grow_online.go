package libvirt

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backoff"
)

const (
	// A guest's kernel finds new vCPUs and memory some time after QEMU has added them.
	onlineWithin = 15 * time.Second
	onlineEvery  = 500 * time.Millisecond
)

// BringOnline implements virt.Grower.
func (d *Driver) BringOnline(ctx context.Context, id cluster.InstanceID, from, to cluster.GuestSize) string {
	dom, err := d.find(ctx, id)
	if err != nil {
		return unconfirmed([]string{"vCPUs and memory"})
	}
	return d.agentOf(dom, agentCallSeconds).bringOnline(ctx, from, to)
}

func unconfirmed(what []string) string {
	return "No guest agent confirmed that the guest uses its new " + strings.Join(what, " and ") +
		". Check that in the guest, or reboot it."
}

func (send agentCaller) bringOnline(ctx context.Context, from, to cluster.GuestSize) string {
	var offline, unknown []string
	deadline := time.Now().Add(onlineWithin)
	await := func(what string, attempt func() (online bool, err error)) {
		online, err := attempt()
		for err == nil && !online && time.Now().Before(deadline) && backoff.Sleep(ctx, onlineEvery) {
			online, err = attempt()
		}
		if err != nil {
			unknown = append(unknown, what)
		} else if !online {
			offline = append(offline, what)
		}
	}
	if to.VCPUs > from.VCPUs {
		await("vCPUs", func() (bool, error) {
			online, err := send.onlineVCPUs(ctx, from.VCPUs)
			return online >= to.VCPUs-from.VCPUs, err
		})
	}
	if to.MemoryMiB > from.MemoryMiB {
		await("memory", func() (bool, error) {
			bytes, err := send.onlineMemory(ctx)
			return bytes >= to.MemoryMiB<<20, err
		})
	}
	var sentences []string
	if len(offline) > 0 {
		sentences = append(sentences, "The guest has not brought its new "+strings.Join(offline, " and ")+" online. Reboot it.")
	}
	if len(unknown) > 0 {
		sentences = append(sentences, unconfirmed(unknown))
	}
	return strings.Join(sentences, " ")
}

// agentVCPU and agentMemoryBlock are the agent's GuestLogicalProcessor and GuestMemoryBlock.
type (
	agentVCPU struct {
		ID     int64 `json:"logical-id"`
		Online bool  `json:"online"`
	}
	agentMemoryBlock struct {
		Index  uint64 `json:"phys-index"`
		Online bool   `json:"online"`
	}
)

// onlineVCPUs turns on the vCPUs from the number first on, and returns how many of those it saw online.
// It leaves the others alone, which the guest may have turned off for a reason.
func (send agentCaller) onlineVCPUs(ctx context.Context, first int64) (online int64, err error) {
	var all, wanted []agentVCPU
	if err := send.call(ctx, "guest-get-vcpus", map[string]any{}, &all); err != nil {
		return 0, err
	}
	for _, c := range slices.DeleteFunc(all, func(c agentVCPU) bool { return c.ID < first }) {
		if c.Online {
			online++
		} else {
			wanted = append(wanted, agentVCPU{c.ID, true})
		}
	}
	if len(wanted) > 0 {
		_ = send.call(ctx, "guest-set-vcpus", map[string]any{"vcpus": wanted}, nil) // the next look shows the result
	}
	return online, nil
}

// onlineMemory turns on all memory blocks. It returns their size if it saw all online, and otherwise 0.
func (send agentCaller) onlineMemory(ctx context.Context) (bytes int64, err error) {
	var all, wanted []agentMemoryBlock
	if err := send.call(ctx, "guest-get-memory-blocks", map[string]any{}, &all); err != nil {
		return 0, err
	}
	for _, b := range all {
		if !b.Online {
			wanted = append(wanted, agentMemoryBlock{b.Index, true})
		}
	}
	if len(wanted) > 0 {
		_ = send.call(ctx, "guest-set-memory-blocks", map[string]any{"mem-blks": wanted}, nil) // the next look shows the result
		return 0, nil
	}
	var block struct{ Size int64 }
	err = send.call(ctx, "guest-get-memory-block-info", map[string]any{}, &block)
	return block.Size * int64(len(all)), err
}

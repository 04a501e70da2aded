package hostdisk

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/kilonova/kilonova/internal/abandon"
	"github.com/kilonova/kilonova/internal/lazyregexp"
)

// The health of a disk.
const (
	healthOK      = "ok"
	HealthWarning = "warning" // it has had errors or is nearly worn out, but passes its own check
	HealthFailing = "failing"
	HealthUnknown = "unknown"
)

// NoAnswer is the HealthDetail of a disk for which smartctl ran out of time.
const NoAnswer = "the disk does not answer"

const (
	exitAsleep  = 3 // smartctl has no other use for this status
	wornPercent = 90
)

// smartReport is the output of smartctl --json.
type smartReport struct {
	Smartctl struct {
		ExitStatus int `json:"exit_status"`
	}
	Support struct{ Available *bool } `json:"smart_support"`
	Status  *struct {
		Passed bool
		SCSI   struct {
			Text string `json:"ie_string"`
		}
	} `json:"smart_status"`
	ATA struct {
		Table []struct {
			Name       string
			WhenFailed string `json:"when_failed"`
			Raw        struct{ Value uint64 }
		}
	} `json:"ata_smart_attributes"`
	NVMe struct {
		Warning     uint8   `json:"critical_warning"`
		Used        int     `json:"percentage_used"`
		MediaErrors float64 `json:"media_errors"` // has 128 bits
	} `json:"nvme_smart_health_information_log"`
	SCSIDefects uint64 `json:"scsi_grown_defect_list"`
	SCSIUsed    int    `json:"scsi_percentage_used_endurance_indicator"`
}

// nvmeWarnings are the bits of the Critical Warning in NVMe's health log.
var nvmeWarnings = []string{
	"few spare blocks are left", "the temperature is out of range", "reliability is degraded",
	"the disk is read-only", "the power-loss protection has failed",
}

// badSectors are the ATA attributes that count them. Vendors reuse the numbers, but not the names.
var badSectors = map[string]string{
	"Reallocated_Sector_Ct": "reallocated", "Current_Pending_Sector": "pending", "Offline_Uncorrectable": "unreadable",
}

// raidVolume matches the vendor and the model that RAID controllers give their volumes. Some of
// those pass SMART whatever the state of their disks.
var raidVolume = lazyregexp.New(`(?i)^(avago|lsi|broadcom|adaptec|asr\d*|areca|amcc|3ware) |` +
	`logical.volume|raid|perc|dellboss|virtual.disk|\b(mr|smc)\d{4}|ns204i|\bvd\b`)

func isRAIDVolume(b block) bool {
	return raidVolume.MatchString(strings.TrimSpace(b.Vendor) + " " + strings.TrimSpace(b.Model))
}

func (h *Host) health(ctx context.Context, b block) (health, detail string) {
	if !h.Managed {
		return HealthUnknown, "the node is not a systemd service"
	}
	if _, err := h.find("smartctl"); err != nil {
		return HealthUnknown, "smartmontools is not installed"
	}
	if h.attribute(b.Name, "device/power/runtime_status") == "suspended" { // Opening it would wake it.
		return HealthUnknown, "asleep"
	}
	if isRAIDVolume(b) {
		return HealthUnknown, "a RAID controller hides its disks"
	}
	// Without --info, smartctl assumes that a SCSI disk has SMART, and lets it pass.
	args := []string{"--json", "--info", "--health", "--attributes", fmt.Sprint("--nocheck=standby,", exitAsleep)}
	if strings.TrimSpace(b.Vendor) == "ATA" { // Detecting the type can wake it, too.
		args = append(args, "--device=sat")
	}
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	entry, _ := h.asked.LoadOrStore(b.Name, make(chan struct{}, 1))
	turn := entry.(chan struct{})
	var out []byte
	if abandon.On(ctx, func() error {
		select {
		case turn <- struct{}{}:
			out, _ = h.run(ctx, "smartctl", append(args, b.Name)...) // The output has the exit status.
			<-turn
		case <-ctx.Done():
		}
		return ctx.Err()
	}) != nil {
		return HealthUnknown, NoAnswer
	}
	return parseSMART(out)
}

func parseSMART(out []byte) (health, detail string) {
	var r smartReport
	switch err := json.Unmarshal(out, &r); {
	case err != nil:
		return HealthUnknown, "the output of smartctl cannot be read"
	case r.Smartctl.ExitStatus == exitAsleep:
		return HealthUnknown, "asleep"
	case r.Status == nil, r.Support.Available != nil && !*r.Support.Available:
		return HealthUnknown, "no SMART"
	}
	var found []string
	note := func(applies bool, format string, args ...any) {
		if applies {
			found = append(found, fmt.Sprintf(format, args...))
		}
	}
	failing := !r.Status.Passed
	for _, a := range r.ATA.Table {
		note(a.WhenFailed == "now", "%s has reached its threshold", a.Name)
		count := a.Raw.Value & 0xffff // Some disks keep other counters in the upper words.
		note(badSectors[a.Name] != "" && count > 0, "%s sectors: %d", badSectors[a.Name], count)
		// An ATA disk passes its own check long after it has begun to lose data.
		failing = failing || a.Name == "Offline_Uncorrectable" && count > 0
	}
	for bit, text := range nvmeWarnings {
		note(r.NVMe.Warning&(1<<bit) != 0, "%s", text)
	}
	note(r.NVMe.MediaErrors > 0, "media errors: %.0f", r.NVMe.MediaErrors)
	note(r.Status.SCSI.Text != "", "%s", r.Status.SCSI.Text)
	note(r.SCSIDefects > 0, "grown defects: %d", r.SCSIDefects)
	used := max(r.NVMe.Used, r.SCSIUsed)
	note(used >= wornPercent, "%d%% worn", used)
	note(failing && len(found) == 0, "its self-assessment has failed")
	switch detail = strings.Join(found, ", "); {
	case failing:
		return HealthFailing, detail
	case detail != "":
		return HealthWarning, detail
	}
	return healthOK, ""
}

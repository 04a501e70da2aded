package verify

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"
)

const (
	x86 = "x86_64"

	// bootManager begins the lines that EDK II prints when it has started and looks for a system.
	bootManager = "BdsDxe"
)

// checkFirmware starts UEFI on each host, on x86 with Secure Boot and a TPM, as Windows needs them.
func (r *Run) checkFirmware(ctx context.Context) error {
	r.step("Starting UEFI on each host")
	byArchitecture := map[string][]host{x86: r.hosts}
	for _, h := range r.otherHosts {
		byArchitecture[h.Architecture] = append(byArchitecture[h.Architecture], h)
	}
	for architecture, hosts := range byArchitecture {
		what, properties := "UEFI", object{"hw_architecture": architecture, "hw_firmware_type": "uefi"}
		if architecture == x86 {
			what, properties["os_secure_boot"], properties["hw_tpm_version"] = "UEFI with Secure Boot and a TPM", "required", "2.0"
		}
		image, err := r.uploadGuest(ctx, properties)
		if err != nil {
			return err
		}
		flavor, err := r.createFlavor(ctx, 256, "")
		if err != nil {
			return err
		}
		findings := make([]Finding, len(hosts))
		each(len(hosts), func(i int) {
			took, err := r.startFirmware(ctx, hosts[i].Name, object{"imageRef": image, "flavorRef": flavor})
			findings[i] = firmwareFinding(hosts[i].Name, what, took, err)
		})
		r.add(findings...)
	}
	return r.deleteGuests(ctx)
}

func (r *Run) startFirmware(ctx context.Context, host string, server object) (time.Duration, error) {
	g, began := &guest{host: host}, time.Now()
	if err := r.createGuest(ctx, g, server); err != nil {
		return 0, err
	}
	err := await(ctx, bootLimit, func() error {
		text, err := r.consoleOf(ctx, g)
		if err != nil || strings.Contains(text, bootManager) {
			return err
		}
		return pending("the firmware has not reached its boot manager")
	})
	return time.Since(began), err
}

func firmwareFinding(host, what string, took time.Duration, err error) Finding {
	switch refused, _ := errors.AsType[*refusal](err); {
	case err == nil:
		return Finding{"firmware", host, OK, fmt.Sprintf("%s started in %.1f s.", what, took.Seconds()), ""}
	case refused != nil && refused.status == http.StatusBadRequest:
		return Finding{"firmware", host, warning, "The host takes no guest that needs " + what + ": " + err.Error(),
			"Install ovmf, swtpm and swtpm-tools, or qemu-efi-aarch64 on arm64, and restart the node."}
	}
	return Finding{"firmware", host, failed, what + " did not start: " + err.Error(), "Read the guest's log in /var/log/libvirt/qemu on " + host + "."}
}

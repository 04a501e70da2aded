package placement

import (
	"testing"

	"github.com/kilonova/kilonova/cluster"
)

// A guest with Secure Boot and a TPM passes only a host that has firmware, keys and swtpm.
func TestRequest_NeedsTheTraitsOfItsHardware(t *testing.T) {
	spec := specOf(small)
	spec.Boot = cluster.BootSource{Firmware: cluster.FirmwareSecureBoot, Properties: pairs([]string{"hw_firmware_type", "uefi", "hw_tpm_version", "2.0"})}
	spec.Flavor.ExtraSpecs = pairs([]string{"hide_hypervisor_id", "true", "group_policy", "none"})
	r := newRequest(&spec, nil, nil)
	if len(r.needs.capable) > 0 {
		t.Errorf("it asks for the capabilities %v", r.needs.capable)
	}
	for want, traits := range map[string][]string{
		"":                                       {cluster.TraitSecureBoot, cluster.TraitTPM2, cluster.TraitTPMTIS},
		"lacks trait " + cluster.TraitTPM2:       {cluster.TraitSecureBoot},
		"lacks trait " + cluster.TraitSecureBoot: {cluster.TraitTPM2, cluster.TraitTPMTIS},
		"has forbidden trait " + cluster.TraitNoUEFI: {cluster.TraitSecureBoot, cluster.TraitTPM2, cluster.TraitTPMTIS, cluster.TraitNoUEFI},
	} {
		n := plainNode("n1")
		n.Host.Traits = traits
		if got := whyTraits(&r, subject{node: n, facts: factsOf(n, nil)}); got != want {
			t.Errorf("a host with %v: %q, want %q", traits, got, want)
		}
	}
}

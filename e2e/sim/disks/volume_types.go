package disks

import (
	"fmt"
	"strings"
)

// This file creates the special volume types. They are named POOL-encrypted and POOL-multiattach.

// withType first creates the step's volume type if that is special and missing.
func withType(do func(*step) bool) func(*step) bool {
	return func(s *step) bool {
		name := s.args["special"] + s.args["type"]
		pool, trait, _ := strings.Cut(name, "-")
		if _, exists := s.view.VolumeType(name); !exists && trait != "" {
			s.w.trace("the type %s: %v", name, s.w.client.createVolumeType(name, pool, trait))
		}
		return do(s)
	}
}

func (c *adminClient) createVolumeType(name, pool, trait string) error {
	var made struct {
		Type struct{ ID string } `json:"volume_type"`
	}
	specs := map[string]string{"multiattach": `,"multiattach":"<is> True"`}[trait]
	err := c.request("POST", "/volume/v3/types",
		fmt.Sprintf(`{"volume_type":{"name":%q,"extra_specs":{"volume_backend_name":%q%s}}}`, name, pool, specs), &made)
	if err == nil && trait == "encrypted" {
		err = c.request("POST", "/volume/v3/types/"+made.Type.ID+"/encryption",
			`{"encryption":{"provider":"luks","control_location":"front-end"}}`, nil)
	}
	return err
}

// copyVolumeTypes gives another cluster the special types of the first, as the manual tells its operator to.
func (s *secondSite) copyVolumeTypes() {
	c := &adminClient{w: s.w, only: s.host}
	for _, t := range s.w.view().VolumeTypes() {
		pool, trait, _ := strings.Cut(t.Name, "-")
		if _, exists := s.view().VolumeType(t.Name); exists || trait == "" {
			continue
		}
		if _, exists := s.view().VolumeType(pool); !exists {
			pool = "fast"
		}
		if c.token == "" {
			c.getToken(s.cloudsFile)
		}
		s.w.must(c.createVolumeType(t.Name, pool, trait))
	}
}

package cluster

import (
	"bytes"
	"maps"
	"reflect"
	"slices"
)

// maxShared bounds each table of sharedValues. A full table is emptied.
const maxShared = 4096

// sharedValues lets records use one copy of what many of them have in common, such as a project's ID or
// an image's properties. Every decoded command and snapshot record brings its own copies, which
// would otherwise take more memory than the records themselves. It changes no value, so replicas
// need not agree on it. Only records that are not yet in a table may be passed to it.
type sharedValues struct {
	texts   map[string]string
	layouts []*DiskLayout         // the latest few
	specs   map[ImageID]*Instance // the latest instance of each image

	defaultGroups map[ProjectID][]SecurityGroupID
}

// shareText replaces each text with the shared copy.
func shareText[T ~string](s *sharedValues, texts ...*T) {
	for _, text := range texts {
		if *text == "" {
			continue
		}
		known, ok := s.texts[string(*text)]
		if !ok {
			if known = string(*text); s.texts == nil || len(s.texts) == maxShared {
				s.texts = map[string]string{}
			}
			s.texts[known] = known
		}
		*text = T(known)
	}
}

// record shares the parts of a record that was read from a snapshot.
func (s *sharedValues) record(record any) {
	switch r := record.(type) {
	case *Port:
		s.port(r)
	case *Instance:
		s.instance(r)
	case *Action:
		s.action(r)
	}
}

// shareLoaded shares what one batch of a snapshot cannot: the IDs of the records that a record refers
// to, and user data, of which a batch holds only a few.
func (s *state) shareLoaded(record any) {
	switch r := record.(type) {
	case *Instance:
		if len(r.Spec.UserData) > 0 {
			s.shared.instance(r)
		}
		for i, id := range r.Ports {
			if p, ok := s.t.ports.Get(id); ok && p.Device == string(r.ID) {
				r.Ports[i], r.ID = p.ID, InstanceID(p.Device)
			}
		}
	case *Action:
		if in, ok := s.t.instances.Get(r.Instance); ok {
			r.Instance = in.ID
		}
	}
}

// securityGroups returns p.SecurityGroups(), and computes a project's default group only once.
func (s *sharedValues) securityGroups(p *Port) []SecurityGroupID {
	if !p.PortSecurity || p.NoGroups || len(p.Groups) > 0 {
		return p.SecurityGroups()
	}
	groups, ok := s.defaultGroups[p.Project]
	if !ok {
		if groups = p.SecurityGroups(); s.defaultGroups == nil || len(s.defaultGroups) == maxShared {
			s.defaultGroups = map[ProjectID][]SecurityGroupID{}
		}
		s.defaultGroups[p.Project] = groups
	}
	return groups
}

func (s *sharedValues) port(p *Port) {
	shareText(s, &p.Project)
	shareText(s, &p.Network)
	shareText(s, &p.DeviceOwner)
	for i := range p.FixedIPs {
		shareText(s, &p.FixedIPs[i].Subnet)
	}
	for i := range p.Groups {
		shareText(s, &p.Groups[i])
	}
}

func (s *sharedValues) action(a *Action) {
	shareText(s, &a.Project)
	shareText(s, &a.User)
	shareText(s, &a.Kind)
	for i := range a.Events {
		shareText(s, &a.Events[i].Name, &a.Events[i].Result)
		shareText(s, &a.Events[i].Node)
	}
}

// instance replaces fields of the instance, and changes nothing that they point to.
func (s *sharedValues) instance(in *Instance) {
	spec := &in.Spec
	shareText(s, &in.Project)
	shareText(s, &in.User)
	shareText(s, &in.Node)
	shareText(s, &in.Wanted)
	shareText(s, &in.Status.VM)
	shareText(s, &spec.Image)
	shareText(s, &spec.Flavor.ID)
	shareText(s, &spec.Flavor.Name, &spec.Flavor.Description, &spec.KeyName, &spec.PublicKey, &spec.DiskConfig, &in.Platform.Machine)
	if spec.Hostname == spec.Name {
		spec.Hostname = spec.Name
	}
	shareText(s, &spec.Boot.Firmware)
	in.Placement, spec.Boot.Layout = s.explanation(in.Placement), s.layout(spec.Boot.Layout)
	if last := s.specs[spec.Image]; last != nil {
		shareMap(&spec.Flavor.ExtraSpecs, last.Spec.Flavor.ExtraSpecs)
		shareMap(&spec.Boot.Properties, last.Spec.Boot.Properties)
		if len(spec.UserData) > 0 && bytes.Equal(spec.UserData, last.Spec.UserData) {
			spec.UserData = last.Spec.UserData
		}
		if len(in.Images) > 0 && slices.Equal(in.Images, last.Images) {
			in.Images = last.Images
		}
	} else if s.specs == nil || len(s.specs) == maxShared {
		s.specs = map[ImageID]*Instance{}
	}
	s.specs[spec.Image] = in
}

// layout returns a layout that equals l.
func (s *sharedValues) layout(l *DiskLayout) *DiskLayout {
	const kept = 8
	if l == nil {
		return nil
	}
	for _, known := range slices.Backward(s.layouts) {
		if reflect.DeepEqual(known, l) {
			return known
		}
	}
	s.layouts = append(s.layouts[max(0, len(s.layouts)+1-kept):], l)
	return l
}

func shareMap(m *map[string]string, other map[string]string) {
	if len(other) > 0 && maps.Equal(*m, other) {
		*m = other
	}
}

// explanation returns an equal explanation whose texts are shared.
func (s *sharedValues) explanation(e *Explanation) *Explanation {
	if e == nil {
		return nil
	}
	c := *e
	c.Removed, c.Scores = slices.Clone(e.Removed), slices.Clone(e.Scores)
	shareText(s, &c.Node)
	shareText(s, &c.NodeName)
	for i := range c.Removed {
		shareText(s, &c.Removed[i].Filter)
	}
	for i := range c.Scores {
		shareText(s, &c.Scores[i].Weigher)
	}
	return &c
}

package cluster

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// This file decides what a server may take with it to another project.

// ForNewOwner returns the spec without what gives its former project access to the guest, may hold that
// project's secrets, or names its other servers.
func (s Spec) ForNewOwner() Spec {
	s.KeyName, s.PublicKey, s.UserData, s.Files, s.AdminPass = "", "", nil, nil, ""
	hints := maps.Clone(s.Scheduling.Hints)
	if maps.DeleteFunc(hints, func(name, _ string) bool { return slices.Contains(projectHints, name) }); len(hints) == 0 {
		hints = nil
	}
	s.Scheduling.Group, s.Scheduling.Hints = "", hints
	return s
}

// projectHints are the scheduler hints whose values are objects of a project.
var projectHints = []string{"group", "same_host", "different_host"}

// OwnerData names what ForNewOwner takes from the guest, such as "key pair ops, user data". It returns
// "" if that is nothing.
func (s *Spec) OwnerData() string {
	var parts []string
	if s.KeyName != "" {
		parts = append(parts, "key pair "+s.KeyName)
	}
	if len(s.UserData) > 0 {
		parts = append(parts, "user data")
	}
	if len(s.Files) > 0 {
		parts = append(parts, "injected files")
	}
	return strings.Join(parts, ", ")
}

// OpenTo reports whether a project may use an image.
func (i *Image) OpenTo(p ProjectID) bool {
	_, member := i.Members[string(p)]
	return i.Owner == p || i.Visibility == Public || i.Visibility == Community || i.Visibility == Shared && member
}

// OpenTo reports whether a project may use a flavor.
func (f *Flavor) OpenTo(p ProjectID) bool { return !f.Private || slices.Contains(f.Access, p) }

// checkNewOwner refuses a server whose flavor, images or metadata the new project could not ask for. An
// image that was deleted is nobody's.
func (s instanceState) checkNewOwner(x *transfer) *Error {
	in := x.server
	flavor, exists := s.t.flavors.Get(in.Spec.Flavor.BaseID())
	switch {
	case exists && !flavor.OpenTo(x.to.ID):
		return x.refuse("the project cannot use the flavor %s. Give it access, or resize the server.", flavor.Name)
	case !exists && !in.Spec.Flavor.OpenTo(x.to.ID):
		return x.refuse("its flavor %s was private, and no longer exists. Resize the server.", in.Spec.Flavor.Name)
	}
	for _, used := range in.Images {
		if img, ok := s.t.images.Get(used.Image); ok && !img.OpenTo(x.to.ID) {
			if slices.Contains(driveParts[:], used.Part) {
				return x.refuse("the project cannot use the image %s in its CD drive. Eject it, or share it with the project.", img.Name)
			}
			return x.refuse("the project cannot use the image %s. Share it with the project.", img.Name)
		}
	}
	if n := int64(len(in.Spec.Metadata)); s.quota().exceeds(x.to.ID, QuotaMetadataItems, n, 0) {
		err := x.refuse("the project's quota for %s is %d and must be %d.", QuotaMetadataItems, s.quota().limit(x.to.ID, QuotaMetadataItems), n)
		err.Code = OverQuota
		return err
	}
	return nil
}

// checkConfigDrive refuses a guest that could still read the former project's secrets from its config
// drive. The drive is written again at each start.
func (s instanceState) checkConfigDrive(x *transfer) *Error {
	in := x.server
	stopped := in.Status.VM == VMStopped && in.Status.Task != TaskPoweringOn || in.Status.VM == VMOffloaded
	if stopped || !in.Spec.HasConfigDrive() || len(in.Spec.UserData)+len(in.Spec.Files) == 0 || !s.t.allKnow(CommandSet20) {
		return nil
	}
	return x.refuse("its config drive has the user data or the injected files of its present project. Stop it first.")
}

// ownerTransferNotes names what a server loses, and what it keeps although no member could ask for it.
func (t *tables) ownerTransferNotes(x *transfer) (notes []string) {
	spec := &x.server.Spec
	if data := spec.OwnerData(); data != "" {
		notes = append(notes, fmt.Sprintf("It loses these for good, also in its snapshots and backups: %s. Keys and passwords that are "+
			"already on its disks stay there.", data))
	}
	if spec.Scheduling.Hints["same_host"]+spec.Scheduling.Hints["different_host"] != "" {
		notes = append(notes, "Its scheduler hints no longer name other servers.")
	}
	var kept []string
	if spec.Metadata[KeyStartOrder]+spec.Metadata[KeyStartDelay] != "" {
		kept = append(kept, "its start order")
	}
	if spec.Boot.GrantedCPUFlags != "" {
		kept = append(kept, "the CPU features "+string(spec.Boot.GrantedCPUFlags))
	}
	if spec.Locked != "" {
		kept = append(kept, "its lock")
	}
	if len(kept) > 0 {
		notes = append(notes, fmt.Sprintf("It keeps %s.", strings.Join(kept, " and ")))
	}
	return notes
}

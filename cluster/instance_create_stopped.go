package cluster

// LoaderImported is the FirmwareState.Loader of variables that came from another hypervisor. A node
// copies them into the flash layout of its own firmware.
const LoaderImported = "imported"

// checkInitialState checks what a command says about its instances' power and firmware state.
func (s instanceState) checkInitialState(o *CreateInstances) *Error {
	switch f := o.Firmware; {
	case (o.Stopped || f != nil) && !s.t.allKnow(commandSet16):
		return Errorf(Conflict, "A server cannot be created stopped or with a firmware state until all nodes are upgraded.")
	case f == nil:
		return nil
	case len(o.Items) > 1 && (len(f.TPM) > 0 || f.Loader == LoaderImported):
		return Errorf(Invalid, "A firmware state is for one server.")
	case len(f.Variables) > 0 && !o.Spec.UEFI():
		return Errorf(Invalid, "UEFI variables need the image property hw_firmware_type=uefi.")
	case len(f.TPM) > 0 && o.Spec.Hardware().TPM == "":
		return Errorf(Invalid, "A TPM state needs hw_tpm_version=2.0 or hw:tpm_version=2.0.")
	}
	return checkRestoredFirmware(o.Firmware)
}

func (s instanceState) setInitialState(in *Instance, o *CreateInstances) {
	if o.Stopped {
		in.Wanted, in.Mode.CreatedStopped = WantOff, true
	}
	if img, ok := s.t.images.Get(o.Installer); ok && img.Data != nil {
		in.Images = append(in.Images, s.t.bootImageOf(BootCDROM, img))
	}
	if img, ok := s.t.images.Get(o.Drivers); ok && img.Data != nil {
		in.Images = append(in.Images, s.t.bootImageOf(driveParts[1], img))
	}
	if o.Firmware != nil {
		s.putFirmware(&firmwareRecord{Instance: in.ID, State: *o.Firmware})
	}
}

// wantsBuild reports whether an instance that has no domain yet is still to get one.
func (i *Instance) wantsBuild() bool {
	return i.Wanted == WantOn || i.Wanted == WantOff && (i.Mode.CreatedStopped && i.Times.Launched == 0 || i.Mode.Restored != 0)
}

// finishStoppedBuild counts an instance that was created stopped as launched once its node has built
// it, because it has disks to keep from then on. It reports whether that is news.
func (s instanceState) finishStoppedBuild(in *Instance) bool {
	if !in.Mode.CreatedStopped || in.Times.Launched != 0 || in.Status.VM != VMStopped {
		return false
	}
	in.Times.Launched, in.Mode.Unclaimed, in.Mode.CreatedStopped = s.t.meta.Time, 0, false
	return true
}

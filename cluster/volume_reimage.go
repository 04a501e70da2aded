package cluster

// ReimageVolume recreates a detached volume from an image.
type ReimageVolume struct {
	ID       VolumeID `json:"id"`
	Image    ImageID  `json:"image"`
	Reserved bool     `json:"reserved,omitempty"` // also one that is reserved
}

// Kind implements Op.
func (*ReimageVolume) Kind() Kind { return 117 }

func (s volumeState) reimageVolume(o *ReimageVolume) ([]string, *Error) {
	old, ok := s.t.volumes.Get(o.ID)
	switch {
	case !ok:
		return nil, missingVolume(o.ID)
	case len(old.Attachments) > 0, old.Status == VolumeReserved && !o.Reserved:
		return nil, invalidVolume(
			"Volume %s status must be available or error to be reimaged, it is %s.", o.ID, old.Status)
	}
	v, err := s.reimaged(old, o.Image)
	if err != nil {
		return nil, err
	}
	s.saveVolume(v)
	return []string{string(v.ID)}, nil
}

// reimageRoot has the volume made anew that an instance boots from.
func (s volumeState) reimageRoot(in *Instance, image ImageID) *Error {
	for _, v := range s.volumesOf(in.ID) {
		if a, _ := v.AttachmentTo(in.ID); !a.Boot {
			continue
		}
		if len(v.Attachments) > 1 {
			return invalidVolume("Volume %s is attached to other instances, too.", v.ID)
		}
		c, err := s.reimaged(v, image)
		if err == nil {
			s.saveVolume(c)
		}
		return err
	}
	return Errorf(Invalid, "Instance %s does not boot from a volume", in.ID)
}

// reimaged is a volume that begins anew as an image. What it is called, how large it is, and who has it stays. It is not stored yet.
func (s volumeState) reimaged(old *Volume, image ImageID) (*Volume, *Error) {
	switch old.Status {
	case VolumeAvailable, VolumeInUse, VolumeError, VolumeReserved:
	default:
		return nil, invalidVolume(
			"Volume %s status must be available, in-use or error to be reimaged, it is %s.", old.ID, old.Status)
	}
	if s.t.isCopied(old.ID, "") || old.File.Remove || old.File.Next.Node != "" {
		return nil, invalidVolume("Volume %s is being copied.", old.ID)
	}
	if err := old.checkNotImporting(); err != nil {
		return nil, err
	}
	v := old.Clone()
	v.Source = s.t.reimageSource(image)
	if err := s.t.resolveSource(v); err != nil {
		return nil, err
	}
	v.File = old.File
	s.eraseFile(v)
	if v.Source.Snapshot == "" {
		img, _ := s.t.images.Get(image) // resolveSource found it
		v.ImageMetadata = VolumeImageMetadata(img)
	} else if err := s.checkRestorable(v); err != nil {
		return nil, err
	}
	v.Generation++
	v.Fault = ""
	v.Status = v.flow()
	return v, nil
}

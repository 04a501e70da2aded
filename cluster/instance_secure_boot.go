package cluster

// EnrollCertificates gives a stopped instance Microsoft's Secure Boot certificates of 2023. Its node
// adds them to the UEFI variables when it builds the instance's next generation.
type EnrollCertificates struct {
	ID InstanceID `json:"id"`
}

// Kind implements Op.
func (*EnrollCertificates) Kind() Kind { return 740 }

func (o *EnrollCertificates) servers(*View) []InstanceID { return []InstanceID{o.ID} }

var enrollTransition = transition{action: "enrollCertificates", from: []VMState{VMStopped}, during: []TaskState{TaskNone}}

func (s instanceState) enrollCertificates(o *EnrollCertificates) ([]string, *Error) {
	old, err := s.permitted(o.ID, &enrollTransition)
	switch {
	case err != nil:
		return nil, err
	case old.Op != nil || old.Mode.Restore != "":
		return nil, Errorf(Conflict, "Instance %s is in another operation", o.ID)
	case !old.Spec.UEFI() || old.Spec.Boot.Firmware == FirmwareUEFI:
		return nil, Errorf(Conflict, "The server does not have Secure Boot.")
	}
	in := old.Clone()
	in.Spec.Boot.Certificates2023 = true
	in.Generation++
	s.saveInstance(in)
	return []string{string(in.ID)}, nil
}

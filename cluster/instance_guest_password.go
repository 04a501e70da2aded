package cluster

import "unicode/utf8"

// MaxGuestPassword is the limit on a posted password, in bytes. It is Nova's.
const MaxGuestPassword = 1020

// SetGuestPassword stores the administrator's password that a guest has encrypted with its key pair
// and posted to the metadata service. A guest can post once: a further password is a Conflict until
// an empty Password or a rebuild has cleared the first.
type SetGuestPassword struct {
	ID       InstanceID `json:"id"`
	Password string     `json:"password,omitempty"`
}

// Kind implements Op.
func (*SetGuestPassword) Kind() Kind { return 64 }

// Check returns the error with which Apply would refuse the command for an instance.
func (o *SetGuestPassword) Check(in *Instance) *Error {
	switch {
	case o.Password != "" && in.GuestPassword != "":
		return Errorf(Conflict, "Instance %s has already posted a password.", in.ID)
	case len(o.Password) > MaxGuestPassword || !utf8.ValidString(o.Password):
		return Errorf(Invalid, "The password must be UTF-8 text of at most %d bytes.", MaxGuestPassword)
	}
	return nil
}

func (s instanceState) setGuestPassword(o *SetGuestPassword) ([]string, *Error) {
	old, ok := s.t.instances.Get(o.ID)
	if !ok {
		return nil, missingInstance(o.ID)
	}
	if err := o.Check(old); err != nil {
		return nil, err
	}
	in := old.Clone()
	in.GuestPassword = o.Password
	s.saveInstance(in)
	return []string{string(in.ID)}, nil
}

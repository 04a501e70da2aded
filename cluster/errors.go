package cluster

import (
	"errors"
	"fmt"
)

// Code classifies an error. Codes are sent between nodes, so their text must not change. One table
// in httpapi/rest maps them to HTTP statuses.
type Code string

// The codes, and what a client can do about each.
const (
	Invalid      Code = "invalid"      // mend the request
	Unauthorized Code = "unauthorized" // authenticate (again)
	Forbidden    Code = "forbidden"    // ask for a role
	NotFound     Code = "not_found"    // it is not there, or not the caller's
	Conflict     Code = "conflict"     // the thing is in a state that does not allow it, or exists already
	Stale        Code = "stale"        // decided against an old revision: read again and retry
	OverQuota    Code = "over_quota"   // free something, or ask for more
	NoRoom       Code = "no_room"      // no node, address or other resource is free
	TooLarge     Code = "too_large"    // the body exceeds a limit
	Unsupported  Code = "unsupported"  // the hypervisor or the guest cannot do it
	Unavailable  Code = "unavailable"  // outcome unknown or service not ready: retry under the same request ID
	Internal     Code = "internal"     // a fault of ours
)

// Error is a refusal, with a code and a message for the user. Wrapped errors are not sent
// between nodes.
type Error struct {
	Code    Code   `json:"code"`
	Message string `json:"message"`

	// Reason names the cause more exactly than Code does, for programs, and is usually empty. Network
	// refusals use Neutron's error types, such as "RouterInUse". It is neither stored nor sent: every
	// node computes it when it applies the command, so it may change without a version gate. A
	// repeated command whose result comes from a snapshot has none.
	Reason string `json:"-"`

	// Cause is for Kilonova's own programs; see CauseOf. Object is the ID of what it concerns, if that is
	// not the request's subject. They are sent between nodes, but not stored.
	Cause  Cause  `json:"cause,omitempty" cbor:"-"`
	Object string `json:"object,omitempty" cbor:"-"`

	Advice Advice `json:"advice,omitzero" cbor:"-"`
}

// WithReason sets the reason of a new error, and returns the error.
func (e *Error) WithReason(reason string) *Error {
	e.Reason = reason
	return e
}

// Error gives the message.
func (e *Error) Error() string { return e.Message }

// Errorf returns an Error with the given code and a formatted message.
func Errorf(code Code, format string, args ...any) *Error {
	return &Error{Code: code, Message: fmt.Sprintf(format, args...)}
}

// CodeOf finds the code of err, or Internal when it carries none.
func CodeOf(err error) Code {
	var e *Error
	if errors.As(err, &e) {
		return e.Code
	}
	return Internal
}

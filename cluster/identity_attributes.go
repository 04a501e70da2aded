package cluster

import "encoding/json"

// Attributes is the text of a JSON object, or empty for an object without members. It holds values
// that clients store with an identity record and that Apply does not interpret. It is text so that
// the records stay comparable.
type Attributes string

// Limits of Attributes, in bytes. The smaller one is for records that any user can create.
const (
	maxAttributes     = 64 << 10
	maxUserAttributes = 2 << 10
)

func (a Attributes) check(what string, limit int) *Error {
	switch {
	case a == "":
		return nil
	case len(a) > limit:
		return Errorf(Invalid, "%s take more than %d bytes", what, limit)
	case a[0] != '{' || !json.Valid([]byte(a)):
		return Errorf(Invalid, "%s are not a JSON object", what)
	}
	return nil
}

// checkExtra checks the extra attributes of a record that only administrators create.
func checkExtra(a Attributes) *Error { return a.check("The extra attributes", maxAttributes) }

// checkOptions checks the resource options of a user, role or domain.
func checkOptions(a Attributes) *Error { return a.check("The options", maxUserAttributes) }

// checkCount refuses a new record when there are already limit records.
func checkCount(what string, exists bool, count, limit int) *Error {
	if exists || count < limit {
		return nil
	}
	return Errorf(OverQuota, "The limit of %d %s is reached.", limit, what)
}

// notFound is Keystone's refusal for a record that does not exist.
func notFound[T ~string](what string, id T) *Error {
	return Errorf(NotFound, "Could not find %s: %s.", what, string(id))
}

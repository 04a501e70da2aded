package cluster

// The Put ops carry a whole record. Its Revision says what it was decided against: 0 makes a new one, and is
// refused with Conflict when the ID or a name that must be unique is taken; any other must be the revision of
// the record in the state, or the op is refused with Stale. The state sets the new revision. Deleting what is
// not there is NotFound.

// PutProject makes or replaces a project.
type PutProject struct {
	Project Project `json:"project"`
}

// DeleteProject removes a project with its assignments, credentials and quota. Refused with Conflict while it
// owns instances, ports, subnets, networks or images.
type DeleteProject struct {
	ID ProjectID `json:"id"`
}

// PutUser makes or replaces a user.
type PutUser struct {
	User User `json:"user"`
}

// DeleteUser deletes a user with its assignments, credentials and key pairs. The last enabled
// administrator is protected: deleting that user, disabling it with PutUser, or removing its role
// with DeleteAssignment or DeleteProject is refused with Conflict.
type DeleteUser struct {
	ID UserID `json:"id"`
}

// PutRole makes or replaces a role.
type PutRole struct {
	Role Role `json:"role"`
}

// DeleteRole removes a role and its assignments. Built-in roles stay (Forbidden).
type DeleteRole struct {
	ID RoleID `json:"id"`
}

// PutAssignment assigns a role. It is idempotent.
type PutAssignment struct {
	Assignment Assignment `json:"assignment"`
}

// DeleteAssignment removes a role assignment. As in Keystone, removing a user's role on a project
// deletes the user's application credentials in that project. It is refused with NotFound if the
// assignment does not exist.
type DeleteAssignment struct {
	Assignment Assignment `json:"assignment"`
}

// PutCredential makes an application credential. Forbidden when its user has no role in its project.
type PutCredential struct {
	Credential Credential `json:"credential"`

	// NewRules are those of the credential's access rules that do not exist yet.
	NewRules []AccessRule `json:"new_rules,omitempty"`
}

// DeleteCredential deletes an application credential, which invalidates its tokens.
type DeleteCredential struct {
	ID CredentialID `json:"id"`
}

// RevokeToken invalidates a token. It is idempotent.
type RevokeToken struct {
	Revocation Revocation `json:"revocation"`
}

// Kind implements Op.
func (*PutProject) Kind() Kind       { return 9 }
func (*DeleteProject) Kind() Kind    { return 10 }
func (*PutUser) Kind() Kind          { return 11 }
func (*DeleteUser) Kind() Kind       { return 12 }
func (*PutRole) Kind() Kind          { return 13 }
func (*DeleteRole) Kind() Kind       { return 14 }
func (*PutAssignment) Kind() Kind    { return 15 }
func (*DeleteAssignment) Kind() Kind { return 16 }
func (*PutCredential) Kind() Kind    { return 17 }
func (*DeleteCredential) Kind() Kind { return 18 }
func (*RevokeToken) Kind() Kind      { return 19 }

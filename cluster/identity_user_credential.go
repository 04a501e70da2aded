package cluster

import (
	"iter"

	"github.com/tidwall/btree"
)

// UserCredential is a secret that Keystone's /credentials API stores for a user, such as an EC2 key
// pair. It is stored as sent, because checking an EC2 signature needs the secret itself.
type UserCredential struct {
	ID         string     `json:"id"`
	Revision   uint64     `json:"revision"`
	User       UserID     `json:"user"`
	Project    ProjectID  `json:"project,omitempty"`
	Type       string     `json:"type"`
	Blob       string     `json:"blob"`
	Access     string     `json:"access,omitempty"` // the access key of an EC2 credential; unique
	Attributes Attributes `json:"attributes,omitempty"`

	// A credential that was created with a delegated token gives no more than that delegation, and
	// is deleted with it.
	Trust       TrustID      `json:"trust,omitempty"`
	Application CredentialID `json:"application,omitempty"`
}

// Limits of user credentials.
const (
	maxUserCredentials       = 32_768
	maxUserCredentialsOfUser = 256
	maxCredentialBlob        = 16 << 10 // bytes
)

// PutUserCredential creates or replaces a user credential (see the note on Put ops in
// identity_ops.go).
type PutUserCredential struct {
	Credential UserCredential `json:"credential"`
}

// DeleteUserCredential removes a user credential. Tokens that were issued for it become invalid.
type DeleteUserCredential struct {
	ID string `json:"id"`
}

// Kind implements Op.
func (*PutUserCredential) Kind() Kind    { return 305 }
func (*DeleteUserCredential) Kind() Kind { return 306 }

// userCredentialTables holds user credentials.
type userCredentialTables struct {
	userCredentials   btree.Map[string, *UserCredential]
	userCredentialsOf btree.Map[string, string] // user, credential
	accessKeys        btree.Map[string, string]
}

func (userCredentialTables) commands() []commandDef {
	return []commandDef{
		op("PutUserCredential", identityState.saveUserCredential).
			guards(ungated, keepsCopies, noServer),
		op("DeleteUserCredential", identityState.deleteUserCredential).
			guards(ungated, keepsCopies, noServer),
		op("EnableTOTP", identityState.enableTOTP).
			guards(commandSet15, keepsCopies, noServer),
		op("DisableTOTP", identityState.disableTOTP).
			guards(commandSet15, keepsCopies, noServer),
		op("TryPasscode", identityState.tryPasscode).
			guards(commandSet15, keepsCopies, noServer),
	}
}

func (userCredentialTables) tables() []tableDef {
	return []tableDef{
		stored(107, func(t *tables) *btree.Map[string, *UserCredential] { return &t.userCredentials }, identityState.putUserCredential),
		derived("user credentials by user", func(t *tables) *btree.Map[string, string] { return &t.userCredentialsOf }),
		derived("user credentials by access key", func(t *tables) *btree.Map[string, string] { return &t.accessKeys }),
	}
}

// UserCredential finds a user credential by ID.
func (v *View) UserCredential(id string) (*UserCredential, bool) {
	return tablesOf(v).userCredentials.Get(id)
}

// EC2Credential finds a user credential by its access key.
func (v *View) EC2Credential(access string) (*UserCredential, bool) {
	return named(&tablesOf(v).accessKeys, &tablesOf(v).userCredentials, access)
}

// UserCredentials yields the credentials of all users, by ID.
func (v *View) UserCredentials() iter.Seq[*UserCredential] {
	return values(&tablesOf(v).userCredentials)
}

// UserCredentialsOf yields the credentials of one user, by ID.
func (v *View) UserCredentialsOf(u UserID) iter.Seq[*UserCredential] {
	return tablesOf(v).credentialsOfUser(u)
}

func (t *tables) credentialsOfUser(u UserID) iter.Seq[*UserCredential] {
	return resolved(&t.userCredentialsOf, &t.userCredentials, string(u)+sep)
}

func (s identityState) putUserCredential(c *UserCredential) {
	if old, ok := s.t.userCredentials.Get(c.ID); ok {
		s.unindexUserCredential(old)
	}
	s.t.userCredentials.Set(c.ID, c)
	s.t.userCredentialsOf.Set(key(string(c.User), c.ID), c.ID)
	reindex(&s.t.accessKeys, "", c.Access, c.ID)
}

func (s identityState) dropUserCredential(c *UserCredential) {
	s.unindexUserCredential(c)
	if c.Type == CredentialTOTP {
		s.dropRecoveryCodes(c.User)
	}
}

func (s identityState) unindexUserCredential(c *UserCredential) {
	s.t.userCredentials.Delete(c.ID)
	s.t.userCredentialsOf.Delete(key(string(c.User), c.ID))
	reindex(&s.t.accessKeys, c.Access, "", c.ID)
}

func (s identityState) dropUserCredentialsOf(u UserID, which func(*UserCredential) bool) {
	for _, c := range collect(s.t.credentialsOfUser(u)) {
		if which(c) {
			s.dropUserCredential(c)
		}
	}
}

func (s identityState) saveUserCredential(o *PutUserCredential) ([]string, *Error) {
	c := o.Credential
	old, exists := lookup(&s.t.userCredentials, c.ID)
	if err := firstOf(
		checkID("Credential", c.ID),
		checkName("The credential's type", c.Type),
		checkText("The access key", c.Access),
		checkAmount("The size of the blob in bytes", int64(len(c.Blob)), 0, maxCredentialBlob),
		c.Attributes.check("The extra attributes", maxUserAttributes),
		revised("Credential", c.ID, c.Revision, old.Revision, exists),
		s.checkUserIs(c.User),
		s.checkCredentialOrigin(&c),
		checkCount("credentials", exists, s.t.userCredentials.Len(), maxUserCredentials),
		checkCount("credentials of one user", old.User == c.User, len(collect(s.t.credentialsOfUser(c.User))), maxUserCredentialsOfUser),
	); err != nil {
		return nil, err
	}
	if id, ok := s.t.accessKeys.Get(c.Access); ok && id != c.ID {
		return nil, Errorf(Conflict, "Another credential has the same access key.")
	}
	if old.Type == CredentialTOTP && (c.Blob != old.Blob || c.Type != old.Type || c.User != old.User) {
		s.dropRecoveryCodes(old.User)
	}
	if c.Type == CredentialTOTP && !s.t.hasTOTPSecret(c.User) { // An earlier version may have left codes behind.
		s.dropRecoveryCodes(c.User)
	}
	c.Revision = s.t.meta.Index
	s.putUserCredential(&c)
	return []string{c.ID}, nil
}

// checkCredentialOrigin checks the project of a credential, and that its delegation is for the same
// user and project.
func (s identityState) checkCredentialOrigin(c *UserCredential) *Error {
	if t, ok := s.t.trusts.Get(c.Trust); c.Trust != "" && (!ok || t.TokenUser() != c.User || t.Project != c.Project) {
		return Errorf(Forbidden, "A credential that is created with a trust must have the trust's user and project.")
	}
	if a, ok := s.t.credentials.Get(c.Application); c.Application != "" && (!ok || a.User != c.User || a.Project != c.Project) {
		return Errorf(Forbidden, "A credential that is created with an application credential must have its user and project.")
	}
	if c.Project == "" {
		return nil
	}
	return s.checkProjectIs(c.Project)
}

func (s identityState) deleteUserCredential(o *DeleteUserCredential) ([]string, *Error) {
	c, ok := s.t.userCredentials.Get(o.ID)
	if !ok {
		return nil, notFound("credential", o.ID)
	}
	s.dropUserCredential(c)
	return []string{o.ID}, nil
}

// removeDelegationsOfUsers removes the trusts, credentials and access rules of deleted users.
func (s identityState) removeDelegationsOfUsers(gone map[UserID]bool) {
	s.removeTrusts(chosen(&s.t.trusts, func(t *Trust) bool { return gone[t.Trustor] || gone[t.Trustee] })...)
	for _, c := range chosen(&s.t.userCredentials, func(c *UserCredential) bool { return gone[c.User] }) {
		s.dropUserCredential(c)
	}
	for _, r := range chosen(&s.t.accessRules, func(r *AccessRule) bool { return gone[r.User] }) {
		s.t.accessRules.Delete(r.key())
	}
}

// removeDelegationsInProjects removes the trusts and credentials of deleted projects.
func (s identityState) removeDelegationsInProjects(gone map[ProjectID]bool) {
	s.removeTrusts(chosen(&s.t.trusts, func(t *Trust) bool { return gone[t.Project] })...)
	for _, c := range chosen(&s.t.userCredentials, func(c *UserCredential) bool { return gone[c.Project] }) {
		s.dropUserCredential(c)
	}
}

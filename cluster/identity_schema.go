package cluster

import "github.com/tidwall/btree"

// The kinds of the commands for domains, projects, users, roles and credentials.
const (
	kindPutProject       Kind = 9
	kindDeleteProject    Kind = 10
	kindPutUser          Kind = 11
	kindDeleteUser       Kind = 12
	kindPutRole          Kind = 13
	kindDeleteRole       Kind = 14
	kindPutAssignment    Kind = 15
	kindDeleteAssignment Kind = 16
	kindPutCredential    Kind = 17
	kindDeleteCredential Kind = 18
	kindRevokeToken      Kind = 19
	kindPutDomain        Kind = 240
	kindDeleteDomain     Kind = 241
	kindPutUserGroup     Kind = 242
	kindDeleteUserGroup  Kind = 243
	kindPutGroupUser     Kind = 244
	kindDeleteGroupUser  Kind = 245
)

// identityTables holds domains, projects, users, roles and credentials.
type identityTables struct {
	domains        btree.Map[DomainID, *Domain]
	defaultDomain  *Domain // nil until it is changed
	userGroups     btree.Map[UserGroupID, *UserGroup]
	groupUsers     btree.Map[string, GroupUser]   // group, user
	groupsWith     btree.Map[string, UserGroupID] // user, group
	projects       btree.Map[ProjectID, *Project]
	projectByName  btree.Map[string, ProjectID]
	users          btree.Map[UserID, *User]
	userByName     btree.Map[string, UserID]
	roles          btree.Map[RoleID, *Role]
	roleByName     btree.Map[string, RoleID]
	assignments    btree.Map[string, Assignment] // user or group, place, role
	credentials    btree.Map[CredentialID, *Credential]
	credentialName btree.Map[string, CredentialID] // user, name
	revocations    btree.Map[TokenID, *Revocation]
	revokedUntil   btree.Map[string, TokenID] // time of expiry, token
}

func (identityTables) commands() []commandDef {
	return []commandDef{
		op(kindPutProject, "PutProject", identityState.saveProject).
			guards(ungated, keepsCopies, noServer),
		op(kindDeleteProject, "DeleteProject", identityState.deleteProject).
			guards(ungated, keepsCopies, noServer),
		op(kindPutUser, "PutUser", identityState.saveUser).
			guards(ungated, keepsCopies, noServer),
		op(kindDeleteUser, "DeleteUser", identityState.deleteUser).
			guards(ungated, keepsCopies, noServer),
		op(kindPutRole, "PutRole", identityState.saveRole).
			guards(ungated, keepsCopies, noServer),
		op(kindDeleteRole, "DeleteRole", identityState.deleteRole).
			guards(ungated, keepsCopies, noServer),
		op(kindPutAssignment, "PutAssignment", identityState.giveRole).
			guards(ungated, keepsCopies, noServer),
		op(kindDeleteAssignment, "DeleteAssignment", identityState.takeRole).
			guards(ungated, keepsCopies, noServer),
		op(kindPutCredential, "PutCredential", identityState.saveCredential).
			guards(ungated, keepsCopies, noServer),
		op(kindDeleteCredential, "DeleteCredential", identityState.deleteCredential).
			guards(ungated, keepsCopies, noServer),
		op(kindRevokeToken, "RevokeToken", identityState.revokeToken).
			guards(ungated, keepsCopies, noServer),
		op(kindPutDomain, "PutDomain", identityState.saveDomain).
			guards(ungated, keepsCopies, noServer),
		op(kindDeleteDomain, "DeleteDomain", identityState.deleteDomain).
			guards(ungated, keepsCopies, noServer),
		op(kindPutUserGroup, "PutUserGroup", identityState.saveUserGroup).
			guards(ungated, keepsCopies, noServer),
		op(kindDeleteUserGroup, "DeleteUserGroup", identityState.deleteUserGroup).
			guards(ungated, keepsCopies, noServer),
		op(kindPutGroupUser, "PutGroupUser", identityState.joinUserGroup).
			guards(ungated, keepsCopies, noServer),
		op(kindDeleteGroupUser, "DeleteGroupUser", identityState.leaveUserGroup).
			guards(ungated, keepsCopies, noServer),
	}
}

func (identityTables) tables() []tableDef {
	return []tableDef{
		stored(6, func(t *tables) *btree.Map[ProjectID, *Project] { return &t.projects }, identityState.putProject),
		stored(7, func(t *tables) *btree.Map[UserID, *User] { return &t.users }, identityState.putUser),
		stored(8, func(t *tables) *btree.Map[RoleID, *Role] { return &t.roles }, identityState.putRole),
		stored(9, func(t *tables) *btree.Map[string, Assignment] { return &t.assignments }, identityState.putAssignment),
		stored(10, func(t *tables) *btree.Map[CredentialID, *Credential] { return &t.credentials }, identityState.putCredential),
		stored(11, func(t *tables) *btree.Map[TokenID, *Revocation] { return &t.revocations }, identityState.putRevocation),
		stored(61, func(t *tables) *btree.Map[DomainID, *Domain] { return &t.domains }, identityState.putDomain),
		stored(62, func(t *tables) *btree.Map[UserGroupID, *UserGroup] { return &t.userGroups }, identityState.putUserGroup),
		stored(63, func(t *tables) *btree.Map[string, GroupUser] { return &t.groupUsers }, identityState.putGroupUser),
		single(109, func(t *tables) *Domain { return t.defaultDomain }, func(s identityState, d *Domain) { s.t.defaultDomain = d }),
		derived("groups of users", func(t *tables) *btree.Map[string, UserGroupID] { return &t.groupsWith }),
		derived("projects by name", func(t *tables) *btree.Map[string, ProjectID] { return &t.projectByName }),
		derived("users by name", func(t *tables) *btree.Map[string, UserID] { return &t.userByName }),
		derived("roles by name", func(t *tables) *btree.Map[string, RoleID] { return &t.roleByName }),
		derived("credentials by name", func(t *tables) *btree.Map[string, CredentialID] { return &t.credentialName }),
		derived("revocations by time", func(t *tables) *btree.Map[string, TokenID] { return &t.revokedUntil }),
	}
}

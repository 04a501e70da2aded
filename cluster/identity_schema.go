package cluster

import "github.com/tidwall/btree"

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

	groupByName          btree.Map[string, UserGroupID]
	assignmentsByRole    btree.Map[string, Assignment]
	assignmentsByProject btree.Map[string, Assignment]
}

func (identityTables) commands() []commandDef {
	return []commandDef{
		op("PutProject", identityState.saveProject).
			guards(ungated, keepsCopies, noServer),
		op("DeleteProject", identityState.deleteProject).
			guards(ungated, keepsCopies, noServer),
		op("PutUser", identityState.saveUser).
			guards(ungated, keepsCopies, noServer),
		op("DeleteUser", identityState.deleteUser).
			guards(ungated, keepsCopies, noServer),
		op("PutRole", identityState.saveRole).
			guards(ungated, keepsCopies, noServer),
		op("DeleteRole", identityState.deleteRole).
			guards(ungated, keepsCopies, noServer),
		op("PutAssignment", identityState.giveRole).
			guards(ungated, keepsCopies, noServer),
		op("DeleteAssignment", identityState.takeRole).
			guards(ungated, keepsCopies, noServer),
		op("PutCredential", identityState.saveCredential).
			guards(ungated, keepsCopies, noServer),
		op("DeleteCredential", identityState.deleteCredential).
			guards(ungated, keepsCopies, noServer),
		op("RevokeToken", identityState.revokeToken).
			guards(ungated, keepsCopies, noServer),
		op("PutDomain", identityState.saveDomain).
			guards(ungated, keepsCopies, noServer),
		op("DeleteDomain", identityState.deleteDomain).
			guards(ungated, keepsCopies, noServer),
		op("PutUserGroup", identityState.saveUserGroup).
			guards(ungated, keepsCopies, noServer),
		op("DeleteUserGroup", identityState.deleteUserGroup).
			guards(ungated, keepsCopies, noServer),
		op("PutGroupUser", identityState.joinUserGroup).
			guards(ungated, keepsCopies, noServer),
		op("DeleteGroupUser", identityState.leaveUserGroup).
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
		derived("groups by name", func(t *tables) *btree.Map[string, UserGroupID] { return &t.groupByName }),
		derived("assignments by role", func(t *tables) *btree.Map[string, Assignment] { return &t.assignmentsByRole }),
		derived("assignments by project", func(t *tables) *btree.Map[string, Assignment] { return &t.assignmentsByProject }),
		derived("projects by name", func(t *tables) *btree.Map[string, ProjectID] { return &t.projectByName }),
		derived("users by name", func(t *tables) *btree.Map[string, UserID] { return &t.userByName }),
		derived("roles by name", func(t *tables) *btree.Map[string, RoleID] { return &t.roleByName }),
		derived("credentials by name", func(t *tables) *btree.Map[string, CredentialID] { return &t.credentialName }),
		derived("revocations by time", func(t *tables) *btree.Map[string, TokenID] { return &t.revokedUntil }),
	}
}

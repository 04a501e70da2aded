package cluster

func (identityState) verify(c *verifier) {
	t := tablesOf(c.v)
	c.unique("project names", t.projects.Len(), t.projectByName.Len())
	c.unique("user names", t.users.Len(), t.userByName.Len())
	c.unique("role names", t.roles.Len(), t.roleByName.Len())
	c.unique("credential names", t.credentials.Len(), t.credentialName.Len())
	c.identities()
	if !c.saved {
		c.secrets()
		c.serverGrants()
	}
}

func (s identityState) dropProjects(gone deletedProjects) {
	for _, p := range gone.all {
		s.dropAssignmentsUnder(&s.t.assignmentsByProject, string(p.ID))
	}
	s.dropCredentials(func(c *Credential) bool { return gone.has[c.Project] })
	s.removeDelegationsInProjects(gone.has)
	s.dropMappings(func(m RoleMapping) bool { return gone.has[m.Project] })
	s.dropEndpointFilters(func(f EndpointFilter) bool { return gone.has[f.Project] })
	for _, p := range gone.all {
		s.dropSecretsOf(p.ID)
	}
}

func (identityState) eventObjects() map[string]eventObjectType {
	return map[string]eventObjectType{
		"project": objectType(true, func(t *tables, id ProjectID) (*Project, bool) { return t.projects.Get(id) },
			func(x *Project) (ProjectID, string, ProjectID) { return x.ID, x.Name, x.ID }),
		"user": objectType(false, func(t *tables, id UserID) (*User, bool) { return t.users.Get(id) },
			func(x *User) (UserID, string, ProjectID) { return x.ID, x.Name, "" }).ofUser(),
		"group": objectType(false, func(t *tables, id UserGroupID) (*UserGroup, bool) { return t.userGroups.Get(id) },
			func(x *UserGroup) (UserGroupID, string, ProjectID) { return x.ID, x.Name, "" }),
		"role": objectType(false, func(t *tables, id RoleID) (*Role, bool) { return t.roles.Get(id) },
			func(x *Role) (RoleID, string, ProjectID) { return x.ID, x.Name, "" }),
		"domain": objectType(false, func(t *tables, id DomainID) (*Domain, bool) { return t.domains.Get(id) },
			func(x *Domain) (DomainID, string, ProjectID) { return x.ID, x.Name, "" }),
		"application_credential": objectType(true, func(t *tables, id CredentialID) (*Credential, bool) { return t.credentials.Get(id) },
			func(x *Credential) (CredentialID, string, ProjectID) { return x.ID, x.Name, x.Project }).ofUser(),
		"secret": objectType(true, func(t *tables, id string) (*Secret, bool) { return t.secrets.Get(id) },
			func(x *Secret) (string, string, ProjectID) { return x.ID, x.Name, x.Project }).since(commandSet15),
		"secret_container": objectType(true, func(t *tables, id string) (*SecretContainer, bool) { return t.secretContainers.Get(id) },
			func(x *SecretContainer) (string, string, ProjectID) { return x.ID, x.Name, x.Project }).since(commandSet15),
		"credential": {personal: true},
		"token":      {personal: true},
		"trust":      {personal: true},
	}
}

func (identityState) settleSteps() []settleStep          { return nil }
func (identityState) nodeChanged(nodeChange)             {}
func (identityState) checkProjectEmpty(ProjectID) *Error { return nil }

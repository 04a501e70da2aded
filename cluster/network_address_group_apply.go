package cluster

import "slices"

// The limits on address groups, for which there is no quota.
const (
	maxAddressGroups  = 100  // of one project
	maxGroupAddresses = 2000 // of one group
)

// PutAddressGroup creates or replaces an address group.
type PutAddressGroup struct {
	Group AddressGroup `json:"group"`
}

// DeleteAddressGroup deletes an address group. Conflict while a rule names it.
type DeleteAddressGroup struct {
	ID       AddressGroupID `json:"id"`
	Revision uint64         `json:"revision,omitempty"` // Stale unless it is the group's; 0: any
}

// Kind implements Op.
func (*PutAddressGroup) Kind() Kind    { return 144 }
func (*DeleteAddressGroup) Kind() Kind { return 145 }

func (s networkState) saveAddressGroup(o *PutAddressGroup) ([]string, *Error) {
	g := o.Group
	old, exists := lookup(&s.t.addressGroups, g.ID)
	if err := firstOf(
		checkID("Address group", g.ID),
		checkText("The address group's name", g.Name),
		checkLines("The address group's description", g.Description, maxText),
		checkNetworkTags("The address group's tags", g.Tags, true),
		checkAmount("The number of addresses", int64(len(g.Addresses)), 0, maxGroupAddresses),
		checkPrefixes(g.Addresses),
		revised("Address group", string(g.ID), g.Revision, old.Revision, exists),
		s.identity().checkProjectIs(g.Project),
	); err != nil {
		return nil, err
	}
	if exists && g.Project != old.Project {
		return nil, Errorf(Invalid, "The project of an address group cannot be changed.")
	}
	if !exists && len(s.t.addressGroupsOf(g.Project)) >= maxAddressGroups {
		return nil, Errorf(OverQuota, "Quota exceeded for resources: ['address_group'].").usedUp("address groups")
	}
	g.Revision, g.Created, g.Updated = s.t.meta.Index, firstTime(old.Created, s.t.meta.Time), s.t.meta.Time
	s.putAddressGroup(&g)
	if !slices.Equal(old.Addresses, g.Addresses) {
		for r := range resolved(&s.t.rulesWithAddresses, &s.t.securityRules, string(g.ID)+sep) {
			s.t.securityFeed.note(s.t.meta.Index, r.Group)
		}
	}
	return []string{string(g.ID)}, nil
}

func (s networkState) deleteAddressGroup(o *DeleteAddressGroup) ([]string, *Error) {
	g, ok := lookup(&s.t.addressGroups, o.ID)
	if err := checkDeletable("Address group", string(o.ID), o.Revision, g.Revision, ok); err != nil {
		return nil, err
	}
	for range prefixed(&s.t.rulesWithAddresses, string(o.ID)+sep) {
		return nil, Errorf(Conflict, "Address group %s is in use on one or more security group rules.", o.ID).WithReason("AddressGroupInUse")
	}
	s.t.addressGroups.Delete(o.ID)
	s.dropRBACPolicies(string(o.ID))
	return []string{string(o.ID)}, nil
}

// checkDeletable checks that a record exists, and has the given revision unless that is 0.
func checkDeletable(what, id string, given, present uint64, exists bool) *Error {
	switch {
	case !exists:
		return missing(what, id)
	case given == 0:
		return nil
	}
	return revised(what, id, given, present, exists)
}

func (t *tables) addressGroupsOf(project ProjectID) []*AddressGroup {
	return chosen(&t.addressGroups, func(g *AddressGroup) bool { return g.Project == project })
}

// dropAddressGroups deletes the address groups of a project that is deleted.
func (s networkState) dropAddressGroups(project ProjectID) {
	for _, g := range s.t.addressGroupsOf(project) {
		s.t.addressGroups.Delete(g.ID)
	}
}

// checkRemoteAddressGroup checks the address group that a new rule of a project names, if any.
func (t *tables) checkRemoteAddressGroup(project ProjectID, r *SecurityGroupRule) *Error {
	switch {
	case r.RemoteAddressGroup == "":
		return nil
	case r.RemoteGroup != "" || r.RemotePrefix != "":
		return Errorf(Invalid, "Only one of remote_ip_prefix or remote_group_id or remote_address_group_id may be provided.").
			WithReason("SecurityGroupMultipleRemoteEntites")
	case !t.mayUseAddressGroup(project, r.RemoteAddressGroup):
		return missing("Address group", clip(string(r.RemoteAddressGroup), maxID)).WithReason("AddressGroupNotFound")
	}
	return nil
}

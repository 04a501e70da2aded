package network

import (
	"cmp"
	"errors"
	"net/http"
	"strings"

	"github.com/go-chi/chi/v5"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

func (s *server) groupRoutes(r chi.Router) {
	r.Get("/security-groups", handle(http.StatusOK, s.listGroups))
	r.Post("/security-groups", handle(http.StatusCreated, s.createGroups))
	r.Get("/security-groups/{id}", handle(http.StatusOK, s.showGroup))
	r.Put("/security-groups/{id}", handle(http.StatusOK, s.updateGroup))
	r.Delete("/security-groups/{id}", handle(http.StatusNoContent, s.deleteGroup))
	s.tagRoutes(r, "/security-groups", func(r *http.Request, c *rest.Caller) ([]string, error) {
		v, err := rest.View(r, s.Backend)
		if err != nil {
			return nil, err
		}
		g, err := findGroup(v, c, chi.URLParam(r, "id"))
		if err != nil {
			return nil, err
		}
		return g.Tags, nil
	}, func(r *http.Request, c *rest.Caller, change func([]string) []string) error {
		_, err := s.changeGroup(r, c, func(g *cluster.SecurityGroup) error { g.Tags = change(g.Tags); return nil })
		return err
	})
	s.ruleRoutes(r)
}

var groupAttributes = []string{"name", "description", "stateful", "tenant_id", "project_id"}

type groupBody struct {
	ID             cluster.SecurityGroupID `json:"id"`
	Name           string                  `json:"name"`
	Stateful       bool                    `json:"stateful"`
	TenantID       cluster.ProjectID       `json:"tenant_id"`
	Description    string                  `json:"description"`
	Shared         bool                    `json:"shared"`
	Rules          []ruleBody              `json:"security_group_rules"`
	Tags           []string                `json:"tags"`
	CreatedAt      string                  `json:"created_at"`
	UpdatedAt      string                  `json:"updated_at"`
	RevisionNumber uint64                  `json:"revision_number"`
	ProjectID      cluster.ProjectID       `json:"project_id"`
}

// groupTime is when default groups were made that nobody changed: they have always been there.
const groupTime = "1970-01-01T00:00:00Z"

// groupRevision is the revision number that clients see. A default group that was never changed has no record.
func groupRevision(g *cluster.SecurityGroup) uint64 { return max(g.Revision, 1) }

func groupItem(v *cluster.View, c *rest.Caller, g *cluster.SecurityGroup) item {
	b := groupBody{
		ID: g.ID, Name: g.Name, Stateful: !g.Stateless, TenantID: g.Project, Description: g.Description, Rules: []ruleBody{}, Tags: orEmpty(g.Tags),
		CreatedAt: cmp.Or(rest.Nova(g.Created), groupTime), UpdatedAt: cmp.Or(rest.Nova(g.Updated), groupTime),
		RevisionNumber: groupRevision(g), ProjectID: g.Project, Shared: v.SharedByPolicy(c.ProjectID(), string(g.ID)),
	}
	for _, r := range v.SecurityGroupRules(g) {
		b.Rules = append(b.Rules, ruleOf(g, r))
	}
	return item{id: string(g.ID), body: b, tags: g.Tags, values: map[string][]string{
		"id": one(string(g.ID)), "name": one(g.Name), "description": one(g.Description), "tenant_id": one(string(g.Project)),
		"project_id": one(string(g.Project)), "shared": flag(b.Shared), "stateful": flag(b.Stateful),
	}}
}

// findGroup finds a group that the caller may see.
func findGroup(v *cluster.View, c *rest.Caller, id string) (*cluster.SecurityGroup, error) {
	if g, ok := v.SecurityGroup(cluster.SecurityGroupID(id)); ok && seesGroup(v, c, g) {
		return g, nil
	}
	if g, ok := v.UnchangedDefaultGroup(id); ok && string(g.ID) == id && c.Sees(g.Project) {
		return g, nil
	}
	return nil, noGroup(id)
}

func seesGroup(v *cluster.View, c *rest.Caller, g *cluster.SecurityGroup) bool {
	return c.Sees(g.Project) || v.SharedByPolicy(c.ProjectID(), string(g.ID))
}

// ownGroup finds the group of the path, if the caller may change it.
func ownGroup(r *http.Request, v *cluster.View, c *rest.Caller) (*cluster.SecurityGroup, error) {
	g, err := findGroup(v, c, chi.URLParam(r, "id"))
	if err == nil && !c.Sees(g.Project) {
		err = notOwner(r, "security_group")
	}
	return g, err
}

func noGroup(id string) error {
	return &rest.HTTPError{Status: http.StatusNotFound, Code: cluster.NotFound, Type: "SecurityGroupNotFound",
		Message: "Security group " + clip(id) + " does not exist"}
}

func (s *server) showGroup(r *http.Request) (any, error) {
	v, c, err := s.reader(r)
	if err != nil {
		return nil, err
	}
	g, err := findGroup(v, c, chi.URLParam(r, "id"))
	if err != nil {
		return nil, err
	}
	return show(r, "security_group", groupItem(v, c, g))
}

// wording is Neutron's name for a refusal that has certain words in it.
type wording struct{ words, kind string }

// groupWords are those of refusals about groups and rules.
var groupWords = []wording{
	{"Security group rule already exists", "SecurityGroupRuleExists"},
	{"Default security group already exists", "SecurityGroupDefaultAlreadyExists"},
	{"Updating default security group", "SecurityGroupCannotUpdateDefault"},
	{"both stateful and stateless", "SecurityGroupConflict"},
	{"Security Group ", "SecurityGroupInUse"},
	{"Security group rule protocol", "SecurityGroupRuleInvalidProtocol"},
	{"Security group rule ", "SecurityGroupRuleNotFound"},
	{"Security group ", "SecurityGroupNotFound"},
	{"Address group ", "AddressGroupNotFound"},
	{"Only one of remote_ip_prefix", "SecurityGroupMultipleRemoteEntites"},
	{"Invalid ethertype", "SecurityGroupEthertypeConflictWithProtocol"},
	{"Only remote_ip_prefix", "SecurityGroupRemoteGroupAndRemoteIpPrefix"},
	{"Conflicting value ethertype", "SecurityGroupRuleParameterConflict"},
	{"Invalid CIDR", "InvalidCIDR"},
	{"Must also specify protocol", "SecurityGroupProtocolRequiredWithPorts"},
	{"Invalid value for port", "SecurityGroupInvalidPortValue"},
	{"Invalid value for ICMP", "SecurityGroupInvalidIcmpValue"},
	{"For TCP/UDP protocols", "SecurityGroupInvalidPortRange"},
	{"ICMP code", "SecurityGroupMissingIcmpType"},
	{"Ports cannot be specified", "SecurityGroupInvalidProtocolForPort"},
}

// groupRefusal gives a refusal about groups and rules the name that Neutron has for it.
func groupRefusal(err error) error { return worded(err, groupWords) }

// worded gives a refusal the name that Neutron has for it. The first that fits counts.
func worded(err error, names []wording) error {
	var named *rest.HTTPError
	if err == nil || cluster.CodeOf(err) == cluster.OverQuota || errors.As(err, &named) {
		return err
	}
	for _, w := range names {
		if strings.Contains(err.Error(), w.words) {
			return typed(err, map[cluster.Code]string{cluster.CodeOf(err): w.kind})
		}
	}
	return err
}

func (s *server) createGroups(r *http.Request) (any, error) {
	v, c, err := s.member(r)
	if err != nil {
		return nil, err
	}
	all, many, err := objects(r, "security_group", groupAttributes)
	if err != nil {
		return nil, err
	}
	if err := v.MayChangeSecurityGroups(); err != nil {
		return nil, err
	}
	var puts []cluster.Op
	for _, a := range all {
		g := cluster.SecurityGroup{ID: cluster.SecurityGroupID(rest.NewUUID())}
		if g.Project, err = a.owner(c); err != nil {
			return nil, err
		}
		if err := applyGroup(a, &g); err != nil {
			return nil, err
		}
		puts = append(puts, &cluster.PutSecurityGroup{Group: g})
	}
	return s.create(r, creation{
		name: "security_group", many: many, puts: puts, fail: groupRefusal,
		undo: func(id string) cluster.Op { return &cluster.DeleteSecurityGroup{ID: cluster.SecurityGroupID(id)} },
		show: func(id string) (any, error) { return s.groupNow(r, c, id) },
	})
}

func (s *server) groupNow(r *http.Request, c *rest.Caller, id string) (any, error) {
	v, err := rest.View(r, s.Backend)
	if err != nil {
		return nil, err
	}
	g, err := findGroup(v, c, id)
	if err != nil {
		return nil, err
	}
	return groupItem(v, c, g).body, nil
}

// applyGroup reads the attributes of a request into a group.
func applyGroup(a attributes, g *cluster.SecurityGroup) error {
	stateful := !g.Stateless
	for _, err := range []error{
		a.text("name", &g.Name, maxName), a.text("description", &g.Description, maxDescription), a.boolean("stateful", &stateful),
	} {
		if err != nil {
			return err
		}
	}
	g.Stateless = !stateful
	return nil
}

func (s *server) updateGroup(r *http.Request) (any, error) {
	_, c, err := s.member(r)
	if err != nil {
		return nil, err
	}
	a, err := single(r, "security_group", groupAttributes)
	if err != nil {
		return nil, err
	}
	// Bad values are refused before the group is looked at.
	if err := cmp.Or(a.readOnly("tenant_id", "project_id"), applyGroup(a, &cluster.SecurityGroup{})); err != nil {
		return nil, err
	}
	return s.changeGroup(r, c, func(g *cluster.SecurityGroup) error {
		if g.Name == cluster.DefaultGroup && a.has("name") {
			return cluster.Errorf(cluster.Conflict, "Updating default security group not allowed.")
		}
		return applyGroup(a, g)
	})
}

// changeGroup changes the group of the path, and replies with it.
func (s *server) changeGroup(r *http.Request, c *rest.Caller, change func(*cluster.SecurityGroup) error) (any, error) {
	res, err := rest.Update(r, s.Backend, func(v *cluster.View) (cluster.Op, error) {
		g, err := ownGroup(r, v, c)
		if err != nil {
			return nil, err
		}
		if err := checkRevision(r, v, groupRevision(g)); err != nil {
			return nil, err
		}
		next := *g
		if err := change(&next); err != nil {
			return nil, err
		}
		return &cluster.PutSecurityGroup{Group: next}, v.MayChangeSecurityGroups()
	})
	if err != nil {
		return nil, groupRefusal(err)
	}
	body, err := s.groupNow(r, c, res.IDs[0])
	return map[string]any{"security_group": body}, err
}

// deleteGroup lets administrators delete a default group, as Neutron does, where it is there again when somebody next looks: scripts that
// delete projects delete their groups first.
func (s *server) deleteGroup(r *http.Request) (any, error) {
	return nil, groupRefusal(s.remove(r, func(v *cluster.View, c *rest.Caller) (removal, error) {
		g, err := ownGroup(r, v, c)
		if err != nil {
			return removal{}, err
		}
		if g.Name == cluster.DefaultGroup && !c.Admin() {
			return removal{}, &rest.HTTPError{Status: http.StatusConflict, Code: cluster.Conflict, Type: "SecurityGroupCannotRemoveDefault",
				Message: "Insufficient rights for removing default security group."}
		}
		target := removal{resource: cluster.ResourceSecurityGroup, id: string(g.ID), revision: groupRevision(g)}
		if _, kept := v.SecurityGroup(g.ID); kept {
			target.op = &cluster.DeleteSecurityGroup{ID: g.ID}
		}
		return target, nil
	}))
}

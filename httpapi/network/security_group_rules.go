package network

import (
	"cmp"
	"net/http"
	"net/netip"
	"strconv"
	"strings"

	"github.com/go-chi/chi/v5"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

func (s *server) ruleRoutes(r chi.Router) {
	r.Get("/security-group-rules", handle(http.StatusOK, s.listRules))
	r.Post("/security-group-rules", handle(http.StatusCreated, s.createRules))
	r.Get("/security-group-rules/{id}", handle(http.StatusOK, s.showRule))
	r.Delete("/security-group-rules/{id}", handle(http.StatusNoContent, s.deleteRule))
}

var ruleAttributes = []string{
	"security_group_id", "direction", "ethertype", "protocol", "port_range_min", "port_range_max", "remote_ip_prefix", "remote_group_id",
	"remote_address_group_id", "description", "tenant_id", "project_id",
}

// ruleBody is a rule; what is null is not looked at.
type ruleBody struct {
	ID             cluster.SecurityGroupRuleID `json:"id"`
	TenantID       cluster.ProjectID           `json:"tenant_id"`
	Group          cluster.SecurityGroupID     `json:"security_group_id"`
	EtherType      cluster.EtherType           `json:"ethertype"`
	Direction      cluster.Direction           `json:"direction"`
	Protocol       *string                     `json:"protocol"`
	PortMin        *int                        `json:"port_range_min"`
	PortMax        *int                        `json:"port_range_max"`
	RemotePrefix   *string                     `json:"remote_ip_prefix"`
	RemoteAddress  *string                     `json:"remote_address_group_id"`
	Normalized     *string                     `json:"normalized_cidr"`
	RemoteGroup    *string                     `json:"remote_group_id"`
	Description    string                      `json:"description"`
	Tags           []string                    `json:"tags"`
	CreatedAt      string                      `json:"created_at"`
	UpdatedAt      string                      `json:"updated_at"`
	RevisionNumber int                         `json:"revision_number"`
	ProjectID      cluster.ProjectID           `json:"project_id"`
}

func ruleOf(g *cluster.SecurityGroup, r *cluster.SecurityGroupRule) ruleBody {
	made := cmp.Or(rest.Nova(r.Created), groupTime)
	b := ruleBody{
		ID: r.ID, TenantID: g.Project, Group: g.ID, EtherType: r.EtherType, Direction: r.Direction, Protocol: rest.OrNull(r.Protocol),
		PortMin: r.PortMin, PortMax: r.PortMax, RemotePrefix: rest.OrNull(r.RemotePrefix), RemoteGroup: rest.OrNull(string(r.RemoteGroup)),
		RemoteAddress: rest.OrNull(string(r.RemoteAddressGroup)),
		Description:   r.Description, Tags: []string{}, CreatedAt: made, UpdatedAt: made, ProjectID: g.Project,
	}
	if p, err := netip.ParsePrefix(r.RemotePrefix); err == nil {
		b.Normalized = rest.OrNull(p.Masked().String())
	}
	return b
}

func ruleItem(g *cluster.SecurityGroup, r *cluster.SecurityGroupRule) item {
	b := ruleOf(g, r)
	number := func(p *int) []string {
		if p == nil {
			return nil
		}
		return one(strconv.Itoa(*p))
	}
	some := func(s string) []string {
		if s == "" {
			return nil
		}
		return one(s)
	}
	return item{id: string(r.ID), body: b, values: map[string][]string{
		"id": one(string(r.ID)), "security_group_id": one(string(g.ID)), "ethertype": one(string(r.EtherType)), "direction": one(string(r.Direction)),
		"tenant_id": one(string(g.Project)), "project_id": one(string(g.Project)), "description": one(r.Description),
		"protocol": one(r.Protocol), "remote_ip_prefix": some(r.RemotePrefix), "remote_group_id": some(string(r.RemoteGroup)),
		"port_range_min": number(r.PortMin), "port_range_max": number(r.PortMax),
	}}
}

// findRule finds a rule of a group that the caller may see.
func findRule(v *cluster.View, c *rest.Caller, id string) (*cluster.SecurityGroup, *cluster.SecurityGroupRule, error) {
	if r, ok := v.SecurityGroupRule(cluster.SecurityGroupRuleID(id)); ok {
		if g, ok := v.SecurityGroup(r.Group); ok && seesGroup(v, c, g) {
			return g, r, nil
		}
	}
	if g, ok := v.UnchangedDefaultGroup(id); ok && c.Sees(g.Project) {
		for _, r := range v.SecurityGroupRules(g) {
			if string(r.ID) == id {
				return g, r, nil
			}
		}
	}
	return nil, nil, &rest.HTTPError{Status: http.StatusNotFound, Code: cluster.NotFound, Type: "SecurityGroupRuleNotFound",
		Message: "Security group rule " + clip(id) + " does not exist"}
}

func (s *server) showRule(r *http.Request) (any, error) {
	v, c, err := s.reader(r)
	if err != nil {
		return nil, err
	}
	g, rule, err := findRule(v, c, chi.URLParam(r, "id"))
	if err != nil {
		return nil, err
	}
	return show(r, "security_group_rule", ruleItem(g, rule))
}

func (s *server) createRules(r *http.Request) (any, error) {
	v, c, err := s.member(r)
	if err != nil {
		return nil, err
	}
	all, many, err := objects(r, "security_group_rule", ruleAttributes)
	if err != nil {
		return nil, err
	}
	var puts []cluster.Op
	projects := map[string]cluster.ProjectID{}
	for _, a := range all {
		if _, err := a.owner(c); err != nil {
			return nil, err
		}
		rule, err := newRule(a)
		if err != nil {
			return nil, err
		}
		g, err := findGroup(v, c, string(rule.Group))
		if err == nil && !c.Sees(g.Project) {
			err = noGroup(string(g.ID))
		}
		if err != nil {
			return nil, err
		}
		projects[string(rule.ID)] = g.Project
		puts = append(puts, &cluster.CreateSecurityGroupRule{Project: g.Project, Rule: rule})
	}
	return s.create(r, creation{
		name: "security_group_rule", many: many, puts: puts,
		undo: func(id string) cluster.Op {
			return &cluster.DeleteSecurityGroupRule{Project: projects[id], ID: cluster.SecurityGroupRuleID(id)}
		},
		show: func(id string) (any, error) {
			v, err := rest.View(r, s.Backend)
			if err != nil {
				return nil, err
			}
			g, rule, err := findRule(v, c, id)
			if err != nil {
				return nil, err
			}
			return ruleOf(g, rule), nil
		},
	})
}

// newRule reads a rule from a request. What it may say together is the state's to judge.
func newRule(a attributes) (cluster.SecurityGroupRule, error) {
	r := cluster.SecurityGroupRule{ID: cluster.SecurityGroupRuleID(rest.NewUUID())}
	kind := "IPv4"
	for _, err := range []error{
		a.notEmpty("ethertype", "protocol", "port_range_min", "port_range_max"),
		read(a, "security_group_id", &r.Group), read(a, "direction", &r.Direction), read(a, "ethertype", &kind),
		read(a, "remote_group_id", &r.RemoteGroup), read(a, "remote_address_group_id", &r.RemoteAddressGroup), read(a, "remote_ip_prefix", &r.RemotePrefix),
		a.text("description", &r.Description, maxDescription), a.portNumber("port_range_min", &r.PortMin), a.portNumber("port_range_max", &r.PortMax),
	} {
		if err != nil {
			return r, err
		}
	}
	for key, given := range map[string]bool{"direction": r.Direction != "", "security_group_id": r.Group != ""} {
		if !given {
			return r, cluster.Errorf(cluster.Invalid, "Failed to parse request. Required attribute '%s' not specified", key)
		}
	}
	r.EtherType = etherTypeOf(cmp.Or(kind, "IPv4"))
	r.RemotePrefix = canonicalPrefix(r.RemotePrefix)
	r.Protocol = protocolOf(a.scalar("protocol"), r.EtherType)
	if r.AllPorts() {
		r.PortMin, r.PortMax = nil, nil // as Neutron keeps it, and clients look for it
	}
	return r, nil
}

// portNumber reads a port, which old clients write as a text.
func (a attributes) portNumber(key string, into **int) error {
	raw := a.scalar(key)
	if raw == "" || raw == "null" {
		return nil
	}
	n, err := strconv.Atoi(strings.TrimSpace(raw))
	if err != nil {
		return cluster.Errorf(cluster.Invalid, "Invalid value for port %s", clip(raw)).WithReason("SecurityGroupInvalidPortValue")
	}
	*into = &n
	return nil
}

// etherTypeOf reads an ethertype in any case. Apply refuses an unknown one.
func etherTypeOf(text string) cluster.EtherType {
	for _, known := range []cluster.EtherType{cluster.IPv4, cluster.IPv6} {
		if strings.EqualFold(text, string(known)) {
			return known
		}
	}
	return cluster.EtherType(text)
}

// protocolOf reads a protocol, by its name or its number. That of ICMP in IPv6 has a name and a number of its own, whatever old clients call it.
func protocolOf(text string, kind cluster.EtherType) string {
	p := strings.ToLower(text)
	switch {
	case p == "null" || p == "any" || p == "ip":
		return ""
	case kind == cluster.IPv6 && (p == "icmp" || p == "icmpv6"):
		return "ipv6-icmp"
	case kind == cluster.IPv6 && p == "1":
		return "58"
	}
	return p
}

func (s *server) deleteRule(r *http.Request) (any, error) {
	v, c, err := s.member(r)
	if err != nil {
		return nil, err
	}
	g, rule, err := findRule(v, c, chi.URLParam(r, "id"))
	if err != nil {
		return nil, unlessRepeated(r, v, err)
	}
	if !c.Sees(g.Project) {
		return nil, denied("delete_security_group_rule")
	}
	if err := checkRevision(r, v, 0); err != nil { // a rule never changes
		return nil, err
	}
	_, err = rest.Change(r, s.Backend, &cluster.DeleteSecurityGroupRule{Project: g.Project, ID: rule.ID})
	return nil, err
}

package identity

import (
	"cmp"
	"net/http"
	"slices"
	"strings"

	"github.com/go-chi/chi/v5"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// accessRulesHeader tells Keystone that the service which validates a token enforces access rules.
const accessRulesHeader = "OpenStack-Identity-Access-Rules"

// ruleBody is an access rule in requests and replies.
type ruleBody struct {
	ID      string    `json:"id"`
	Service string    `json:"service"`
	Method  string    `json:"method"`
	Path    string    `json:"path"`
	Links   *selfLink `json:"links,omitempty"` // not within a token or an application credential
}

func bareRules(rules []*cluster.AccessRule) []ruleBody {
	var all []ruleBody
	for _, rule := range rules {
		all = append(all, ruleBody{ID: rule.ID, Service: rule.Service, Method: rule.Method, Path: rule.Path})
	}
	return all
}

func renderRule(r *http.Request, rule *cluster.AccessRule) ruleBody {
	link := &selfLink{v3URL(r) + "/users/" + string(rule.User) + "/access_rules/" + rule.ID}
	return ruleBody{ID: rule.ID, Service: rule.Service, Method: rule.Method, Path: rule.Path, Links: link}
}

// rulesOf returns the access rules of an application credential. Apply keeps a rule while it is in use.
func rulesOf(view *cluster.View, c *cluster.Credential) []*cluster.AccessRule {
	if c == nil {
		return nil
	}
	var rules []*cluster.AccessRule
	for _, id := range c.AccessRules {
		rule, _ := view.AccessRule(c.User, id)
		rules = append(rules, cmp.Or(rule, &cluster.AccessRule{ID: id})) // an empty rule allows nothing
	}
	return rules
}

var ruleMethods = []string{http.MethodDelete, http.MethodGet, http.MethodHead, http.MethodPatch, http.MethodPost, http.MethodPut}

// serviceTypeOf returns the type of the built-in service that a name or a type in any case stands for.
// It returns "" for other text, which may be the type of a service outside Kilonova.
func serviceTypeOf(text string) string {
	text = strings.ToLower(strings.TrimSpace(text))
	for name, serviceType := range map[string]string{
		"nova": "compute", "neutron": "network", "glance": "image", "cinder": "volume", "cinderv3": "volumev3",
		"keystone": "identity", "octavia": "load-balancer", "placement": "placement", "barbican": "key-manager",
	} {
		if text == name || text == serviceType {
			return serviceType
		}
	}
	return ""
}

// resolve returns the rule that the client means: one of known, or a new one.
func (b ruleBody) resolve(user cluster.UserID, known []*cluster.AccessRule) (*cluster.AccessRule, error) {
	same := func(r *cluster.AccessRule) bool {
		return r.Service == b.Service && r.Method == b.Method && r.Path == b.Path
	}
	onlyID := b.ID != "" && same(&cluster.AccessRule{})
	if rule, ok := firstWhere(known, func(r *cluster.AccessRule) bool { return r.ID == b.ID }); ok {
		if !onlyID && !same(rule) {
			return nil, invalid("access_rules", "Rule %s exists and allows something else", b.ID)
		}
		return rule, nil
	}
	if rule, ok := firstWhere(known, same); ok {
		return rule, nil
	}
	meant := serviceTypeOf(b.Service)
	switch {
	case onlyID:
		return nil, missing("access rule", b.ID)
	case b.Service == "":
		return nil, invalid("access_rules", "Each rule needs a service, such as compute")
	case !slices.Contains(ruleMethods, b.Method):
		return nil, invalid("access_rules", "The method of a rule must be one of %s", strings.Join(ruleMethods, ", "))
	case !strings.HasPrefix(b.Path, "/"):
		return nil, invalid("access_rules", "The path of a rule must start with a slash")
	case strings.ContainsAny(b.Path, "?#") || strings.TrimSpace(b.Path) != b.Path:
		return nil, invalid("access_rules", "The path of a rule must have no query and no space at its end, because no request would match it")
	case meant != "" && meant != b.Service:
		return nil, invalid("access_rules", "No request would match the service %.64q. Use the type %s", b.Service, meant)
	}
	return &cluster.AccessRule{ID: cmp.Or(b.ID, rest.NewHexID()), User: user, Service: b.Service, Method: b.Method, Path: b.Path}, nil
}

// addAccessRules gives a new application credential the rules that the client asks for. A caller
// who is limited by rules can hand on only those.
func addAccessRules(view *cluster.View, caller *rest.Caller, asked []ruleBody, op *cluster.PutCredential) error {
	errWider := cluster.Errorf(cluster.Forbidden, "A token with access rules can create only application credentials that have some of the same rules.")
	switch {
	case len(asked) == 0 && len(caller.AccessRules) > 0:
		return errWider
	case len(asked) == 0:
		return nil
	case len(asked) > cluster.MaxAccessRulesOfCredential:
		return invalid("access_rules", "There are more than %d", cluster.MaxAccessRulesOfCredential)
	}
	known := slices.Concat(caller.AccessRules, collect(view.AccessRulesOf(caller.User.ID)))
	for _, b := range asked {
		rule, err := b.resolve(caller.User.ID, known)
		if err != nil {
			return err
		}
		if len(caller.AccessRules) > 0 && !slices.ContainsFunc(caller.AccessRules, func(r *cluster.AccessRule) bool { return r.ID == rule.ID }) {
			return errWider
		}
		if !slices.Contains(known, rule) {
			known, op.NewRules = append(known, rule), append(op.NewRules, *rule)
		}
		if !slices.Contains(op.Credential.AccessRules, rule.ID) {
			op.Credential.AccessRules = append(op.Credential.AccessRules, rule.ID)
		}
	}
	return nil
}

func (s *server) accessRuleRoutes(r chi.Router) {
	const path = "/users/{user}/access_rules"
	r.Get(path, s.do(s.listAccessRules))
	r.Get(path+"/{id}", s.do(s.showAccessRule))
	r.Delete(path+"/{id}", s.do(s.deleteAccessRule))
}

func (s *server) listAccessRules(w http.ResponseWriter, r *http.Request) error {
	user := cluster.UserID(chi.URLParam(r, "user"))
	if err := requireSelfOrRead(r, user, "list_access_rules"); err != nil {
		return err
	}
	view, err := rest.View(r, s.backend)
	if err != nil {
		return err
	}
	f := filterOf(r)
	var all []ruleBody
	for rule := range view.AccessRulesOf(user) {
		if f.named("service", rule.Service) && f.named("method", rule.Method) && f.named("path", rule.Path) {
			all = append(all, renderRule(r, rule))
		}
	}
	return replyList(w, r, "access_rules", all, func(b ruleBody) string { return b.ID })
}

// accessRuleOf finds the rule that the path names.
func (s *server) accessRuleOf(r *http.Request, action string) (*cluster.AccessRule, error) {
	user, id := cluster.UserID(chi.URLParam(r, "user")), chi.URLParam(r, "id")
	if err := requireSelfOrRead(r, user, action); err != nil {
		return nil, err
	}
	view, err := rest.View(r, s.backend)
	if err != nil {
		return nil, err
	}
	rule, ok := view.AccessRule(user, id)
	if !ok {
		return nil, missing("access rule", id)
	}
	return rule, nil
}

func (s *server) showAccessRule(w http.ResponseWriter, r *http.Request) error {
	rule, err := s.accessRuleOf(r, "get_access_rule")
	if err != nil {
		return err
	}
	rest.Reply(w, http.StatusOK, object{"access_rule": renderRule(r, rule)})
	return nil
}

func (s *server) deleteAccessRule(w http.ResponseWriter, r *http.Request) error {
	const action = "delete_access_rule"
	if err := requireSelfOrAdmin(r, cluster.UserID(chi.URLParam(r, "user")), action); err != nil {
		return err
	}
	rule, err := s.accessRuleOf(r, action)
	if err == nil {
		_, err = rest.Change(r, s.backend, &cluster.DeleteAccessRule{User: rule.User, ID: rule.ID})
	}
	return s.replyDone(w, r, err)
}

package network

import (
	"cmp"
	"net/http"
	"slices"
	"strings"

	"github.com/go-chi/chi/v5"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

var qosRuleTypes = []cluster.QoSRuleType{cluster.BandwidthLimit, cluster.DSCPMarking}

// qosRuleBody has the attributes of one type of rule. Type and Policy are shown only within a policy.
type qosRuleBody struct {
	ID        string              `json:"id"`
	MaxKbps   *int64              `json:"max_kbps,omitempty"`
	Burst     *int64              `json:"max_burst_kbps,omitempty"`
	Direction cluster.Direction   `json:"direction,omitempty"`
	DSCP      *int                `json:"dscp_mark,omitempty"`
	Type      cluster.QoSRuleType `json:"type,omitempty"`
	Policy    cluster.QoSPolicyID `json:"qos_policy_id,omitempty"`
}

func qosRuleOf(r cluster.QoSRule) qosRuleBody {
	if r.Type == cluster.DSCPMarking {
		return qosRuleBody{ID: r.ID, DSCP: &r.DSCP}
	}
	return qosRuleBody{ID: r.ID, MaxKbps: &r.MaxKbps, Burst: &r.BurstKbits, Direction: r.Direction}
}

// qosRules serves the rules of one type. They are stored in their policy.
type qosRules struct {
	policies *collection[cluster.QoSPolicy]
	kind     cluster.QoSRuleType
}

func (q qosRules) name() string { return string(q.kind) + "_rule" }

func (q qosRules) routes(r chi.Router) {
	all := q.policies.path + "/{id}/" + plural(q.name())
	r.Get(all, handle(http.StatusOK, q.list))
	r.Post(all, handle(http.StatusCreated, q.save))
	r.Get(all+"/{rule}", handle(http.StatusOK, func(r *http.Request) (any, error) { return q.show(r, q.inPath(r)) }))
	r.Put(all+"/{rule}", handle(http.StatusOK, q.save))
	r.Delete(all+"/{rule}", handle(http.StatusNoContent, q.remove))
}

// inPath returns a test for the rule that a request's path names.
func (q qosRules) inPath(r *http.Request) func(cluster.QoSRule) bool {
	return func(rule cluster.QoSRule) bool { return rule.Type == q.kind && rule.ID == chi.URLParam(r, "rule") }
}

func missingQoSRule(r *http.Request) error { return missing("QosRule", clip(chi.URLParam(r, "rule"))) }

// current returns the rules of all types of the path's policy.
func (q qosRules) current(r *http.Request) ([]cluster.QoSRule, error) {
	_, c, err := q.policies.reader(r)
	if err != nil {
		return nil, err
	}
	_, p, err := q.policies.current(r, c, chi.URLParam(r, "id"))
	if err != nil {
		return nil, err
	}
	return p.Rules, nil
}

func (q qosRules) list(r *http.Request) (any, error) {
	rules, err := q.current(r)
	if err != nil {
		return nil, err
	}
	var items []item
	for _, rule := range rules {
		if rule.Type == q.kind {
			items = append(items, plainItem(rule.ID, qosRuleOf(rule), nil))
		}
	}
	return list(r, plural(q.name()), items)
}

func (q qosRules) show(r *http.Request, which func(cluster.QoSRule) bool) (any, error) {
	rules, err := q.current(r)
	i := slices.IndexFunc(rules, which)
	if err != nil || i < 0 {
		return nil, cmp.Or(err, missingQoSRule(r))
	}
	return show(r, q.name(), plainItem(rules[i].ID, qosRuleOf(rules[i]), nil))
}

// save creates a rule, or changes the one that the path names.
func (q qosRules) save(r *http.Request) (any, error) {
	attributes := []string{"max_kbps", "max_burst_kbps", "direction"} // The first is required.
	if q.kind == cluster.DSCPMarking {
		attributes = []string{"dscp_mark"}
	}
	c, err := mayAct(r)
	if err != nil {
		return nil, err
	}
	a, err := single(r, q.name(), append(attributes, "tenant_id", "project_id"))
	if err != nil {
		return nil, err
	}
	added, direction := cluster.QoSRule{ID: rest.NewUUID(), Type: q.kind, Direction: cluster.Egress}, cluster.Egress
	readNumbers := func(rule *cluster.QoSRule) error {
		return cmp.Or(readNumber(a, "max_kbps", &rule.MaxKbps), readNumber(a, "max_burst_kbps", &rule.BurstKbits),
			readNumber(a, "dscp_mark", &rule.DSCP))
	}
	if err := readNumbers(&cluster.QoSRule{}); err != nil { // The body is validated before the policy.
		return nil, err
	}
	if a.has("direction") {
		direction = cluster.Direction(strings.ToLower(a.scalar("direction")))
	}
	_, err = q.policies.change(r, c, func(_ *cluster.View, p *cluster.QoSPolicy) error {
		i := slices.IndexFunc(p.Rules, q.inPath(r))
		if r.Method == http.MethodPost {
			i, p.Rules = len(p.Rules), append(p.Rules, added)
			if err := a.required(attributes[0]); err != nil {
				return err
			}
		} else if i < 0 {
			return missingQoSRule(r)
		}
		rule := &p.Rules[i]
		if a.has("direction") {
			rule.Direction = direction
		}
		return readNumbers(rule)
	})
	if err != nil {
		return nil, err
	}
	if r.Method == http.MethodPost { // A repeated request has another ID than the rule that it made.
		return q.show(r, func(rule cluster.QoSRule) bool { return rule.Type == q.kind && rule.Direction == direction })
	}
	return q.show(r, q.inPath(r))
}

func (q qosRules) remove(r *http.Request) (any, error) {
	c, err := mayAct(r)
	if err != nil {
		return nil, err
	}
	_, err = q.policies.change(r, c, func(_ *cluster.View, p *cluster.QoSPolicy) error {
		if !slices.ContainsFunc(p.Rules, q.inPath(r)) {
			return missingQoSRule(r)
		}
		p.Rules = slices.DeleteFunc(p.Rules, q.inPath(r))
		return nil
	})
	return nil, err
}

func (s *server) listQoSRuleTypes(r *http.Request) (any, error) {
	var types []any
	for _, kind := range qosRuleTypes {
		types = append(types, map[string]any{"type": kind})
	}
	_, _, err := s.reader(r)
	return map[string]any{"rule_types": types}, err
}

func (s *server) showQoSRuleType(r *http.Request) (any, error) {
	if !rest.CallerFrom(r.Context()).Admin() {
		return nil, denied("get_rule_type")
	}
	parameter := func(name, kind string, values any) any {
		return map[string]any{"parameter_name": name, "parameter_type": kind, "parameter_values": values}
	}
	kbps, kind := map[string]int{"start": 0, "end": cluster.MaxQoSKbps}, cluster.QoSRuleType(chi.URLParam(r, "type"))
	parameters, ok := map[cluster.QoSRuleType][]any{
		cluster.BandwidthLimit: {
			parameter("max_kbps", "range", kbps), parameter("max_burst_kbps", "range", kbps),
			parameter("direction", "choices", []cluster.Direction{cluster.Ingress, cluster.Egress}),
		},
		cluster.DSCPMarking: {parameter("dscp_mark", "choices", cluster.DSCPMarks())},
	}[kind]
	if !ok {
		return nil, missing("QosRuleType", clip(string(kind)))
	}
	driver := map[string]any{"name": "kilonova", "supported_parameters": parameters}
	return map[string]any{"rule_type": map[string]any{"type": kind, "drivers": []any{driver}}}, nil
}

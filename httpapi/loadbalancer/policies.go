package loadbalancer

import (
	"cmp"
	"slices"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/l7value"
)

const defaultRedirectCode = 302

var policies = &kind{
	title: "L7Policy", name: "l7policy", plural: "l7policies",
	has:    func(_ *call, b *cluster.LoadBalancer, id string) bool { return second(b.Policy(id)) },
	render: func(t tree, id string) object { return t.policy(first(t.Policy(id))) },
	all: func(_ *call, t tree) []entry {
		return entriesOf(t, t.Policies, func(x *cluster.BalancerPolicy) *cluster.BalancerPart { return &x.BalancerPart })
	},
}

var rules = &kind{
	title: "L7Rule", name: "rule", parent: policies,
	has: func(c *call, b *cluster.LoadBalancer, id string) bool {
		r, ok := b.Rule(id)
		return ok && r.Policy == c.param("policy")
	},
	render: func(t tree, id string) object { return t.rule(first(t.Rule(id))) },
	all: func(c *call, t tree) []entry {
		own := slices.Collect(t.RulesOf(c.param("policy")))
		return entriesOf(t, own, func(x *cluster.BalancerRule) *cluster.BalancerPart { return &x.BalancerPart })
	},
}

// urlAttributes name the URL of each action that has one.
var urlAttributes = map[string]string{cluster.PolicyRedirectToURL: "redirect_url", cluster.PolicyRedirectPrefix: "redirect_prefix"}

func (t tree) policy(p cluster.BalancerPolicy) object {
	position := 0
	for other := range t.PoliciesOf(p.Listener) {
		if position++; other.ID == p.ID {
			break
		}
	}
	o := object{
		"description": p.Description, "listener_id": p.Listener, "action": p.Action, "position": position,
		"redirect_pool_id": orNull(p.Pool), "redirect_url": nil, "redirect_prefix": nil, "redirect_http_code": orNull(p.Code),
		"rules": renderAll(slices.Collect(t.RulesOf(p.ID)), func(r cluster.BalancerRule) object { return object{"id": r.ID} }),
	}
	if p.URL != "" {
		o[urlAttributes[p.Action]] = p.URL
	}
	return t.common(p.ID, p.BalancerAttributes, t.plainStatus(p.BalancerPart), o)
}

func (t tree) rule(r cluster.BalancerRule) object {
	return t.common(r.ID, r.BalancerAttributes, t.plainStatus(r.BalancerPart), object{
		"type": r.Type, "compare_type": r.Compare, "key": orNull(r.Key), "value": r.Value, "invert": r.Invert,
	})
}

func (t tree) policyStatuses(p cluster.BalancerPolicy) object {
	node := statusNode(p.ID, p.Name, t.plainStatus(p.BalancerPart))
	node["action"] = p.Action
	node["rules"] = renderAll(slices.Collect(t.RulesOf(p.ID)), func(r cluster.BalancerRule) object {
		rule := statusNode(r.ID, r.Name, t.plainStatus(r.BalancerPart))
		rule["type"] = r.Type
		return rule
	})
	return node
}

// readPolicy reads the attributes that an update can change. As in Octavia, a new target implies its
// action. The targets of other actions are dropped.
func readPolicy(in *input, p *cluster.BalancerPolicy) {
	in.common(&p.BalancerAttributes)
	read(in, "description", &p.Description)
	if in.number("position", &p.MoveTo, 0); p.MoveTo < 0 {
		in.fail(invalid("position must be at least 1."))
	}
	targets := map[string]string{p.Action: p.Pool + p.URL}
	var implied []string
	for action, name := range map[string]string{
		cluster.PolicyRedirectToPool: "redirect_pool_id", cluster.PolicyRedirectToURL: "redirect_url", cluster.PolicyRedirectPrefix: "redirect_prefix",
	} {
		var target string
		if read(in, name, &target) {
			targets[action] = target
		}
		if target != "" {
			p.Action, implied = action, append(implied, action)
		}
	}
	if len(implied) > 1 {
		in.fail(invalid("Give only one of redirect_pool_id, redirect_url and redirect_prefix."))
	}
	in.choice("action", &p.Action, []string{cluster.PolicyReject, cluster.PolicyRedirectToPool, cluster.PolicyRedirectToURL, cluster.PolicyRedirectPrefix})
	in.number("redirect_http_code", &p.Code, 0)
	if urlAttributes[p.Action] != "" {
		p.Pool, p.URL, p.Code = "", targets[p.Action], cmp.Or(p.Code, defaultRedirectCode)
	} else {
		p.Pool, p.URL, p.Code = targets[p.Action], "", 0
	}
}

// addPolicy reads a new policy of a listener, with its rules, into put.
func (c *call) addPolicy(in *input, b *cluster.LoadBalancer, listener string, put *cluster.BalancerParts) {
	p := cluster.BalancerPolicy{BalancerPart: in.newPart(), Listener: listener}
	in.require("action")
	in.child("redirect_pool", func(in *input) { p.Action, p.Pool = cluster.PolicyRedirectToPool, c.nestedPool(in, b, put) })
	readPolicy(in, &p)
	in.each("rules", func(in *input) { put.Rules = append(put.Rules, newRule(in, p.ID)) })
	put.Policies = append(put.Policies, p)
}

func createPolicy(c *call) (object, error) {
	return policies.create(c, func(in *input, put *cluster.BalancerParts) (*cluster.LoadBalancer, error) {
		var listener string
		in.require("listener_id")
		in.refuse("redirect_pool") // the result would name that pool
		read(in, "listener_id", &listener)
		b, err := listeners.find(c, listener)
		if err == nil {
			c.addPolicy(in, b, listener, put)
		}
		return b, err
	})
}

func updatePolicy(c *call) (object, error) {
	return policies.update(c, func(in *input, b *cluster.LoadBalancer, op *cluster.ChangeLoadBalancer) {
		p, _ := b.Policy(c.param("id"))
		readPolicy(in, &p)
		op.Put.Policies = append(op.Put.Policies, p)
	})
}

func readRule(in *input, r *cluster.BalancerRule) {
	const maxValue = 255 // Apply refuses longer ones
	old := *r
	in.common(&r.BalancerAttributes)
	in.choice("type", &r.Type, []string{cluster.RuleHostName, cluster.RulePath, cluster.RuleFileType, cluster.RuleHeader, cluster.RuleCookie},
		"SSL_CONN_HAS_CERT", "SSL_VERIFY_RESULT", "SSL_DN_FIELD")
	in.choice("compare_type", &r.Compare,
		[]string{cluster.CompareEqual, cluster.CompareStartsWith, cluster.CompareEndsWith, cluster.CompareContains, cluster.CompareRegex})
	read(in, "key", &r.Key)
	read(in, "value", &r.Value)
	read(in, "invert", &r.Invert)
	if r.Type == cluster.RuleCookie && (r.Type != old.Type || r.Key != old.Key) {
		in.fail(checkCookieName(r.Key))
	}
	changed := r.Type != old.Type || r.Compare != old.Compare || r.Value != old.Value // Earlier releases stored more.
	if changed && r.Value != "" && len(r.Value) <= maxValue {
		if err := l7value.Check(r.Type, r.Compare, r.Value); err != nil {
			in.fail(invalid("The value cannot be used: %v.", err))
		}
	}
}

func newRule(in *input, policy string) cluster.BalancerRule {
	r := cluster.BalancerRule{BalancerPart: in.newPart(), Policy: policy}
	in.require("type", "compare_type", "value")
	readRule(in, &r)
	return r
}

func createRule(c *call) (object, error) {
	if _, err := policies.find(c, c.param("policy")); err != nil {
		return nil, err
	}
	return rules.create(c, func(in *input, put *cluster.BalancerParts) (*cluster.LoadBalancer, error) {
		put.Rules = append(put.Rules, newRule(in, c.param("policy")))
		return policies.find(c, c.param("policy"))
	})
}

func updateRule(c *call) (object, error) {
	return rules.update(c, func(in *input, b *cluster.LoadBalancer, op *cluster.ChangeLoadBalancer) {
		r, _ := b.Rule(c.param("id"))
		readRule(in, &r)
		op.Put.Rules = append(op.Put.Rules, r)
	})
}

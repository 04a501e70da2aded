package cluster

import (
	"iter"
	"slices"

	"github.com/kilonova/kilonova/internal/lazyregexp"
)

// The actions of L7 policies, and the types and comparisons of their rules, in Octavia's spelling.
const (
	PolicyReject         = "REJECT"
	PolicyRedirectToPool = "REDIRECT_TO_POOL"
	PolicyRedirectToURL  = "REDIRECT_TO_URL"
	PolicyRedirectPrefix = "REDIRECT_PREFIX"

	RuleHostName = "HOST_NAME"
	RulePath     = "PATH"
	RuleFileType = "FILE_TYPE"
	RuleHeader   = "HEADER"
	RuleCookie   = "COOKIE"

	CompareEqual      = "EQUAL_TO"
	CompareStartsWith = "STARTS_WITH"
	CompareEndsWith   = "ENDS_WITH"
	CompareContains   = "CONTAINS"
	CompareRegex      = "REGEX"
)

// The limits of L7 policies.
const (
	maxBalancerPolicies = 1000
	maxBalancerRules    = 2000 // of all its policies together
	maxPolicyRules      = 50   // as in Octavia
)

// BalancerPolicy is what a listener does with the HTTP requests that match all of the policy's rules.
type BalancerPolicy struct {
	BalancerPart
	Listener string `json:"listener"`
	Action   string `json:"action"`
	Pool     string `json:"pool,omitempty"` // for PolicyRedirectToPool
	URL      string `json:"url,omitempty"`  // for the other redirects: the location, or its prefix
	Code     int    `json:"code,omitempty"` // their HTTP status

	// MoveTo is set only in commands. It is the policy's new position among those of its listener,
	// from 1. With 0, a new policy comes last and another one stays where it is.
	MoveTo int `json:"move_to,omitempty"`
}

// BalancerRule is one condition of a policy.
type BalancerRule struct {
	BalancerPart
	Policy  string `json:"policy"`
	Type    string `json:"type"`
	Compare string `json:"compare"`
	Key     string `json:"key,omitempty"` // the name of the header or the cookie
	Value   string `json:"value"`
	Invert  bool   `json:"invert,omitempty"`
}

// Policy finds an L7 policy by ID.
func (p *BalancerParts) Policy(id string) (BalancerPolicy, bool) { return findPart(p.Policies, id) }

// Rule finds an L7 rule by ID.
func (p *BalancerParts) Rule(id string) (BalancerRule, bool) { return findPart(p.Rules, id) }

// PoliciesOf yields the policies of a listener, by position.
func (p *BalancerParts) PoliciesOf(listener string) iter.Seq[BalancerPolicy] {
	return partsWhere(p.Policies, func(x *BalancerPolicy) bool { return x.Listener == listener })
}

// RulesOf yields the rules of a policy.
func (p *BalancerParts) RulesOf(policy string) iter.Seq[BalancerRule] {
	return partsWhere(p.Rules, func(r *BalancerRule) bool { return r.Policy == policy })
}

// PoolsOf returns the IDs of the pools that a listener uses, with its default pool first.
func (p *BalancerParts) PoolsOf(l BalancerListener) []string {
	var ids []string
	if l.Pool != "" {
		ids = append(ids, l.Pool)
	}
	for policy := range p.PoliciesOf(l.ID) {
		if policy.Pool != "" && !slices.Contains(ids, policy.Pool) {
			ids = append(ids, policy.Pool)
		}
	}
	return ids
}

func partsWhere[T any](parts []T, which func(*T) bool) iter.Seq[T] {
	return func(yield func(T) bool) {
		for i := range parts {
			if which(&parts[i]) && !yield(parts[i]) {
				return
			}
		}
	}
}

// movePolicies carries out the MoveTo of the policies that a command has just put.
func (b *LoadBalancer) movePolicies(put []BalancerPolicy) *Error {
	if err := checkAmount("The number of L7 policies", int64(len(b.Policies)), 0, maxBalancerPolicies); err != nil {
		return err
	}
	for _, moved := range put {
		i := slices.IndexFunc(b.Policies, func(p BalancerPolicy) bool { return p.ID == moved.ID })
		if moved.MoveTo == 0 || i < 0 {
			continue
		}
		policy, ahead := b.Policies[i], 0
		policy.MoveTo, b.Policies = 0, slices.Delete(b.Policies, i, i+1)
		for i = 0; i < len(b.Policies) && ahead < moved.MoveTo-1; i++ {
			if b.Policies[i].Listener == policy.Listener {
				ahead++
			}
		}
		b.Policies = slices.Insert(b.Policies, i, policy)
	}
	return nil
}

// removePolicies removes the policies and rules that are gone, or whose listener or policy is.
func (b *LoadBalancer) removePolicies(gone map[string]bool) {
	for _, p := range b.Policies {
		gone[p.ID] = gone[p.ID] || gone[p.Listener]
	}
	b.Policies = slices.DeleteFunc(b.Policies, func(p BalancerPolicy) bool { return gone[p.ID] })
	b.Rules = slices.DeleteFunc(b.Rules, func(r BalancerRule) bool { return gone[r.ID] || gone[r.Policy] })
}

// These texts are compared with, or become, a part of an HTTP message.
var (
	redirectURL = lazyregexp.New(`^https?://[A-Za-z0-9\[_][A-Za-z0-9._~:/?#\[\]@!$&'()*+,;=%-]*$`)
	ruleValue   = lazyregexp.New(`^[ -~]{1,255}$`)
)

func checkPolicies(b *LoadBalancer) *Error {
	rules := map[string]int64{}
	for _, p := range b.Policies {
		if err := p.checkIn(b); err != nil {
			return err
		}
		rules[p.ID] = 0
	}
	for _, r := range b.Rules {
		if _, ok := rules[r.Policy]; !ok {
			return Errorf(NotFound, "L7Policy %.64s not found.", r.Policy)
		}
		rules[r.Policy]++
		if err := firstOf(checkAmount("The number of rules of an L7 policy", rules[r.Policy], 0, maxPolicyRules), r.checkCondition()); err != nil {
			return err
		}
	}
	return checkAmount("The number of L7 rules", int64(len(b.Rules)), 0, maxBalancerRules)
}

func (p *BalancerPolicy) checkIn(b *LoadBalancer) *Error {
	l, ok := b.Listener(p.Listener)
	redirects := p.Action == PolicyRedirectToURL || p.Action == PolicyRedirectPrefix
	switch {
	case !ok:
		return Errorf(NotFound, "Listener %.64s not found.", p.Listener)
	case !l.IsHTTP():
		return InvalidBalancer("L7 policies need a listener of type HTTP or TERMINATED_HTTPS, not %s.", l.Protocol)
	case (p.Pool != "") != (p.Action == PolicyRedirectToPool) || (p.URL != "") != redirects || p.Code != 0 && !redirects:
		return InvalidBalancer("REDIRECT_TO_POOL needs redirect_pool_id, REDIRECT_TO_URL needs redirect_url, " +
			"REDIRECT_PREFIX needs redirect_prefix, and no action takes another of them.")
	case p.Pool != "":
		return checkPoolFits(b, l, p.Pool)
	case !redirects:
		return oneOf("action", p.Action, PolicyReject)
	case len(p.URL) > maxText || !redirectURL.MatchString(p.URL):
		return InvalidBalancer("%.80q is not an http or https URL of at most %d characters.", p.URL, maxText)
	case !slices.Contains([]int{301, 302, 303, 307, 308}, p.Code):
		return InvalidBalancer("redirect_http_code must be 301, 302, 303, 307 or 308.")
	}
	return nil
}

// checkCondition does not parse regular expressions, because Apply must not depend on the version
// of a parser. The API does.
func (r *BalancerRule) checkCondition() *Error {
	switch {
	case !ruleValue.MatchString(r.Value):
		return InvalidBalancer("The value of an L7 rule must have 1 to 255 printable ASCII characters.")
	case r.Type == RuleFileType && r.Compare != CompareEqual && r.Compare != CompareRegex:
		return InvalidBalancer("An L7 rule of type FILE_TYPE needs the compare_type EQUAL_TO or REGEX.")
	case r.Type == RuleHeader || r.Type == RuleCookie || r.Key != "":
		if err := checkFieldName("key", r.Key); err != nil {
			return err
		}
	}
	return firstOf(
		oneOf("type", r.Type, RuleHostName, RulePath, RuleFileType, RuleHeader, RuleCookie),
		oneOf("compare_type", r.Compare, CompareEqual, CompareStartsWith, CompareEndsWith, CompareContains, CompareRegex),
	)
}

package cluster

import (
	"cmp"
	"fmt"
	"strings"
)

const askForQuota = " An administrator can raise it."

// usedUp gives a refusal the plain text for a project's quota that counts things.
func (e *Error) usedUp(things string) *Error {
	return e.Plainly("The project has used up its quota of %s."+askForQuota, things)
}

// lacks gives a refusal the plain text for amounts that exceed the quota of a project or a user.
func (e *Error) lacks(owner string, needed, left []string) *Error {
	return e.Plainly("This needs %s, but the %s's quota has %s left."+askForQuota,
		strings.Join(needed, " and "), owner, strings.Join(left, " and "))
}

// lacksGiB is lacks for a project's quota of storage.
func (e *Error) lacksGiB(needed, left int64) *Error {
	return e.lacks("project", []string{QuotaGigabytes.amount(needed)}, []string{QuotaGigabytes.amount(left)})
}

// amount words an amount of a quota, such as "2 vCPUs". A negative one counts as 0.
func (n QuotaName) amount(figure int64) string {
	figure = max(figure, 0)
	switch {
	case n == QuotaGigabytes:
		return fmt.Sprintf("%d GiB", figure)
	case n == QuotaRAM && figure%1024 == 0:
		return fmt.Sprintf("%d GiB of memory", figure/1024)
	case n == QuotaRAM:
		return fmt.Sprintf("%d MiB of memory", figure)
	}
	unit := cmp.Or(map[QuotaName]string{QuotaCores: "vCPU", QuotaInstances: "server"}[n], "device")
	if figure != 1 {
		unit += "s"
	}
	return fmt.Sprintf("%d %s", figure, unit)
}

// networkQuotaError refuses one more of a network resource, in Neutron's words.
func networkQuotaError(p ProjectID, name QuotaName) *Error {
	irregular := map[QuotaName]string{QuotaFloatingIP: "floating IPs", QuotaRBACPolicies: "RBAC policies"}
	err := Errorf(OverQuota, "Quota exceeded for resources: ['%s'].", name).Because(name.cause()).
		usedUp(cmp.Or(irregular[name], strings.ReplaceAll(string(name), "_", " ")+"s"))
	switch name {
	case QuotaNetworks, QuotaSubnets, QuotaPorts, QuotaRouters, QuotaFloatingIP, QuotaSecurityGroup, QuotaSecurityGroupRule:
		return err.WithRemedy(RemedyRaiseQuota, string(p))
	}
	return err // Only OpenStack's clients can set the other quotas.
}

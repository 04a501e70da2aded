package directory

import (
	"slices"
	"strconv"
	"strings"

	"github.com/go-ldap/ldap/v3"
	"golang.org/x/text/cases"
	"golang.org/x/text/unicode/norm"
)

// fold is equal for the spellings of a name that a server may take for equal (RFC 4518). Some servers
// are stricter, so it can only rule a match out.
func fold(name string) string {
	return strings.Join(strings.Fields(cases.Fold().String(norm.NFKC.String(name))), " ")
}

// foldDN is fold for a DN, and is empty for other text. It leaves out the attribute types, which have
// aliases. The result for an entry ends with that for its parent.
func foldDN(text string) string {
	dn, err := ldap.ParseDN(text)
	if err != nil {
		return ""
	}
	var folded strings.Builder
	for _, rdn := range dn.RDNs {
		var values []string
		for _, a := range rdn.Attributes {
			values = append(values, strconv.Quote(fold(a.Value)))
		}
		slices.Sort(values)
		folded.WriteString("," + strings.Join(values, "+"))
	}
	return folded.String()
}

// domainOf returns the domain components at the end of a DN.
func domainOf(text string) string {
	dn, err := ldap.ParseDN(text)
	if err != nil {
		return ""
	}
	first := len(dn.RDNs)
	for first > 0 && len(dn.RDNs[first-1].Attributes) == 1 && strings.EqualFold(dn.RDNs[first-1].Attributes[0].Type, "dc") {
		first--
	}
	return (&ldap.DN{RDNs: dn.RDNs[first:]}).String()
}

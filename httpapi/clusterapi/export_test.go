package clusterapi

import (
	"reflect"
	"slices"
	"strings"

	"github.com/kilonova/kilonova/httpapi/rest"
)

// Operation is a declared route, as the OpenAPI description needs it.
type Operation struct {
	Method, Path, Access     string
	Query                    []string
	Status                   int
	In, Out                  reflect.Type
	BodyKey, ReplyKey, Media string
	Summary, Doc             string
}

// Operations returns all declared routes.
func Operations() (all []Operation) {
	names := map[access]string{
		forGrantees: "reader", forReaders: "reader", forMembers: "member", forAdmins: "administrator",
		forUnrestrictedAdmins: "administrator", forSocket: "local socket",
	}
	for _, e := range endpoints {
		all = append(all, Operation{
			Method: e.method, Path: e.path, Access: names[e.access], Status: e.status,
			Query: strings.FieldsFunc(e.query, func(r rune) bool { return r == '&' }),
			In:    e.in, Out: e.out, BodyKey: e.body, ReplyKey: e.reply, Media: e.media, Summary: e.summary, Doc: e.doc,
		})
	}
	return all
}

// RemedyActions returns each action once.
func RemedyActions() (all []string) {
	for _, remedy := range rest.Remedies() {
		all = append(all, string(remedy.Action))
	}
	return slices.Compact(all)
}

// RemedyCases returns "code action type" for each finding that each remedy cures.
func RemedyCases() (all []string) {
	for _, rule := range remedyRules {
		for code := range strings.FieldsSeq(rule.codes) {
			all = append(all, strings.TrimSpace(code+" "+string(rule.action)+" "+rule.of))
		}
	}
	return all
}

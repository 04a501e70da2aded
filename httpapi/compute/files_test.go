package compute_test

import (
	"strings"
	"testing"

	"github.com/kilonova/kilonova/cluster"
)

// A server is made with files, and made anew with others, as old clients do it. The quotas bound them.
func TestFiles_AreWrittenAsFarAsTheQuotasAllow(t *testing.T) {
	l := newLab(t)
	file := func(path, base64 string) object { return object{"path": path, "contents": base64} }
	request := func(files ...object) object { return l.request("s", object{"personality": files, "networks": nil}) }
	a := l.do("demo", "", "POST", "/servers", request(file("/etc/motd", "aGk="), file("/etc/empty", ""))).want(202)
	id := cluster.InstanceID(a.text("server", "id"))
	if f := l.instance(id).Spec.Files; len(f) != 2 || f[0].Path != "/etc/motd" || string(f[0].Content) != "hi" {
		t.Errorf("its files are %v", f)
	}
	l.boot(id)
	l.act("demo", "2.56", id, object{"rebuild": object{"imageRef": l.image, "personality": []object{file("/x", "eA==")}}}).want(202)
	if f := l.instance(id).Spec.Files; len(f) != 1 || f[0].Path != "/x" {
		t.Errorf("rebuilt, its files are %v", f)
	}
	l.obey(id)
	l.act("demo", "2.92", id, object{"rebuild": object{"imageRef": l.image}}).want(202)
	if f := l.instance(id).Spec.Files; len(f) != 0 {
		t.Errorf("rebuilt without files, it has %v", f)
	}

	many := make([]object, 6)
	for i := range many {
		many[i] = file("/x", "")
	}
	for want, files := range map[string][]object{
		"Personality file limit exceeded":          many,
		"Personality file path exceeds maximum":    {file("/"+strings.Repeat("x", 255), "")},
		"Personality file content exceeds maximum": {file("/x", strings.Repeat("QUFB", 3414))}, // 10,242 bytes
	} {
		l.do("demo", "", "POST", "/servers", request(files...)).fails(403, want)
	}
	l.do("demo", "", "POST", "/servers", request(file("/x", strings.Repeat("QUFB", 3413)))).want(202)
	l.do("demo", "", "POST", "/servers", request(file("/x", "A"))).fails(400, "is not a 'base64'")

	l.Must(&cluster.PutQuota{Quota: cluster.Quota{Project: l.Projs["demo"], Limits: map[cluster.QuotaName]int64{cluster.QuotaFiles: 6}}})
	l.do("demo", "", "POST", "/servers", request(many...)).want(202)
	if got := l.do("demo", "", "GET", "/limits", nil).want(200).text("limits", "absolute", "maxPersonality"); got != "6" {
		t.Errorf("the limit that is shown is %s", got)
	}
}

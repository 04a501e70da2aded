package identity_test

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/kilonova/kilonova/cluster"
)

// There is a project "demo", and such a user. Nobody is made, or renamed, to be "DEMO" beside them; they may be themselves, and so may who is in another domain.
func TestNames_DifferInMoreThanCase(t *testing.T) {
	for _, kind := range []string{"project", "user"} {
		a := newAPI(t)
		admin, path := a.admin(), "/v3/"+kind+"s"
		named := func(name string) string { return fmt.Sprintf(`{%q:{"name":%q}}`, kind, name) }
		a.want(http.StatusConflict, "POST", path, admin, named("DEMO"))
		own := fmt.Sprint(path, "/", at(t, a.want(http.StatusCreated, "POST", path, admin, named("own")), kind+"/id"))
		a.want(http.StatusConflict, "PATCH", own, admin, named("DEMO"))
		a.want(http.StatusOK, "PATCH", own, admin, named("OWN"))
		domain := at(t, a.want(http.StatusCreated, "POST", "/v3/domains", admin, `{"domain":{"name":"far"}}`), "domain/id")
		a.want(http.StatusCreated, "POST", path, admin, fmt.Sprintf(`{%q:{"name":"DEMO","domain_id":%q}}`, kind, domain))
	}
}

// An earlier build let "Demo" be made beside "demo". It can still be changed.
func TestNames_ThatAreAlikeAlreadyStay(t *testing.T) {
	a := newAPI(t)
	a.Must(&cluster.PutProject{Project: cluster.Project{ID: "twin", Name: "Demo"}})
	a.Must(&cluster.PutUser{User: cluster.User{ID: "twin", Name: "Demo"}})
	a.want(http.StatusOK, "PATCH", "/v3/projects/twin", a.admin(), `{"project":{"name":"Demo","description":"old"}}`)
	a.want(http.StatusOK, "PATCH", "/v3/users/twin", a.admin(), `{"user":{"name":"Demo","description":"old"}}`)
}

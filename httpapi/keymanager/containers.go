package keymanager

import (
	"net/http"
	"slices"
	"strings"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// entryNames are the names that the secrets in a typed container must have, and those that they may.
var entryNames = map[string]struct{ required, optional []string }{
	"certificate": {[]string{"certificate"}, []string{"private_key", "private_key_passphrase", "intermediates"}},
	"rsa":         {[]string{"public_key", "private_key"}, []string{"private_key_passphrase"}},
}

func findContainer(v *cluster.View, project cluster.ProjectID, id string) (*cluster.SecretContainer, error) {
	if x, ok := v.SecretContainer(id); ok && x.Project == project {
		return x, nil
	}
	return nil, cluster.Errorf(cluster.NotFound, "Secrets container not found.")
}

func (c *call) renderContainer(x *cluster.SecretContainer) object {
	refs := []object{}
	for _, e := range x.Entries {
		if _, err := findSecret(c.view, x.Project, e.Secret); err == nil {
			refs = append(refs, object{"name": e.Name, "secret_ref": c.ref("secret", e.Secret)})
		}
	}
	return withHeader(x.SecretHeader, object{"container_ref": c.ref("container", x.ID), "type": x.Type, "secret_refs": refs, "consumers": []object{}})
}

func listContainers(c *call) error {
	var items []object
	for x := range c.view.SecretContainersOf(c.caller.ProjectID()) {
		items = append(items, c.renderContainer(x))
	}
	return c.replyPage("container", items, containerFilters)
}

func showContainer(c *call) error {
	x, err := findContainer(c.view, c.caller.ProjectID(), rest.Param(c.Request, "id"))
	if err == nil {
		rest.Reply(c.w, http.StatusOK, c.renderContainer(x))
	}
	return err
}

func createContainer(c *call) error {
	in, err := rest.Decode[struct {
		Name, Type string
		Refs       []struct {
			Name string
			Ref  string `json:"secret_ref"`
		} `json:"secret_refs"`
	}](c.Request)
	if err != nil {
		return err
	}
	x := cluster.SecretContainer{
		ID: rest.NewUUID(), Project: c.caller.ProjectID(), SecretHeader: cluster.SecretHeader{Name: in.Name, Type: in.Type, Creator: c.caller.User.ID},
	}
	names, typed := entryNames[in.Type]
	required, unknown := 0, false
	for _, r := range in.Refs {
		x.Entries = append(x.Entries, cluster.ContainedSecret{Name: r.Name, Secret: idIn(r.Ref)})
		if slices.Contains(names.required, r.Name) {
			required++
		} else if !slices.Contains(names.optional, r.Name) {
			unknown = true
		}
	}
	if typed && (unknown || required < len(names.required)) {
		return cluster.Errorf(cluster.Invalid, "A container of type %s must have the secrets %s, and may have %s.",
			in.Type, strings.Join(names.required, ", "), strings.Join(names.optional, ", "))
	}
	return c.create("container", &cluster.CreateSecretContainer{Container: x})
}

func deleteContainer(c *call) error {
	x, err := findContainer(c.view, c.caller.ProjectID(), rest.Param(c.Request, "id"))
	if err != nil {
		return err
	}
	return c.change(&cluster.DeleteSecretContainer{ID: x.ID})
}

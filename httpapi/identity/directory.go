package identity

import (
	"cmp"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/go-chi/chi/v5"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/internal/directory"
)

// directoriesPath is Kilonova's own. Keystone keeps its LDAP settings in files.
const directoriesPath = "/ldap/directories"

const defaultRecheck = time.Minute

// directoryInput is a directory as clients send it; nil is not sent.
type directoryInput struct {
	ID            *string         `json:"id"`
	DisplayName   *string         `json:"display_name"`
	Enabled       *bool           `json:"enabled"`
	Schema        *string         `json:"schema"`
	URLs          *[]string       `json:"urls"`
	CA            *string         `json:"ca_certificate"`
	BindDN        *string         `json:"bind_dn"`
	BindPassword  *string         `json:"bind_password"`
	BaseDN        *string         `json:"base_dn"`
	GroupBaseDN   *string         `json:"group_base_dn"`
	UserAttribute *string         `json:"user_attribute"`
	UserFilter    *string         `json:"user_filter"`
	Recheck       *int32          `json:"recheck_seconds"`
	Mappings      *[]mappingInput `json:"mappings"`
	Revision      *uint64         `json:"revision"` // as providerInput.Revision
}

func (s *server) directoryRoutes(r chi.Router) {
	withCA := r.With(rest.WithBodyLimit(rest.MaxBodyWithCA))
	r.Get(directoriesPath, s.do(s.listDirectories))
	withCA.Post(directoriesPath, s.do(s.createDirectory))
	r.Get(directoriesPath+"/{directory}", s.do(s.showDirectory))
	withCA.Patch(directoriesPath+"/{directory}", s.do(s.updateDirectory))
	r.Delete(directoriesPath+"/{directory}", s.do(s.deleteDirectory))
	r.Post(directoriesPath+"/{directory}/test", s.do(s.testDirectory))
}

// renderDirectory never includes the password.
func renderDirectory(r *http.Request, view *cluster.View, p *cluster.IdentityProvider) object {
	d, shared := p.Directory, renderProvider(r, view, p)
	body := object{
		"schema": d.Schema, "urls": d.URLs, "bind_dn": d.BindDN, "base_dn": d.BaseDN, "group_base_dn": d.GroupBaseDN,
		"user_attribute": d.UserAttribute, "user_filter": d.UserFilter, "recheck_seconds": int64(d.Recheck / time.Second),
		"fault": p.Fault, "user_faults": userFaults(view, p), "links": selfLink{v3URL(r) + directoriesPath + "/" + p.ID},
	}
	for _, field := range []string{"id", "display_name", "enabled", "domain_id", "revision", "ca_certificate", "mappings", "users"} {
		body[field] = shared[field]
	}
	return body
}

// userFaults lists the users whose entries could not be rechecked, unless they are disabled here.
func userFaults(view *cluster.View, p *cluster.IdentityProvider) []object {
	faults := []object{}
	for f := range view.FederatedUsersOf(p.ID) {
		if u, ok := view.User(f.User); ok && f.Fault != "" && !u.Disabled {
			faults = append(faults, object{"user_id": u.ID, "user_name": u.Name, "fault": f.Fault})
		}
	}
	return faults
}

func (s *server) listDirectories(w http.ResponseWriter, r *http.Request) error {
	view, err := rest.View(r, s.backend)
	if err := cmp.Or(requireRead(r, "list_directories"), err); err != nil {
		return err
	}
	all := []object{}
	for p := range view.IdentityProviders() {
		if p.Directory != nil {
			all = append(all, renderDirectory(r, view, p))
		}
	}
	rest.Reply(w, http.StatusOK, object{"directories": all})
	return nil
}

func (s *server) findDirectory(r *http.Request, id string) (*cluster.View, *cluster.IdentityProvider, error) {
	view, err := rest.View(r, s.backend)
	if err != nil {
		return nil, nil, err
	}
	if p, ok := view.IdentityProvider(id); ok && p.Directory != nil {
		return view, p, nil
	}
	return nil, nil, missing("directory", id)
}

// replyDirectory shows a directory. After a change, it also says which mappings match no group.
func (s *server) replyDirectory(w http.ResponseWriter, r *http.Request, id string, status int) error {
	view, p, err := s.findDirectory(r, id)
	if err != nil {
		return err
	}
	body := renderDirectory(r, view, p)
	if r.Method == http.MethodPost || r.Method == http.MethodPatch {
		body["warnings"] = s.mappingWarnings(r, p)
	}
	rest.Reply(w, status, object{"directory": body})
	return nil
}

func (s *server) showDirectory(w http.ResponseWriter, r *http.Request) error {
	if err := requireRead(r, "get_directory"); err != nil {
		return err
	}
	return s.replyDirectory(w, r, chi.URLParam(r, "directory"), http.StatusOK)
}

// readDirectory checks that the caller is an administrator, and reads the request's body.
func readDirectory(r *http.Request, action string) (*directoryInput, error) {
	if err := requireAdmin(r, action); err != nil {
		return nil, err
	}
	req, err := rest.DecodeStrict[struct {
		Directory *directoryInput `json:"directory"`
	}](r)
	if err == nil && req.Directory == nil {
		err = expecting("directory", "request body")
	}
	return req.Directory, err
}

func (s *server) createDirectory(w http.ResponseWriter, r *http.Request) error {
	in, err := readDirectory(r, "create_directory")
	if err != nil {
		return err
	}
	if in.ID == nil || in.URLs == nil || in.BindDN == nil || in.BindPassword == nil {
		return expecting("id, urls, bind_dn and bind_password", "directory")
	}
	view, err := rest.View(r, s.backend)
	if err != nil {
		return err
	}
	blank := &cluster.IdentityProvider{ID: *in.ID, Domain: cluster.DomainID(rest.NewHexID()), Directory: &cluster.Directory{Recheck: defaultRecheck}}
	op, err := s.changeDirectory(r, view, blank, in)
	if err != nil {
		return err
	}
	if _, err := rest.Change(r, s.backend, op); err != nil {
		return err
	}
	return s.replyDirectory(w, r, blank.ID, http.StatusCreated)
}

func (s *server) updateDirectory(w http.ResponseWriter, r *http.Request) error {
	in, err := readDirectory(r, "update_directory")
	if err != nil {
		return err
	}
	id := chi.URLParam(r, "directory")
	_, err = rest.Update(r, s.backend, func(view *cluster.View) (cluster.Op, error) {
		_, old, err := s.findDirectory(r, id)
		switch {
		case err != nil:
			return nil, err
		case in.ID != nil && *in.ID != id, in.Schema != nil && *in.Schema != old.Directory.Schema:
			return nil, cluster.Errorf(cluster.Invalid, "The name and the schema of a directory cannot be changed.")
		case in.Revision != nil && *in.Revision != old.Revision && !rest.Repeats(r, view):
			return nil, cluster.Errorf(cluster.Conflict, "Directory %s was changed in the meantime. Read it again, and repeat the change.", id)
		}
		return s.changeDirectory(r, view, old, in)
	})
	if err != nil {
		return err
	}
	return s.replyDirectory(w, r, id, http.StatusOK)
}

func (s *server) deleteDirectory(w http.ResponseWriter, r *http.Request) error {
	if err := requireAdmin(r, "delete_directory"); err != nil {
		return err
	}
	id := chi.URLParam(r, "directory")
	if _, _, err := s.findDirectory(r, id); err != nil && !s.removedBefore(r, err) {
		return err
	}
	_, err := rest.Change(r, s.backend, &cluster.DeleteIdentityProvider{ID: id})
	return s.replyDone(w, r, err)
}

// changeDirectory returns the command that changes a directory as the client wants. New settings are
// tried first. Mappings can be changed, and the directory disabled, while it is down.
func (s *server) changeDirectory(r *http.Request, view *cluster.View, old *cluster.IdentityProvider, in *directoryInput) (cluster.Op, error) {
	p := *old
	p.Directory = new(*old.Directory)
	if err := in.applySettings(p.Directory); err != nil {
		return nil, err
	}
	// The check must pass before the server is asked for what is missing.
	d, assumed := p.Directory, *p.Directory
	assumed.Schema, assumed.BaseDN, assumed.UserAttribute = cmp.Or(d.Schema, directory.LDAP), cmp.Or(d.BaseDN, "-"), cmp.Or(d.UserAttribute, "-")
	p.Directory = &assumed
	if err := (&providerInput{DisplayName: in.DisplayName, Enabled: in.Enabled, CA: in.CA, Mappings: in.Mappings}).apply(view, &p); err != nil {
		return nil, err
	}
	p.Directory = d
	before := *old.Directory
	if before.Recheck = d.Recheck; reflect.DeepEqual(&before, d) && old.CA == p.CA {
		return &cluster.PutIdentityProvider{Provider: p}, nil
	}
	err := s.askDirectory(r, &p, func(c *directory.Conn) error {
		complete, err := c.Complete()
		if err == nil {
			err = c.CheckRights()
		}
		if err == nil {
			*d = cluster.Directory(complete)
		}
		return err
	})
	if err != nil {
		return nil, cluster.Errorf(cluster.Invalid, "The directory cannot be used: %v.", err)
	}
	return &cluster.PutIdentityProvider{Provider: p}, nil
}

func (in *directoryInput) applySettings(d *cluster.Directory) error {
	if in.URLs != nil {
		known := d.URLs
		d.URLs = nil
		for _, text := range *in.URLs {
			server := strings.ToLower(strings.TrimSuffix(strings.TrimSpace(text), "/"))
			if !strings.Contains(server, "://") {
				server = "ldaps://" + server
			}
			if !slices.Contains(known, server) && in.BindPassword == nil {
				return invalid("bind_password", "Give it again when you add a server, so that it is not sent to the wrong one")
			}
			d.URLs = append(d.URLs, server)
		}
	}
	for field, text := range map[*string]*string{
		&d.Schema: in.Schema, &d.BindDN: in.BindDN, &d.BaseDN: in.BaseDN, &d.GroupBaseDN: in.GroupBaseDN,
		&d.UserAttribute: in.UserAttribute, &d.UserFilter: in.UserFilter,
	} {
		if text != nil {
			*field = strings.TrimSpace(*text)
		}
	}
	if d.UserFilter != "" && d.UserFilter[0] != '(' {
		d.UserFilter = "(" + d.UserFilter + ")"
	}
	put(&d.BindPassword, in.BindPassword)
	if in.Recheck != nil {
		d.Recheck = time.Duration(*in.Recheck) * time.Second
	}
	if err := (*directory.Settings)(d).CheckSyntax(); err != nil {
		return cluster.Errorf(cluster.Invalid, "The directory's settings are not valid: %v.", err)
	}
	return nil
}

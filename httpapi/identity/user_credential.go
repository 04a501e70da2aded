package identity

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"iter"
	"net/http"
	"strings"

	"github.com/go-chi/chi/v5"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// typeEC2 is the type of the credentials whose blob is an ec2Blob.
const typeEC2 = "ec2"

// ec2Blob is the blob of an EC2 credential. Keystone records the delegation in it. Here the record
// holds that, and a blob may only repeat it.
type ec2Blob struct {
	Access      string                `json:"access"`
	Secret      string                `json:"secret"`
	Trust       *cluster.TrustID      `json:"trust_id"`
	Application *cluster.CredentialID `json:"app_cred_id,omitempty"`
	OAuthToken  *string               `json:"access_token_id,omitempty"`
}

// ec2BlobOf reads the blob of an EC2 credential. Its errors never repeat the blob.
func ec2BlobOf(c *cluster.UserCredential) (ec2Blob, error) {
	var b ec2Blob
	switch {
	case json.Unmarshal([]byte(c.Blob), &b) != nil || b.Access == "" || b.Secret == "":
		return b, invalid("blob", "The blob of an EC2 credential must be a JSON object with the strings access and secret")
	case b.Trust != nil && *b.Trust != c.Trust, b.Application != nil && *b.Application != c.Application, b.OAuthToken != nil:
		return b, invalid("blob", "trust_id, app_cred_id and access_token_id cannot be chosen: they follow from the token that creates the credential")
	}
	return b, nil
}

func (s *server) userCredentialRoutes(r chi.Router) {
	r = r.With(s.refusing(func(c *claims) bool { return c.Key != "" }, "A token of an EC2 credential cannot manage credentials"))
	r.Get("/credentials", s.do(s.listUserCredentials))
	r.Post("/credentials", s.do(s.createUserCredential))
	r.Get("/credentials/{id}", s.do(s.showUserCredential))
	r.Patch("/credentials/{id}", s.do(s.updateUserCredential))
	r.Delete("/credentials/{id}", s.do(s.deleteUserCredential))
	r.Get(ec2Path, s.do(s.listEC2Credentials))
	r.Post(ec2Path, s.do(s.createEC2Credential))
	r.Get(ec2Path+"/{access}", s.do(s.showEC2Credential))
	r.Delete(ec2Path+"/{access}", s.do(s.deleteUserCredential))
}

// renderUserCredential shows a credential. A TOTP secret is shown only to the request that stores it.
func renderUserCredential(r *http.Request, c *cluster.UserCredential) object {
	blob := c.Blob
	if c.Type == cluster.CredentialTOTP && r.Method != http.MethodPost {
		blob = ""
	} else {
		auditSecretRead(r, c)
	}
	return withExtra(c.Attributes, object{
		"id": c.ID, "user_id": c.User, "project_id": textOrNull(c.Project), "type": c.Type, "blob": blob,
		"links": selfLink{v3URL(r) + "/credentials/" + c.ID},
	})
}

// auditSecretRead records a request that is shown the secret of another user.
func auditSecretRead(r *http.Request, c *cluster.UserCredential) {
	if rest.CallerFrom(r.Context()).User.ID != c.User {
		rest.AuditRead(r)
	}
}

// checkDelegated refuses a delegated token access to a credential that has more rights than the
// token: one of another project or, unless the caller is an administrator, of another delegation.
func checkDelegated(r *http.Request, own *claims, c *cluster.UserCredential) error {
	switch {
	case own.Trust == "" && own.Cred == "":
		// An EC2 key yields tokens for its project, so a token of one project must not reach another's.
		caller := rest.CallerFrom(r.Context())
		exempt := caller.Admin() || r.Method == http.MethodGet && mayRead(caller)
		if own.bound() && !exempt && strings.EqualFold(c.Type, typeEC2) && c.Project != own.Project {
			return cluster.Errorf(cluster.Forbidden, "A scoped token can manage only EC2 credentials of its own project.")
		}
	case c.Project != own.Project:
		return cluster.Errorf(cluster.Forbidden, "A delegated token can manage only credentials of its own project.")
	case (c.Trust != own.Trust || c.Application != own.Cred) && !rest.CallerFrom(r.Context()).Admin():
		return cluster.Errorf(cluster.Forbidden, "A delegated token can manage only the credentials that were created with it, because others may have more rights.")
	}
	return nil
}

// visibleCredentials yields the credentials that the caller may read.
func (s *server) visibleCredentials(r *http.Request) (iter.Seq[*cluster.UserCredential], error) {
	view, own, err := s.own(r)
	if err != nil {
		return nil, err
	}
	all := view.UserCredentials()
	if caller := rest.CallerFrom(r.Context()); !mayRead(caller) {
		all = view.UserCredentialsOf(caller.User.ID)
	}
	return func(yield func(*cluster.UserCredential) bool) {
		all(func(c *cluster.UserCredential) bool { return checkDelegated(r, own, c) != nil || yield(c) })
	}, nil
}

func (s *server) listUserCredentials(w http.ResponseWriter, r *http.Request) error {
	visible, err := s.visibleCredentials(r)
	if err != nil {
		return err
	}
	f := filterOf(r)
	return replyRecords(w, r, "credentials", records[*cluster.UserCredential]{
		all: visible,
		id:  func(c *cluster.UserCredential) string { return c.ID },
		selects: func(c *cluster.UserCredential) bool {
			return f.named("user_id", string(c.User)) && f.named("type", c.Type)
		},
		render: func(c *cluster.UserCredential) object { return renderUserCredential(r, c) },
	})
}

// userCredentialOf finds the credential that the path names by ID or by access key. One that the
// caller may not read does not exist.
func (s *server) userCredentialOf(r *http.Request) (*cluster.UserCredential, error) {
	view, own, err := s.own(r)
	if err != nil {
		return nil, err
	}
	name := rest.Param(r, "id")
	c, ok := view.UserCredential(name)
	if name == "" {
		name = rest.Param(r, "access")
		c, ok = view.EC2Credential(name)
		ok = ok && string(c.User) == chi.URLParam(r, "user")
	}
	if !ok || requireSelfOrRead(r, c.User, "get_credential") != nil {
		return nil, missing("credential", name)
	}
	return c, checkDelegated(r, own, c)
}

func (s *server) showUserCredential(w http.ResponseWriter, r *http.Request) error {
	c, err := s.userCredentialOf(r)
	if err != nil {
		return err
	}
	rest.Reply(w, http.StatusOK, object{"credential": renderUserCredential(r, c)})
	return nil
}

type userCredentialInput struct {
	User    *string `json:"user_id"`
	Project *string `json:"project_id"`
	Type    *string `json:"type"`
	Blob    *string `json:"blob"`

	sent
}

func (in *userCredentialInput) apply(c *cluster.UserCredential) error {
	put((*string)(&c.User), in.User)
	in.putNullable("project_id", (*string)(&c.Project), in.Project)
	put(&c.Type, in.Type)
	put(&c.Blob, in.Blob)
	return cmp.Or(checkSent("project_id", in.Project, 1, maxName), in.mergeExtra(&c.Attributes))
}

// putCredential checks a new or changed credential, completes it, and returns the command that
// stores it.
func (s *server) putCredential(r *http.Request, c cluster.UserCredential, action string) (cluster.Op, error) {
	view, own, err := s.own(r)
	if err := cmp.Or(err, requireSelfOrAdmin(r, c.User, action)); err != nil {
		return nil, err
	}
	if c.Revision == 0 && c.User == rest.CallerFrom(r.Context()).User.ID {
		c.Trust, c.Application = own.Trust, own.Cred
	}
	if err := cmp.Or(checkDelegated(r, own, &c), checkTOTPCredential(r, &c)); err != nil {
		return nil, err
	}
	if c.Access = ""; strings.EqualFold(c.Type, typeEC2) {
		blob, err := ec2BlobOf(&c)
		trust, delegated := view.Trust(c.Trust)
		switch {
		case own.restricted(view):
			return nil, cluster.Errorf(cluster.Forbidden, "Using method 'application_credential' is not allowed for managing additional credentials.")
		case delegated && trust.Limited:
			return nil, cluster.Errorf(cluster.Forbidden, "A trust with remaining_uses cannot have EC2 credentials, because they give any number of tokens.")
		case c.Project == "":
			return nil, expecting("project_id", "credential")
		case err != nil:
			return nil, err
		}
		sum := sha256.Sum256([]byte(blob.Access))
		c.Access, c.ID = blob.Access, cmp.Or(c.ID, hex.EncodeToString(sum[:])) // the ID that Keystone gives it
	}
	c.ID = cmp.Or(c.ID, rest.NewHexID())
	return &cluster.PutUserCredential{Credential: c}, nil
}

// storeCredential proposes the command that decide returns, and returns the stored credential.
func (s *server) storeCredential(r *http.Request, decide func(*cluster.View) (cluster.Op, error)) (*cluster.UserCredential, error) {
	res, err := rest.Update(r, s.backend, decide)
	if err != nil {
		return nil, err
	}
	view, own, err := s.own(r)
	if err != nil {
		return nil, err
	}
	c, ok := view.UserCredential(made(res, ""))
	if !ok || requireSelfOrAdmin(r, c.User, "get_credential") != nil {
		return nil, missing("credential", made(res, ""))
	}
	return c, checkDelegated(r, own, c) // a repeated request may have come with another token
}

func (s *server) createUserCredential(w http.ResponseWriter, r *http.Request) error {
	in, err := readInput[userCredentialInput](r, "credential")
	if err != nil {
		return err
	}
	var c cluster.UserCredential
	if err := cmp.Or(in.require("credential", "user_id", "type", "blob"), in.apply(&c)); err != nil {
		return err
	}
	stored, err := s.storeCredential(r, func(*cluster.View) (cluster.Op, error) { return s.putCredential(r, c, "create_credential") })
	if err != nil {
		return err
	}
	rest.Reply(w, http.StatusCreated, object{"credential": renderUserCredential(r, stored)})
	return nil
}

func (s *server) updateUserCredential(w http.ResponseWriter, r *http.Request) error {
	const action = "update_credential"
	in, err := readInput[userCredentialInput](r, "credential")
	if err != nil {
		return err
	}
	stored, err := s.storeCredential(r, func(*cluster.View) (cluster.Op, error) {
		old, err := s.userCredentialOf(r)
		if err != nil {
			return nil, err
		}
		c := *old
		if err := cmp.Or(requireSelfOrAdmin(r, old.User, action), in.checkIDStays(c.ID), in.apply(&c)); err != nil {
			return nil, err
		}
		if old.Type == cluster.CredentialTOTP && (c.Type != old.Type || c.User != old.User) { // That would reveal the secret.
			return nil, cluster.Errorf(cluster.Invalid, "The type and the user of a TOTP credential cannot be changed.")
		}
		return s.putCredential(r, c, action)
	})
	if err != nil {
		return err
	}
	rest.Reply(w, http.StatusOK, object{"credential": renderUserCredential(r, stored)})
	return nil
}

func (s *server) deleteUserCredential(w http.ResponseWriter, r *http.Request) error {
	c, err := s.userCredentialOf(r)
	if err == nil {
		err = cmp.Or(requireSelfOrAdmin(r, c.User, "delete_credential"), checkMayChangeSecret(r, c))
	}
	if err == nil {
		_, err = rest.Change(r, s.backend, &cluster.DeleteUserCredential{ID: c.ID})
	}
	return s.replyDone(w, r, err)
}

package identity

import (
	"cmp"
	"encoding/json"
	"net/http"
	"net/url"

	"github.com/go-chi/chi/v5"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

const (
	ec2Path   = "/users/{user}/credentials/OS-EC2"
	methodEC2 = "ec2credential"
)

type ec2Body struct {
	User    cluster.UserID    `json:"user_id"`
	Project cluster.ProjectID `json:"tenant_id"`
	Access  string            `json:"access"`
	Secret  string            `json:"secret"`
	Trust   *string           `json:"trust_id"`
	Links   selfLink          `json:"links"`
}

func renderEC2Credential(r *http.Request, c *cluster.UserCredential) ec2Body {
	auditSecretRead(r, c)
	blob, _ := ec2BlobOf(c) // it was checked when it was stored
	return ec2Body{
		User: c.User, Project: c.Project, Access: c.Access, Secret: blob.Secret, Trust: rest.OrNull(string(c.Trust)),
		Links: selfLink{v3URL(r) + "/users/" + string(c.User) + "/credentials/OS-EC2/" + url.PathEscape(c.Access)},
	}
}

func (s *server) listEC2Credentials(w http.ResponseWriter, r *http.Request) error {
	user := cluster.UserID(chi.URLParam(r, "user"))
	view, err := rest.View(r, s.backend)
	if err := cmp.Or(requireSelfOrRead(r, user, "ec2_list_credentials"), err); err != nil {
		return err
	}
	if _, ok := view.User(user); !ok {
		return missing("user", string(user))
	}
	visible, err := s.visibleCredentials(r)
	if err != nil {
		return err
	}
	var all []ec2Body
	for c := range visible {
		if c.User == user && c.Access != "" {
			all = append(all, renderEC2Credential(r, c))
		}
	}
	return replyList(w, r, "credentials", all, func(b ec2Body) string { return b.Access })
}

func (s *server) showEC2Credential(w http.ResponseWriter, r *http.Request) error {
	c, err := s.userCredentialOf(r)
	if err != nil {
		return err
	}
	rest.Reply(w, http.StatusOK, object{"credential": renderEC2Credential(r, c)})
	return nil
}

func (s *server) createEC2Credential(w http.ResponseWriter, r *http.Request) error {
	req, err := rest.Decode[struct {
		Project cluster.ProjectID `json:"tenant_id"`
	}](r)
	if err != nil {
		return err
	}
	if req.Project == "" {
		return expecting("tenant_id", "request body")
	}
	blob, _ := json.Marshal(ec2Blob{Access: rest.NewHexID(), Secret: rest.NewHexID()}) // strings always encode
	c := cluster.UserCredential{User: cluster.UserID(chi.URLParam(r, "user")), Project: req.Project, Type: typeEC2, Blob: string(blob)}
	stored, err := s.storeCredential(r, func(*cluster.View) (cluster.Op, error) { return s.putCredential(r, c, "ec2_create_credential") })
	if err != nil {
		return err
	}
	rest.Reply(w, http.StatusCreated, object{"credential": renderEC2Credential(r, stored)})
	return nil
}

func (s *server) signatureRoutes(r chi.Router) {
	r.Post("/ec2tokens", s.do(s.ec2Token))
	r.Post("/s3tokens", s.do(s.s3Token))
}

// ec2Token gives a service a token of the user who signed an EC2 request.
func (s *server) ec2Token(w http.ResponseWriter, r *http.Request) error {
	view, c, h, err := s.signer(r, "ec2tokens_validate", (*signedRequest).checkEC2)
	if err != nil {
		return err
	}
	token, err := s.tokens.sign(view, c)
	if err != nil {
		return err
	}
	w.Header().Set(subjectHeader, token)
	rest.Reply(w, http.StatusOK, object{"token": s.renderToken(r, view, c, h)})
	return nil
}

// s3Token tells a service who signed an S3 request. It returns no token, because the signed text
// may be that of a presigned URL, which is public.
func (s *server) s3Token(w http.ResponseWriter, r *http.Request) error {
	view, c, h, err := s.signer(r, "s3tokens_validate", (*signedRequest).checkS3)
	if err != nil {
		return err
	}
	rest.Reply(w, http.StatusOK, object{"token": s.renderToken(r, view, c, h)})
	return nil
}

// signer checks a signed request that a service forwards, and returns the claims of a token for the
// credential that signed it.
func (s *server) signer(r *http.Request, action string, check func(*signedRequest, string) error) (*cluster.View, *claims, *cluster.Access, error) {
	if caller := rest.CallerFrom(r.Context()); !caller.Admin() && !caller.Has(rest.RoleService) {
		return nil, nil, nil, forbid(action)
	}
	body, err := rest.Decode[struct {
		Credentials *signedRequest `json:"credentials"`
		Credential  *signedRequest `json:"credential"`
		Legacy      *signedRequest `json:"ec2Credentials"`
	}](r)
	if err != nil {
		return nil, nil, nil, err
	}
	view, err := rest.View(r, s.backend)
	if err != nil {
		return nil, nil, nil, err
	}
	req := cmp.Or(body.Credentials, body.Credential, body.Legacy, &signedRequest{})
	if req.Access == "" || req.Signature == "" {
		return nil, nil, nil, refuse("EC2 access key or signature is missing")
	}
	key, ok := view.EC2Credential(req.Access)
	if !ok {
		return nil, nil, nil, cluster.Errorf(cluster.NotFound, "EC2 access key not found.")
	}
	blob, err := ec2BlobOf(key)
	if err := cmp.Or(err, check(req, blob.Secret), req.checkTime(now(view).Std())); err != nil {
		return nil, nil, nil, err
	}
	c := s.newClaims(view, key.User, []string{methodEC2})
	c.Project, c.Key = key.Project, key.ID
	if t, ok := view.Trust(key.Trust); ok {
		c.User = t.Trustee
		c.expireBy(t.Expires)
	}
	if cred, ok := view.Credential(key.Application); ok {
		if len(cred.AccessRules) > 0 && action == "s3tokens_validate" {
			return nil, nil, nil, refuse("S3 services do not enforce the access rules of the EC2 credential's application credential")
		}
		c.expireBy(cred.Expires)
	}
	c.Trust, c.Cred = key.Trust, key.Application
	h, err := hold(view, c, c.Issued)
	return view, c, h, err
}

package keymanager

import (
	"cmp"
	"encoding/base64"
	"mime"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

var contentTypes = []string{"text/plain", "application/octet-stream", "application/pkcs8", "application/pkix-cert"}

var errTooLarge = cluster.Errorf(cluster.TooLarge, "The payload of a secret has at most %d bytes.", cluster.MaxSecretBytes)

func findSecret(v *cluster.View, project cluster.ProjectID, id string) (*cluster.Secret, error) {
	if s, ok := v.Secret(id); ok && s.Project == project && !s.ExpiredAt(now()) {
		return s, nil
	}
	return nil, cluster.Errorf(cluster.NotFound, "Secret not found.")
}

func (c *call) secret() (*cluster.Secret, error) {
	return findSecret(c.view, c.caller.ProjectID(), rest.Param(c.Request, "id"))
}

func (c *call) renderSecret(s *cluster.Secret) object {
	o := withHeader(s.SecretHeader, object{
		"secret_ref": c.ref("secret", s.ID), "secret_type": s.Type, "expiration": nil,
		"algorithm": orNull(s.Algorithm), "mode": orNull(s.Mode), "bit_length": orNull(s.Bits),
	})
	if s.Expires != 0 {
		o["expiration"] = s.Expires.Std().Format(timeLayout)
	}
	if len(s.Payload) > 0 {
		o["content_types"] = object{"default": s.ContentType}
	}
	return o
}

func listSecrets(c *call) error {
	var items []object
	for s := range c.view.SecretsOf(c.caller.ProjectID()) {
		if !s.ExpiredAt(now()) {
			items = append(items, c.renderSecret(s))
		}
	}
	return c.replyPage("secret", items, secretFilters)
}

func showSecret(c *call) error {
	s, err := c.secret()
	if err == nil {
		rest.Reply(c.w, http.StatusOK, c.renderSecret(s))
	}
	return err
}

func showPayload(c *call) error {
	rest.AuditRead(c.Request)
	s, err := c.secret()
	if err := cmp.Or(err, c.caller.RequireMember()); err != nil {
		return err
	}
	if len(s.Payload) == 0 {
		return cluster.Errorf(cluster.NotFound, "The secret has no payload.")
	}
	c.w.Header().Set("Content-Type", s.ContentType)
	c.w.Header().Set("Cache-Control", "no-store")
	c.w.Header().Set("X-Content-Type-Options", "nosniff")
	_, _ = c.w.Write(s.Payload) // if it fails, the client is gone
	return nil
}

// decodePayload returns the media type and the bytes of a payload.
func decodePayload(contentType, encoding string, data []byte) (_ string, payload []byte, err error) {
	media, _, _ := mime.ParseMediaType(contentType)
	switch payload = data; {
	case !slices.Contains(contentTypes, media):
		return "", nil, cluster.Errorf(cluster.Invalid, "The content type of a payload must be one of %s.", strings.Join(contentTypes, ", "))
	case encoding == "base64":
		payload, err = base64.StdEncoding.DecodeString(string(data))
	case encoding != "":
		return "", nil, cluster.Errorf(cluster.Invalid, "The only encoding of a payload is base64.")
	}
	switch {
	case err != nil || len(payload) == 0:
		return "", nil, cluster.Errorf(cluster.Invalid, "The payload is empty, or is not valid base64.")
	case len(payload) > cluster.MaxSecretBytes:
		return "", nil, errTooLarge
	}
	return media, payload, nil
}

// isoTime reads an ISO 8601 time, which is in UTC unless it has an offset.
func isoTime(text string) (time.Time, bool) {
	for _, layout := range []string{time.RFC3339, timeLayout, time.DateTime, time.DateOnly} {
		if t, err := time.Parse(layout, text); err == nil {
			return t, true
		}
	}
	return time.Time{}, false
}

func parseExpiry(text string) (cluster.Time, error) {
	if t, ok := isoTime(text); ok && t.After(time.Now()) && t.Year() < 2200 {
		return cluster.At(t), nil
	}
	return 0, cluster.Errorf(cluster.Invalid, "expiration must be an ISO 8601 time in the future, before the year 2200.")
}

func createSecret(c *call) error {
	in, err := rest.Decode[struct {
		Name, Algorithm, Mode, Expiration string
		Payload                           *string
		Bits                              int    `json:"bit_length"`
		Type                              string `json:"secret_type"`
		ContentType                       string `json:"payload_content_type"`
		Encoding                          string `json:"payload_content_encoding"`
	}](c.Request)
	s := cluster.Secret{
		ID: rest.NewUUID(), Project: c.caller.ProjectID(), Algorithm: in.Algorithm, Mode: in.Mode, Bits: in.Bits,
		SecretHeader: cluster.SecretHeader{Name: strings.TrimSpace(in.Name), Type: cmp.Or(in.Type, "opaque"), Creator: c.caller.User.ID},
	}
	if err == nil && in.Expiration != "" {
		s.Expires, err = parseExpiry(in.Expiration)
	}
	if err == nil && in.Payload != nil {
		s.ContentType, s.Payload, err = decodePayload(in.ContentType, in.Encoding, []byte(strings.TrimSpace(*in.Payload)))
	}
	if err != nil {
		return err
	}
	return c.create("secret", &cluster.CreateSecret{Secret: s})
}

func setPayload(c *call) error {
	s, err := c.secret()
	if err != nil {
		return err
	}
	data, err := rest.ReadBytes(c.Request, 2*cluster.MaxSecretBytes)
	if err != nil {
		return err
	}
	op := &cluster.SetSecretPayload{ID: s.ID}
	if op.ContentType, op.Payload, err = decodePayload(c.Header.Get("Content-Type"), c.Header.Get("Content-Encoding"), data); err != nil {
		return err
	}
	return c.change(op)
}

func deleteSecret(c *call) error {
	s, err := c.secret()
	if err != nil {
		return err
	}
	return c.change(&cluster.DeleteSecret{ID: s.ID})
}

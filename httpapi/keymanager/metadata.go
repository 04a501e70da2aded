package keymanager

import (
	"maps"
	"net/http"
	"strings"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/internal/lazyregexp"
)

var metadataKey = lazyregexp.New(`^[A-Za-z0-9_-]+$`)

var errNoMetadataKey = cluster.Errorf(cluster.NotFound, "Secret metadata not found.")

type metadataItem struct {
	Key   string  `json:"key"`
	Value *string `json:"value"`
}

// ofSecret finds the secret of the path for a handler.
func ofSecret(serve func(*call, *cluster.Secret) error) func(*call) error {
	return func(c *call) error {
		s, err := c.secret()
		if err != nil {
			return err
		}
		return serve(c, s)
	}
}

// pathKey returns the key that the path names. As in Barbican, keys are stored in lower case.
func (c *call) pathKey() string { return strings.ToLower(rest.Param(c.Request, "key")) }

// changeMetadata commits op with the given keys to set, and replies. reply may be nil.
func (c *call) changeMetadata(op cluster.ChangeSecretMetadata, set map[string]string, status int, reply any) error {
	op.Set = map[string]string{}
	for key, value := range set {
		if _, twice := op.Set[strings.ToLower(key)]; twice || !metadataKey.MatchString(key) {
			return cluster.Errorf(cluster.Invalid, "The key %.64q must be unique in any case, and consist of ASCII letters, digits, - and _.", key)
		}
		op.Set[strings.ToLower(key)] = value
	}
	if reply == nil {
		return c.change(&op)
	}
	_, err := c.propose(&op)
	if err == nil {
		rest.Reply(c.w, status, reply)
	}
	return err
}

func showMetadata(c *call, s *cluster.Secret) error {
	all := map[string]string{}
	maps.Copy(all, s.Metadata)
	rest.Reply(c.w, http.StatusOK, object{"metadata": all})
	return nil
}

func replaceMetadata(c *call, s *cluster.Secret) error {
	in, err := rest.Decode[struct{ Metadata map[string]string }](c.Request)
	if err != nil {
		return err
	}
	if in.Metadata == nil {
		return cluster.Errorf(cluster.Invalid, "metadata is required. An empty object removes all keys.")
	}
	reply := object{"metadata_ref": c.ref("secret", s.ID) + "/metadata"}
	return c.changeMetadata(cluster.ChangeSecretMetadata{ID: s.ID, Clear: true}, in.Metadata, http.StatusCreated, reply)
}

func showMetadataKey(c *call, s *cluster.Secret) error {
	value, ok := s.Metadata[c.pathKey()]
	if !ok {
		return errNoMetadataKey
	}
	rest.Reply(c.w, http.StatusOK, metadataItem{c.pathKey(), &value})
	return nil
}

func (c *call) metadataItem() (metadataItem, error) {
	in, err := rest.DecodeStrict[metadataItem](c.Request)
	if err == nil && (in.Key == "" || in.Value == nil) {
		err = cluster.Errorf(cluster.Invalid, "key and value are required.")
	}
	in.Key = strings.ToLower(in.Key)
	return in, err
}

func addMetadataKey(c *call, s *cluster.Secret) error {
	in, err := c.metadataItem()
	if err != nil {
		return err
	}
	if _, exists := s.Metadata[in.Key]; exists && !rest.Repeats(c.Request, c.view) {
		return cluster.Errorf(cluster.Conflict, "The secret's metadata already has the key %q.", in.Key)
	}
	return c.changeMetadata(cluster.ChangeSecretMetadata{ID: s.ID}, map[string]string{in.Key: *in.Value}, http.StatusCreated, in)
}

func updateMetadataKey(c *call, s *cluster.Secret) error {
	in, err := c.metadataItem()
	switch _, exists := s.Metadata[c.pathKey()]; {
	case err != nil:
		return err
	case !exists:
		return errNoMetadataKey
	case in.Key != c.pathKey():
		return cluster.Errorf(cluster.Conflict, "The key in the body differs from the one in the URL.")
	}
	return c.changeMetadata(cluster.ChangeSecretMetadata{ID: s.ID}, map[string]string{in.Key: *in.Value}, http.StatusOK, in)
}

func deleteMetadataKey(c *call, s *cluster.Secret) error {
	return c.changeMetadata(cluster.ChangeSecretMetadata{ID: s.ID, Remove: c.pathKey()}, nil, http.StatusNoContent, nil)
}

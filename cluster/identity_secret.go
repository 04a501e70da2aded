package cluster

import (
	"iter"
	"maps"
	"slices"

	"github.com/tidwall/btree"
)

// SecretHeader is what secrets and their containers have in common.
type SecretHeader struct {
	Name    string `json:"name,omitempty"`
	Type    string `json:"type"`
	Creator UserID `json:"creator,omitempty"`
	Created Time   `json:"created,omitempty"`
	Updated Time   `json:"updated,omitempty"`
}

// Secret is a project's data in Barbican's API, such as a certificate with its key.
type Secret struct {
	ID      string    `json:"id"`
	Project ProjectID `json:"project"`
	SecretHeader

	// These describe the payload, and have no effect.
	Algorithm string `json:"algorithm,omitempty"`
	Mode      string `json:"mode,omitempty"`
	Bits      int    `json:"bits,omitempty"`

	Expires     Time   `json:"expires,omitempty"` // 0: never
	ContentType string `json:"content_type,omitempty"`
	Payload     []byte `json:"payload,omitempty"` // never logged; it can be set once

	Metadata map[string]string `json:"metadata,omitempty"` // only ChangeSecretMetadata sets it
}

// SecretContainer names secrets that belong together.
type SecretContainer struct {
	ID      string    `json:"id"`
	Project ProjectID `json:"project"`
	SecretHeader
	Entries []ContainedSecret `json:"entries,omitempty"` // a secret may have been deleted since
}

// ContainedSecret is a secret with its name in a container.
type ContainedSecret struct {
	Name   string `json:"name,omitempty"`
	Secret string `json:"secret"`
}

// The limits of secrets.
const (
	MaxSecretBytes = 32 << 10

	maxSecrets          = 16_384 // in the cluster, and as many containers
	maxContainedSecrets = 64
	maxSecretMetadata   = 64

	QuotaSecrets          QuotaName = "secrets"
	QuotaSecretContainers QuotaName = "containers"
)

// CreateSecret stores a new secret. It first removes the project's expired ones.
type CreateSecret struct {
	Secret Secret `json:"secret"`
}

// SetSecretPayload completes a secret that was created without a payload.
type SetSecretPayload struct {
	ID          string `json:"id"`
	ContentType string `json:"content_type"`
	Payload     []byte `json:"payload"`
}

// ChangeSecretMetadata removes keys from a secret's metadata, and then sets others.
type ChangeSecretMetadata struct {
	ID     string            `json:"id"`
	Clear  bool              `json:"clear,omitempty"` // removes all keys
	Remove string            `json:"remove,omitempty"`
	Set    map[string]string `json:"set,omitempty"`
}

// DeleteSecret removes a secret.
type DeleteSecret struct {
	ID string `json:"id"`
}

// CreateSecretContainer stores a new container of its project's secrets.
type CreateSecretContainer struct {
	Container SecretContainer `json:"container"`
}

// DeleteSecretContainer removes a container. Its secrets stay.
type DeleteSecretContainer struct {
	ID string `json:"id"`
}

// Kind implements Op.
func (*CreateSecret) Kind() Kind          { return 570 }
func (*SetSecretPayload) Kind() Kind      { return 571 }
func (*ChangeSecretMetadata) Kind() Kind  { return 575 }
func (*DeleteSecret) Kind() Kind          { return 572 }
func (*CreateSecretContainer) Kind() Kind { return 573 }
func (*DeleteSecretContainer) Kind() Kind { return 574 }

// secretTables holds secrets and their containers.
type secretTables struct {
	secrets            btree.Map[string, *Secret]
	secretsOf          btree.Map[string, string] // project, secret
	secretContainers   btree.Map[string, *SecretContainer]
	secretContainersOf btree.Map[string, string] // project, container
}

func (secretTables) commands() []commandDef {
	return []commandDef{
		op("CreateSecret", transactional(identityState.createSecret)).
			guards(commandSet15, keepsCopies, noServer),
		op("SetSecretPayload", identityState.setSecretPayload).
			guards(commandSet15, keepsCopies, noServer),
		op("DeleteSecret", identityState.deleteSecret).
			guards(commandSet15, keepsCopies, noServer),
		op("CreateSecretContainer", identityState.createSecretContainer).
			guards(commandSet15, keepsCopies, noServer),
		op("DeleteSecretContainer", identityState.deleteSecretContainer).
			guards(commandSet15, keepsCopies, noServer),
		op("ChangeSecretMetadata", identityState.changeSecretMetadata).
			guards(commandSet16, keepsCopies, noServer),
	}
}

func (secretTables) tables() []tableDef {
	return []tableDef{
		stored(202, func(t *tables) *btree.Map[string, *Secret] { return &t.secrets }, identityState.putSecret),
		stored(203, func(t *tables) *btree.Map[string, *SecretContainer] { return &t.secretContainers }, identityState.putSecretContainer),
		derived("secrets of projects", func(t *tables) *btree.Map[string, string] { return &t.secretsOf }),
		derived("secret containers of projects", func(t *tables) *btree.Map[string, string] { return &t.secretContainersOf }),
	}
}

// ExpiredAt reports whether the secret counts as deleted at a time.
func (x *Secret) ExpiredAt(now Time) bool { return x.Expires != 0 && x.Expires <= now }

// Secret finds a secret by ID. It may have expired.
func (v *View) Secret(id string) (*Secret, bool) { return tablesOf(v).secrets.Get(id) }

// SecretsOf yields the secrets of a project, by ID. Some may have expired.
func (v *View) SecretsOf(p ProjectID) iter.Seq[*Secret] { return tablesOf(v).secretsIn(p) }

// SecretContainer finds a container by ID.
func (v *View) SecretContainer(id string) (*SecretContainer, bool) {
	return tablesOf(v).secretContainers.Get(id)
}

// SecretContainersOf yields the containers of a project, by ID.
func (v *View) SecretContainersOf(p ProjectID) iter.Seq[*SecretContainer] {
	return tablesOf(v).secretContainersIn(p)
}

func (t *tables) secretsIn(p ProjectID) iter.Seq[*Secret] {
	return resolved(&t.secretsOf, &t.secrets, string(p)+sep)
}

func (t *tables) secretContainersIn(p ProjectID) iter.Seq[*SecretContainer] {
	return resolved(&t.secretContainersOf, &t.secretContainers, string(p)+sep)
}

func (s identityState) putSecret(x *Secret) {
	s.t.secrets.Set(x.ID, x)
	s.t.secretsOf.Set(key(string(x.Project), x.ID), x.ID)
}

func (s identityState) dropSecret(x *Secret) {
	s.t.secrets.Delete(x.ID)
	s.t.secretsOf.Delete(key(string(x.Project), x.ID))
}

func (s identityState) putSecretContainer(c *SecretContainer) {
	s.t.secretContainers.Set(c.ID, c)
	s.t.secretContainersOf.Set(key(string(c.Project), c.ID), c.ID)
}

func (s identityState) dropSecretContainer(c *SecretContainer) {
	s.t.secretContainers.Delete(c.ID)
	s.t.secretContainersOf.Delete(key(string(c.Project), c.ID))
}

func (s identityState) dropSecretsOf(p ProjectID) {
	for _, x := range collect(s.t.secretsIn(p)) {
		s.dropSecret(x)
	}
	for _, c := range collect(s.t.secretContainersIn(p)) {
		s.dropSecretContainer(c)
	}
}

func (s identityState) checkSecretQuota(p ProjectID, name QuotaName, used int) *Error {
	if s.quota().exceeds(p, name, int64(used), 1) {
		return Errorf(OverQuota, "Quota reached for project %s. Only %d %s are allowed.", p, s.t.limit(p, name), name)
	}
	return nil
}

func checkPayload(contentType string, payload []byte) *Error {
	if len(payload) > MaxSecretBytes {
		return Errorf(TooLarge, "The payload of a secret has at most %d bytes.", MaxSecretBytes)
	}
	return checkText("payload_content_type", contentType)
}

func (s identityState) createSecret(o *CreateSecret) ([]string, *Error) {
	x := o.Secret
	for _, old := range collect(s.t.secretsIn(x.Project)) {
		if old.ExpiredAt(s.t.meta.Time) {
			s.dropSecret(old)
		}
	}
	_, exists := s.t.secrets.Get(x.ID)
	if err := firstOf(
		checkID("Secret", x.ID),
		checkOptionalID("User", x.Creator),
		checkText("name", x.Name),
		oneOf("secret_type", x.Type, "opaque", "symmetric", "passphrase", "private", "public", "certificate"),
		checkText("algorithm", x.Algorithm),
		checkText("mode", x.Mode),
		checkAmount("bit_length", int64(x.Bits), 0, 1<<15-1),
		checkPayload(x.ContentType, x.Payload),
		revised("Secret", x.ID, 0, 0, exists),
		s.checkProjectIs(x.Project),
		s.checkSecretQuota(x.Project, QuotaSecrets, len(collect(s.t.secretsIn(x.Project)))),
		checkCount("secrets", false, s.t.secrets.Len(), maxSecrets),
	); err != nil {
		return nil, err
	}
	x.Created, x.Updated, x.Metadata = s.t.meta.Time, s.t.meta.Time, nil
	s.putSecret(&x)
	return []string{x.ID}, nil
}

func (s identityState) setSecretPayload(o *SetSecretPayload) ([]string, *Error) {
	if err := checkPayload(o.ContentType, o.Payload); err != nil {
		return nil, err
	}
	old, ok := s.t.secrets.Get(o.ID)
	if !ok {
		return nil, notFound("secret", o.ID)
	}
	if len(old.Payload) > 0 {
		return nil, Errorf(Conflict, "Secret already has data, cannot modify it.")
	}
	x := *old
	x.ContentType, x.Payload, x.Updated = o.ContentType, o.Payload, s.t.meta.Time
	s.putSecret(&x)
	return []string{x.ID}, nil
}

func (s identityState) changeSecretMetadata(o *ChangeSecretMetadata) ([]string, *Error) {
	old, ok := s.t.secrets.Get(o.ID)
	if !ok {
		return nil, notFound("secret", o.ID)
	}
	x := *old
	if x.Metadata = map[string]string{}; !o.Clear {
		maps.Copy(x.Metadata, old.Metadata)
	}
	delete(x.Metadata, o.Remove)
	maps.Copy(x.Metadata, o.Set)
	if err := checkMap("metadata", x.Metadata, maxSecretMetadata, maxText); err != nil {
		return nil, err
	}
	if len(x.Metadata) == 0 {
		x.Metadata = nil // as a snapshot restores it
	}
	s.putSecret(&x)
	return []string{x.ID}, nil
}

func (s identityState) deleteSecret(o *DeleteSecret) ([]string, *Error) {
	x, ok := s.t.secrets.Get(o.ID)
	if !ok {
		return nil, notFound("secret", o.ID)
	}
	s.dropSecret(x)
	return []string{o.ID}, nil
}

func (s identityState) createSecretContainer(o *CreateSecretContainer) ([]string, *Error) {
	c := o.Container
	_, exists := s.t.secretContainers.Get(c.ID)
	if err := firstOf(
		checkID("Container", c.ID),
		checkOptionalID("User", c.Creator),
		checkText("name", c.Name),
		oneOf("type", c.Type, "generic", "rsa", "certificate"),
		checkAmount("The number of secret_refs", int64(len(c.Entries)), 0, maxContainedSecrets),
		revised("Container", c.ID, 0, 0, exists),
		s.checkProjectIs(c.Project),
		s.checkSecretQuota(c.Project, QuotaSecretContainers, len(collect(s.t.secretContainersIn(c.Project)))),
		checkCount("containers of secrets", false, s.t.secretContainers.Len(), maxSecrets),
	); err != nil {
		return nil, err
	}
	for i, e := range c.Entries {
		if x, ok := s.t.secrets.Get(e.Secret); !ok || x.Project != c.Project || x.ExpiredAt(s.t.meta.Time) {
			return nil, Errorf(NotFound, "Secret provided for %.64q doesn't exist.", e.Name)
		}
		if slices.ContainsFunc(c.Entries[:i], func(o ContainedSecret) bool { return o.Name == e.Name || o.Secret == e.Secret }) {
			return nil, Errorf(Invalid, "Duplicate names or secrets are not allowed in secret_refs.")
		}
		if err := checkText("A name in secret_refs", e.Name); err != nil {
			return nil, err
		}
	}
	c.Created, c.Updated = s.t.meta.Time, s.t.meta.Time
	s.putSecretContainer(&c)
	return []string{c.ID}, nil
}

func (s identityState) deleteSecretContainer(o *DeleteSecretContainer) ([]string, *Error) {
	c, ok := s.t.secretContainers.Get(o.ID)
	if !ok {
		return nil, notFound("container", o.ID)
	}
	s.dropSecretContainer(c)
	return []string{o.ID}, nil
}

// secrets checks that each secret and each container has its project.
func (c *verifier) secrets() {
	t := tablesOf(c.v)
	owned := func(id string, p ProjectID) {
		if _, ok := t.projects.Get(p); !ok {
			c.fail("secret or container %s belongs to project %s, which does not exist", id, p)
		}
	}
	for x := range values(&t.secrets) {
		owned(x.ID, x.Project)
	}
	for x := range values(&t.secretContainers) {
		owned(x.ID, x.Project)
	}
}

package cluster

import "time"

// ConsoleKind is a type of guest console, as Nova's API names it.
type ConsoleKind string

// The consoles that are offered.
const (
	ConsoleNoVNC  ConsoleKind = "novnc"  // the screen, for noVNC: RFB in a websocket
	ConsoleSerial ConsoleKind = "serial" // the first serial port, in a websocket
)

// ConsoleToken lets its holder connect once to an instance's console, through any node. The state
// stores only the token's hash, so a snapshot does not reveal a usable token.
type ConsoleToken struct {
	Hash     Hash        `json:"hash"` // SHA-256 of the token, which is random: a slow hash would add nothing
	Instance InstanceID  `json:"instance"`
	Epoch    uint64      `json:"epoch"` // of the instance: a token does not follow it to another node
	Kind     ConsoleKind `json:"kind"`
	Project  ProjectID   `json:"project,omitempty"` // that the asker acted in
	Domain   DomainID    `json:"domain,omitempty"`  // the same; neither: in the whole system
	User     UserID      `json:"user"`
	Asked    TokenID     `json:"asked,omitempty"` // the API token that it was asked for with
	Created  Time        `json:"created"`
	Expires  Time        `json:"expires"`
	Used     bool        `json:"used,omitempty"`  // a session is, or was, open with it
	Trust    TrustID     `json:"trust,omitempty"` // that the API token was issued for

	// Credential is the application credential that the API token was issued for, if any.
	Credential CredentialID `json:"credential,omitempty"`

	// Login is that of the API token. If it is set, it alone decides about the requester's access.
	Login *Login `json:"login,omitempty"`
}

// Limits of console tokens.
const (
	// maxConsoleLife is the longest life that a console token may have.
	maxConsoleLife = 24 * time.Hour

	// maxConsoleTokens is how many of an instance's are kept. A new one takes the place of the oldest.
	maxConsoleTokens = 128
)

// AddConsoleToken makes a console token. The instance has to be on a node (Conflict).
type AddConsoleToken struct {
	Token ConsoleToken  `json:"token"` // Epoch, Created, Expires and Used are filled in
	Life  time.Duration `json:"life"`
}

// UseConsoleToken consumes a token. If several callers try, on any nodes, only one succeeds. It is
// refused with Unauthorized if the token is unknown, expired or used, and with Forbidden if its
// requester has lost access to the console.
type UseConsoleToken struct {
	Hash Hash `json:"hash"`
}

// RecordAction adds an already finished action, such as a password change, to an instance's
// history. It is refused with Conflict while the instance has a task.
type RecordAction struct {
	Instance InstanceID `json:"instance"`
	Request  string     `json:"request"`
	Project  ProjectID  `json:"project,omitempty"`
	User     UserID     `json:"user"`
	Action   string     `json:"action"`            // Nova's name, e.g. changePassword
	Event    string     `json:"event"`             // Nova's name of the step, e.g. compute_set_admin_password
	Failure  string     `json:"failure,omitempty"` // why it failed; "": it succeeded
}

// Kind implements Op.
func (*RecordAction) Kind() Kind    { return 132 }
func (*AddConsoleToken) Kind() Kind { return 130 }
func (*UseConsoleToken) Kind() Kind { return 131 }

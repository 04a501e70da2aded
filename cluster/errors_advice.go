package cluster

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
)

// Advice is what Kilonova's own clients show for a refusal. OpenStack's clients show only the
// message, so that has OpenStack's wording and names the command or flag that helps.
//
// Advice is sent between nodes but not stored, so it may change without a version gate. It is
// missing if an earlier release refused the request, or if the result comes from a snapshot.
type Advice struct {
	// Plain is the message without OpenStack's wording, commands and flags, or "" if it has none.
	Plain string `json:"plain,omitempty"`

	// Remedy is the action that helps, and Target the ID of its object.
	Remedy Remedy `json:"remedy,omitempty"`
	Target string `json:"target,omitempty"`
}

// Remedy names an action that cures a refusal or a finding of the status. Remedies are sent to peers
// and clients, so their text must not change. One table in httpapi/rest has their commands.
type Remedy string

// The remedies of refusals. A comment names the object.
const (
	RemedyAddTarget      Remedy = "add_target"
	RemedyAddOffSite     Remedy = "add_off_site"
	RemedyStartCluster   Remedy = "start_cluster"
	RemedyConfirmDead    Remedy = "confirm_dead"    // a node
	RemedyReplaceNode    Remedy = "replace_node"    // a node
	RemedyRecoverServer  Remedy = "recover_server"  // a server
	RemedyCancelRestore  Remedy = "cancel_restore"  // a server
	RemedyRestoreDeleted Remedy = "restore_deleted" // a server in the recycle bin
	RemedyEraseDeleted   Remedy = "erase_deleted"   // a server in the recycle bin
	RemedyRecoverVolume  Remedy = "recover_volume"  // a volume
	RemedyDeleteTemplate Remedy = "delete_template" // a template
	RemedyDeleteStandby  Remedy = "delete_standby"  // a project
	RemedyReclaim        Remedy = "reclaim"         // a project
	RemedyRaiseQuota     Remedy = "raise_quota"     // a project
	RemedyShowQuota      Remedy = "show_quota"      // a project
)

// WithRemedy sets the remedy of a new error and the ID of its object, and returns the error. It
// accepts nil.
func (e *Error) WithRemedy(remedy Remedy, target string) *Error {
	if e != nil {
		e.Advice.Remedy, e.Advice.Target = remedy, target
	}
	return e
}

// Plainly sets the plain text of a new error, and returns the error.
func (e *Error) Plainly(format string, args ...any) *Error {
	e.Advice.Plain = fmt.Sprintf(format, args...)
	return e
}

// WithHint appends a command or a flag to the message of a new error, but not to its plain text.
func (e *Error) WithHint(format string, args ...any) *Error {
	e.Advice.Plain = strings.TrimSuffix(cmp.Or(e.Advice.Plain, e.Message), ".") + "."
	e.Message += fmt.Sprintf(format, args...)
	return e
}

// WithLabel puts OpenStack's label before the message of a new error, but not before its plain text.
func (e *Error) WithLabel(label string) *Error {
	e.Advice.Plain, e.Message = e.Message, label+e.Message
	return e
}

// within puts the message and the plain text of a new error into a sentence, in place of its %s.
func (e *Error) within(sentence string) *Error {
	e.Message = fmt.Sprintf(sentence, e.Message)
	if e.Advice.Plain != "" {
		e.Advice.Plain = fmt.Sprintf(sentence, strings.TrimSuffix(e.Advice.Plain, "."))
	}
	return e
}

// AdviceOf finds the advice of err, which may be empty.
func AdviceOf(err error) Advice {
	e, ok := errors.AsType[*Error](err)
	if !ok {
		return Advice{}
	}
	return e.Advice
}

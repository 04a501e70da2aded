package client

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"unicode"

	"github.com/gophercloud/gophercloud/v2"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// maxErrorBody bounds what is read of a refusal.
const maxErrorBody = 1 << 20

// QuorumAdvice says what to do about a cluster without a quorum.
const QuorumAdvice = "Start the missing hosts, or see `kilonova node recover` if they are lost for good. " +
	"Meanwhile, root can use `kilonova node guest` on each host."

// ErrNeedsPasscode says that the password was right, but is not enough.
var ErrNeedsPasscode = errors.New("the user has a second factor: run `kilonova login`, set OS_PASSCODE, or use an application credential")

// Error is an error response from a service.
type Error struct {
	Status  int
	Message string
	Cause   cluster.Cause
	Advice  rest.Advice // empty unless the cluster has a plain text or a remedy for the refusal

	Header http.Header
	Body   []byte
}

func newError(status int, header http.Header, body []byte) *Error {
	e := &Error{
		Status: status, Message: errorMessage(body, status), Cause: cluster.Cause(header.Get("X-Kilonova-Cause")),
		Header: header, Body: body,
	}
	_ = json.Unmarshal([]byte(header.Get(rest.AdviceHeader)), &e.Advice) // The message is complete without it.
	return e
}

// Error returns the service's message, with what its status means.
func (e *Error) Error() string {
	switch e.Status {
	case http.StatusUnauthorized:
		return e.Message + " (the user, the password or the project is wrong, or the token has expired)"
	case http.StatusServiceUnavailable, http.StatusGatewayTimeout:
		return e.Message + " (the outcome is unknown; run `kilonova node list` on a node to check the cluster)"
	}
	return e.Message
}

// HasStatus reports whether err is a response with one of the statuses.
func HasStatus(err error, statuses ...int) bool {
	e, ok := errors.AsType[*Error](err)
	return ok && slices.Contains(statuses, e.Status)
}

// HasCause reports whether err is a refusal for a cause.
func HasCause(err error, cause cluster.Cause) bool {
	e, ok := errors.AsType[*Error](err)
	return ok && e.Cause == cause
}

// IsMissing reports whether a service has said that there is no such thing.
func IsMissing(err error) bool { return HasStatus(err, http.StatusNotFound) }

// IsHidden reports whether a service has no such thing, or does not show it to this user.
func IsHidden(err error) bool { return HasStatus(err, http.StatusForbidden, http.StatusNotFound) }

// UnlessMissing returns nil in place of an error that says that there is no such thing.
func UnlessMissing(err error) error {
	if IsMissing(err) {
		return nil
	}
	return err
}

// unreachable marks the error of a request that got no response.
type unreachable struct{ error }

// Unwrap returns the cause.
func (e unreachable) Unwrap() error { return e.error }

// isUnavailable reports whether a request may succeed later, because its node did not answer, had
// no leader or was overloaded.
func isUnavailable(err error) bool {
	if e, ok := errors.AsType[*Error](err); ok {
		return e.Status >= http.StatusInternalServerError || e.Status == http.StatusTooManyRequests
	}
	_, cutOff := errors.AsType[net.Error](err)
	return cutOff || errors.As(err, new(unreachable)) || errors.Is(err, io.ErrUnexpectedEOF)
}

// Doing wraps an error with what was being done, and explains it. It returns nil for nil.
func Doing(act string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s: %w", act, Explain(err))
}

// Explain words an error of gophercloud or net/http for people. A response becomes an *Error.
func Explain(err error) error {
	var answer gophercloud.ErrUnexpectedResponseCode
	var certificate *tls.CertificateVerificationError
	var record tls.RecordHeaderError
	var dial *net.OpError
	var address *url.Error
	switch {
	case errors.As(err, new(unreachable)): // It has been explained.
		return err
	case errors.Is(err, context.Canceled):
		return fmt.Errorf("interrupted: %w", context.Canceled)
	case errors.As(err, &answer) && answer.ResponseHeader.Get("Openstack-Auth-Receipt") != "":
		return ErrNeedsPasscode
	case errors.As(err, &answer):
		refused := newError(answer.Actual, answer.ResponseHeader, answer.Body)
		refused.Message = plainQuotaError(refused.Message)
		if refused.Cause == cluster.CauseNoQuorum {
			refused.Message += ". " + QuorumAdvice
		}
		return refused
	case errors.As(err, &certificate):
		return fmt.Errorf("%w: set cacert in clouds.yaml, or OS_CACERT, to the cluster's CA certificate (ca.pem, next to clouds.yaml)", certificate.Err)
	case errors.As(err, &record):
		return errors.New("the API does not use TLS at this address: should auth_url begin with http://?")
	case errors.As(err, &dial) && dial.Op == "dial":
		return unreachable{fmt.Errorf("cannot connect to %s (%w): is the node running? Every node serves the API: "+
			"to use another, change auth_url in clouds.yaml, or OS_AUTH_URL if you do not use clouds.yaml", dial.Addr, dial.Err)}
	case errors.As(err, &address):
		return unreachable{address.Err}
	}
	return err
}

// errorMessage finds the sentence in the body of a refusal. The services have their own shapes: Nova and Keystone name
// the fault around an object, Neutron says NeutronError, and Glance has the message at the top, with line breaks of HTML.
func errorMessage(body []byte, status int) string {
	var fields map[string]json.RawMessage
	text := ""
	if json.Unmarshal(body, &fields) == nil {
		if raw, ok := fields["faultstring"]; ok { // Octavia
			fields["message"] = raw
		}
		if raw, ok := fields["message"]; ok {
			_ = json.Unmarshal(raw, &text) // what is no text says nothing
		}
		for _, raw := range fields {
			var fault struct {
				Message string `json:"message"`
			}
			if text == "" && json.Unmarshal(raw, &fault) == nil {
				text = fault.Message
			}
		}
	}
	text = strings.ReplaceAll(text, "<br />", " ")
	text = strings.Map(func(r rune) rune {
		if unicode.IsControl(r) {
			return ' ' // whoever sent it does not get to move our cursor
		}
		return r
	}, text)
	text = strings.TrimSuffix(strings.Join(strings.Fields(text), " "), ".")
	if text == "" {
		return strings.TrimSpace(fmt.Sprintf("the API returned %d %s", status, http.StatusText(status)))
	}
	return text
}

package cli

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strings"
	"unicode"

	"github.com/gophercloud/gophercloud/v2"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/node"
)

// The exit codes of every command.
const (
	exitFailed      = 1   // it was refused or went wrong
	exitUsage       = 2   // it was called wrongly; nothing was done
	exitNoNode      = 3   // this machine is no node of a cluster, or no longer; kilonova.service does not start it again
	exitInterrupted = 130 // as the shell reports SIGINT
)

// usageError is a fault in how a command was called.
type usageError struct{ error }

// Unwrap gives what is wrong.
func (e usageError) Unwrap() error { return e.error }

func usagef(format string, args ...any) error { return usageError{fmt.Errorf(format, args...)} }

// exitCode is what the process ends with.
func exitCode(err error) int {
	var usage usageError
	var status exitStatus
	switch {
	case err == nil:
		return 0
	case errors.As(err, &status):
		return status.code
	case errors.As(err, &usage):
		return exitUsage
	case errors.Is(err, context.Canceled):
		return exitInterrupted
	case errors.Is(err, node.ErrRemoved), errors.Is(err, node.ErrNotEnrolled):
		return exitNoNode
	}
	return exitFailed
}

// maxErrorBody bounds what is read of a refusal.
const maxErrorBody = 1 << 20

// apiError is an error response from a service.
type apiError struct {
	status  int
	message string
	cause   cluster.Cause
}

func newAPIError(status int, header http.Header, message string) *apiError {
	return &apiError{status, message, cluster.CauseOf(&cluster.Error{Message: message, Cause: cluster.Cause(header.Get("X-Kilonova-Cause"))})}
}

func (e *apiError) Error() string {
	switch e.status {
	case http.StatusUnauthorized:
		return e.message + " (the user, the password or the project is wrong, or the token has expired)"
	case http.StatusServiceUnavailable, http.StatusGatewayTimeout:
		return e.message + " (the outcome is unknown; run `kilonova node list` on a node to check the cluster)"
	}
	return e.message
}

// isMissing tells whether a service said that there is no such thing.
func isMissing(err error) bool {
	var r *apiError
	return errors.As(err, &r) && r.status == http.StatusNotFound
}

// doing says what was being done when something went wrong, and that in the service's own words.
func doing(act string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s: %w", act, explain(err))
}

// explain makes a sentence for people of what the client library says.
func explain(err error) error {
	var answer gophercloud.ErrUnexpectedResponseCode
	var certificate *tls.CertificateVerificationError
	var record tls.RecordHeaderError
	var dial *net.OpError
	var address *url.Error
	switch {
	case errors.Is(err, context.Canceled):
		return fmt.Errorf("interrupted: %w", context.Canceled)
	case errors.As(err, &answer) && answer.ResponseHeader.Get("Openstack-Auth-Receipt") != "":
		return errNeedsPasscode
	case errors.As(err, &answer):
		refused := newAPIError(answer.Actual, answer.ResponseHeader, plainQuotaError(errorMessage(answer.Body, answer.Actual)))
		if refused.cause == cluster.CauseNoQuorum {
			refused.message += ". " + quorumAdvice
		}
		return refused
	case errors.As(err, &certificate):
		return fmt.Errorf("%w: set cacert in clouds.yaml, or OS_CACERT, to the cluster's CA certificate (ca.pem, next to clouds.yaml)", certificate.Err)
	case errors.As(err, &record):
		return errors.New("the API does not use TLS at this address: should auth_url begin with http://?")
	case errors.As(err, &dial) && dial.Op == "dial":
		return fmt.Errorf("cannot connect to %s (%w): is the node running? Every node serves the API: to use another, change auth_url in clouds.yaml, or OS_AUTH_URL if you do not use clouds.yaml", dial.Addr, dial.Err)
	case errors.As(err, &address):
		return address.Err
	}
	return err
}

// explainLogin is explain, and also recognizes an auth_url at which something else than the identity API answers.
func explainLogin(authURL string, err error) error {
	usual, _ := identityURL(authURL) // It is empty for an address with a user name.
	_, unreachable := errors.AsType[*url.Error](err)
	answer, refused := errors.AsType[gophercloud.ErrUnexpectedResponseCode](err)
	if usual == "" || strings.HasSuffix(strings.TrimSuffix(authURL, "/"), "/v3") || unreachable || refused && answer.Method == http.MethodPost {
		return explain(err)
	}
	return fmt.Errorf("auth_url is not the address of the identity API, which is usually %s: %w", usual, explain(err))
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

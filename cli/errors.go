package cli

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/gophercloud/gophercloud/v2"

	"github.com/kilonova/kilonova/client"
	"github.com/kilonova/kilonova/client/importer"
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
	case errors.As(err, &usage), errors.As(err, new(importer.OptionError)):
		return exitUsage
	case errors.Is(err, context.Canceled):
		return exitInterrupted
	case errors.Is(err, node.ErrRemoved), errors.Is(err, node.ErrNotEnrolled):
		return exitNoNode
	}
	return exitFailed
}

// doing says what was being done when something went wrong, and that in the service's own words.
func doing(act string, err error) error { return client.Doing(act, err) }

// explainLogin is client.Explain, and also recognizes an auth_url at which something else than the identity API answers.
func explainLogin(authURL string, err error) error {
	usual, _ := identityURL(authURL) // It is empty for an address with a user name.
	_, unreachable := errors.AsType[*url.Error](err)
	answer, refused := errors.AsType[gophercloud.ErrUnexpectedResponseCode](err)
	if usual == "" || strings.HasSuffix(strings.TrimSuffix(authURL, "/"), "/v3") || unreachable || refused && answer.Method == http.MethodPost {
		return client.Explain(err)
	}
	return fmt.Errorf("auth_url is not the address of the identity API, which is usually %s: %w", usual, client.Explain(err))
}

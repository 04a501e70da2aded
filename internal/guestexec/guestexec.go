package guestexec

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"time"
)

// The limits of one command.
const (
	MaxCommandBytes = 32 << 10 // of the program and its arguments together
	MaxInputBytes   = 64 << 10 // of standard input; the agent parses its requests slowly
	MaxOutputBytes  = 1 << 20  // of standard output, and again of standard error

	DefaultTimeout = time.Minute
	MaxTimeout     = 5 * time.Minute
)

// The failures that a driver reports besides those of package virt.
var (
	ErrNoAgent = errors.New("no guest agent is connected")
	ErrRefused = errors.New("the guest agent does not accept commands")
	ErrNoStart = errors.New("the guest could not start the program")
	ErrNoReply = errors.New("the guest agent did not report the result")
)

// Request is a program to run in a guest.
type Request struct {
	Command        []string `json:"command"` // the program and its arguments, which no shell expands
	Stdin          []byte   `json:"stdin,omitempty"`
	TimeoutSeconds int      `json:"timeout_seconds,omitempty"` // 0: DefaultTimeout
}

// Timeout returns how long to wait for the program to end.
func (r Request) Timeout() time.Duration {
	return cmp.Or(time.Duration(r.TimeoutSeconds)*time.Second, DefaultTimeout)
}

// Check returns an error if the request exceeds a limit. The error does not quote the request.
func (r Request) Check() error {
	const maxSeconds = int(MaxTimeout / time.Second)
	switch line := strings.Join(r.Command, " "); {
	case len(r.Command) == 0 || r.Command[0] == "":
		return errors.New("the command is empty")
	case len(line) > MaxCommandBytes:
		return fmt.Errorf("the command is longer than %d KiB", MaxCommandBytes>>10)
	case strings.ContainsRune(line, 0):
		return errors.New("the command contains a NUL character")
	case len(r.Stdin) > MaxInputBytes:
		return fmt.Errorf("standard input is larger than %d KiB", MaxInputBytes>>10)
	case r.TimeoutSeconds < 0 || r.TimeoutSeconds > maxSeconds:
		return fmt.Errorf("the timeout must be between 1 and %d seconds", maxSeconds)
	}
	return nil
}

// Result is how a program ended.
type Result struct {
	ExitCode  int    `json:"exit_code"` // 128 plus the signal's number if one ended it; -1 if TimedOut
	Stdout    []byte `json:"stdout"`
	Stderr    []byte `json:"stderr"`
	Truncated bool   `json:"truncated"` // output beyond MaxOutputBytes was dropped
	TimedOut  bool   `json:"timed_out"` // the program still runs, and its output is not available
}

package importer

import (
	"context"
	"fmt"
)

// Options say what the imported machines become. The zero value keeps as much as it can.
type Options struct {
	Name             string // of the server, if there is one machine
	Flavor           string
	VolumeType, Pool string
	DiskBus          string
	KeyName          string
	Metadata         map[string]string
	HA               *bool // nil leaves it to the flavor and the project

	Network        string            // for the NICs that NetworkMap does not cover
	NetworkMap     map[string]string // by the name at the source
	Addresses      map[string]string // by MAC address
	NICNames       map[string]string // by MAC address
	NewMACs        bool
	SecurityGroups []string
	NoPortSecurity bool

	NoStart, ResetFirmware bool
	Warm, Shutdown         bool

	Convert          bool
	WindowsAddresses []string // as v2v.ParseStaticAddress reads them

	Purpose Purpose
	Find    Finder
}

// Purpose says what a Batch is planned for.
type Purpose int

// The purposes.
const (
	ToRun     Purpose = iota
	ToShow            // It also checks the machines that still run, as if they were off.
	ToDiscard         // It does not ask whether the cluster would create the servers.
)

// Finder returns the ID of the object that a user means by a name or an ID.
type Finder func(ctx context.Context, kind Kind, nameOrID string) (id string, err error)

// Kind is a kind of object that Options can name.
type Kind int

// The kinds.
const (
	Flavor Kind = iota
	Network
	SecurityGroup
)

// OptionError says that an option is wrong. Nothing has been changed.
type OptionError struct{ error }

func wrongOption(format string, args ...any) error { return OptionError{fmt.Errorf(format, args...)} }

// attributes are the members of a request's JSON object.
type attributes = map[string]any

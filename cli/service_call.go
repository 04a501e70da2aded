package cli

import (
	"context"
	"encoding/json"
	"net/http"

	"github.com/gophercloud/gophercloud/v2"
	"github.com/spf13/cobra"
)

// service returns the client of one of the cloud's services, for example cloud.compute.
type service func() (*gophercloud.ServiceClient, error)

// call sends a request, and decodes the member key of the answer into result unless that is nil.
// An empty key stands for the whole answer.
func (of service) call(ctx context.Context, method, path string, body any, key string, result any) error {
	s, err := of()
	if err != nil {
		return err
	}
	var answer map[string]json.RawMessage
	opts := &gophercloud.RequestOpts{JSONBody: body, OkCodes: []int{http.StatusOK, http.StatusCreated, http.StatusAccepted, http.StatusNoContent}}
	if opts.JSONResponse = result; key != "" {
		opts.JSONResponse = &answer
	}
	if _, err := s.Request(ctx, method, s.ServiceURL(path), opts); err != nil || key == "" {
		return err
	}
	return json.Unmarshal(answer[key], result)
}

// givenTexts returns the values of those string flags that were given, by the flag's name.
func givenTexts(cmd *cobra.Command, flags ...string) attributes {
	a := attributes{}
	for _, name := range flags {
		if f := cmd.Flags().Lookup(name); f != nil && f.Changed {
			a[name] = f.Value.String()
		}
	}
	return a
}

// addSwitch adds two flags that turn something on and off.
func addSwitch(cmd *cobra.Command, on, onUsage, off, offUsage string) {
	cmd.Flags().Bool(on, false, onUsage)
	addOpposite(cmd, on, off, offUsage)
}

// setSwitch stores what the flags of addSwitch say under a key, if one of them was given.
func setSwitch(cmd *cobra.Command, a attributes, key, on, off string) {
	if cmd.Flags().Changed(on) || cmd.Flags().Changed(off) {
		a[key], _ = cmd.Flags().GetBool(on)
	}
}

// atVersion returns a service whose requests have another microversion.
func atVersion(of service, microversion string) service {
	return func() (*gophercloud.ServiceClient, error) {
		s, err := of()
		if err == nil {
			s.Microversion = microversion
		}
		return s, err
	}
}

func nothingToChange(cmd *cobra.Command) error {
	return usagef("nothing to change: give at least one flag (see `%s --help`)", cmd.CommandPath())
}

package client

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/gophercloud/gophercloud/v2"
	"github.com/gophercloud/gophercloud/v2/openstack/blockstorage/v3/volumes"
	"github.com/gophercloud/gophercloud/v2/openstack/compute/v2/instanceactions"
	"github.com/gophercloud/gophercloud/v2/openstack/compute/v2/servers"

	"github.com/kilonova/kilonova/internal/terminal"
)

// Wait waits for an object of an OpenStack service, and notes each of its states in plain words.
func (c *Cloud) Wait(ctx context.Context, what string, limit time.Duration, poll Poll) error {
	w := Wait{For: what, Limit: limit, Changed: func(state string) { c.Note("%s: %s", what, state) }}
	if c.Quiet {
		w.Changed = nil
	}
	return w.Until(ctx, func(ctx context.Context) (string, bool, error) {
		state, done, err := poll(ctx)
		return PlainState(state), done, Explain(err)
	})
}

// Settle waits until nothing is being done to a server, which then has to have a status; an empty one is any. A server that
// has another, or is in ERROR, is an error, which says why.
func (c *Cloud) Settle(ctx context.Context, server servers.Server, becomes string, limit time.Duration) (servers.Server, error) {
	s, err := c.Compute().Client()
	if err != nil {
		return server, err
	}
	err = c.Wait(ctx, "server "+server.Name, limit, func(ctx context.Context) (string, bool, error) {
		now, err := servers.Get(ctx, s, server.ID).Extract()
		if err != nil {
			return "", false, Doing("watch server "+server.Name, err)
		}
		server = *now
		switch {
		case now.TaskState != "": // A server stays in ERROR during the hard reboot that repairs it.
			return now.TaskState, false, nil
		case now.Status == "ERROR":
			return "", false, fmt.Errorf("server %s is in ERROR: %s", now.Name, fault(now.Fault))
		case becomes == "" || now.Status == becomes:
			return now.Status, true, nil
		case now.Status == "BUILD":
			return now.Status, false, nil
		}
		return "", false, errors.Join(fmt.Errorf("server %s is %s instead of %s", now.Name, now.Status, becomes), ActionFailure(ctx, s, *now, ""))
	})
	return server, err
}

func fault(f servers.Fault) string {
	text := terminal.OneLine(f.Message)
	if !strings.Contains(f.Message, strings.ReplaceAll(f.Details, "\n", ", ")) { // the reasons why no node fits are in both
		text += " (" + terminal.OneLine(f.Details) + ")"
	}
	if text == "" {
		return "no reason was reported"
	}
	return text
}

// ActionFailure returns why the last action of a kind has failed, or the last of all if kind is empty.
func ActionFailure(ctx context.Context, s *gophercloud.ServiceClient, server servers.Server, kind string) error {
	pages, err := instanceactions.List(s, server.ID, nil).AllPages(ctx)
	if err != nil {
		return Doing("list the actions of server "+server.Name, err)
	}
	all, err := instanceactions.ExtractInstanceActions(pages)
	all = slices.DeleteFunc(all, func(a instanceactions.InstanceAction) bool { return kind != "" && a.Action != kind })
	if err != nil || len(all) == 0 {
		return err
	}
	last := slices.MaxFunc(all, func(a, b instanceactions.InstanceAction) int { return a.StartTime.Compare(b.StartTime) })
	if last.Message == "" {
		return nil
	}
	return fmt.Errorf("the %s of server %s failed: %s", last.Action, server.Name, ActionDetails(ctx, s, server.ID, last))
}

// ActionDetails is what the last step of a failed action said.
func ActionDetails(ctx context.Context, s *gophercloud.ServiceClient, server string, a instanceactions.InstanceAction) string {
	var body struct {
		Action struct {
			Events []struct {
				Details string `json:"details"`
			} `json:"events"`
		} `json:"instanceAction"`
	}
	with := *s
	with.Microversion = DetailsVersion
	_, err := with.Get(ctx, with.ServiceURL("servers", server, "os-instance-actions", a.RequestID), &body, nil)
	for _, e := range slices.Backward(body.Action.Events) {
		if err == nil && e.Details != "" {
			return terminal.OneLine(e.Details)
		}
	}
	return terminal.OneLine(a.Message)
}

// DetailsVersion is the microversion in which events say more than that they failed.
const DetailsVersion = "2.84"

// AwaitVolume waits until a volume is available or in use and, unless done is nil, done agrees.
func (c *Cloud) AwaitVolume(ctx context.Context, v volumes.Volume, limit time.Duration, done func(context.Context, volumes.Volume) (bool, error)) (volumes.Volume, error) {
	s, err := c.Volume().Client()
	if err != nil {
		return v, err
	}
	err = c.Wait(ctx, "volume "+v.Name, limit, func(ctx context.Context) (string, bool, error) {
		now, err := volumes.Get(ctx, s, v.ID).Extract()
		if err != nil {
			return "", false, Doing("watch volume "+v.Name, err)
		}
		switch v = *now; {
		case strings.HasPrefix(v.Status, "error"):
			return "", false, fmt.Errorf("volume %s is in the status %s%s", terminal.OneLine(v.Name), v.Status, c.VolumeMessage(ctx, v.ID))
		case v.Status != "available" && v.Status != "in-use":
			return v.Status, false, nil
		case done == nil:
			return v.Status, true, nil
		}
		finished, err := done(ctx, v)
		return v.Status, finished, err
	})
	return v, err
}

// VolumeMessage returns ": " and the reason for the error of a volume or snapshot, or "" if it finds none.
func (c *Cloud) VolumeMessage(ctx context.Context, id string) string {
	var messages []struct {
		Resource string `json:"resource_uuid"`
		Text     string `json:"user_message"`
	}
	if c.Volume().At("3.3").Call(ctx, http.MethodGet, "messages", nil, "messages", &messages) == nil {
		for _, m := range messages {
			if m.Resource == id {
				return ": " + terminal.OneLine(m.Text)
			}
		}
	}
	return ""
}

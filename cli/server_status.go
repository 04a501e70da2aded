package cli

import (
	"cmp"
	"net/url"
	"strings"

	"github.com/gophercloud/gophercloud/v2"
	"github.com/gophercloud/gophercloud/v2/openstack/compute/v2/servers"

	"github.com/kilonova/kilonova/client"
)

// serverStatus is Nova's status of a server. A terminal shows it in plain words. Pipes, CSV and JSON
// keep Nova's, on which scripts rely.
type serverStatus string

// shortStatuses replace those of client.PlainStates that are too long for a table.
var shortStatuses = map[serverStatus]string{statusMoved: "awaiting confirmation", "SOFT_DELETED": "in recycle bin"}

func (s serverStatus) plain() string { return cmp.Or(shortStatuses[s], client.PlainState(string(s))) }

// novaStatuses returns the statuses that a terminal prints as a word. Any other word is left for the
// API to judge.
func novaStatuses(word string) (all []string) {
	if word == "" {
		return nil
	}
	spaced := strings.NewReplacer("-", " ", "_", " ").Replace(strings.ToLower(strings.TrimSpace(word)))
	for _, status := range []serverStatus{
		"ACTIVE", "BUILD", "ERROR", "HARD_REBOOT", "MIGRATING", "PAUSED", "REBOOT", "REBUILD", "RESCUE", "RESIZE", "REVERT_RESIZE",
		"SHELVED", "SHELVED_OFFLOADED", "SHUTOFF", statusDeleted, "SUSPENDED", statusMoved,
	} {
		if status.plain() == spaced {
			all = append(all, string(status))
		}
	}
	if len(all) == 0 {
		return []string{word}
	}
	return all
}

// serverQuery selects servers with any of several statuses, which the library cannot.
type serverQuery struct {
	servers.ListOpts
	statuses []string
}

func (q serverQuery) values() (url.Values, error) {
	u, err := gophercloud.BuildQueryString(q.ListOpts)
	if err != nil {
		return nil, err
	}
	values := u.Query()
	values["status"] = q.statuses
	return values, nil
}

// cell is a value as the printer's reader should see it.
func (p printer) cell(v any) string {
	if status, ok := v.(serverStatus); ok && p.width > 0 {
		v = status.plain()
	}
	return cell(v)
}

package network

import (
	"fmt"
	"net/http"
	"strconv"
	"strings"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// wantedRevision reads "If-Match: revision_number=N". As in Neutron, the entity tag may be quoted,
// and other entity tags in the header are ignored.
func wantedRevision(r *http.Request) (revision int64, given bool, err error) {
	for _, tag := range rest.IfMatch(r) {
		number, ok := strings.CutPrefix(tag, "revision_number=")
		if !ok {
			continue
		}
		if given {
			return 0, false, cluster.Errorf(cluster.Invalid, "Bad if-match request: only one revision_number may be given.")
		}
		if revision, err = strconv.ParseInt(strings.TrimSpace(number), 10, 64); err != nil {
			return 0, false, cluster.Errorf(cluster.Invalid, "Bad if-match request: revision_number must be an integer.")
		}
		given = true
	}
	return revision, given, nil
}

// checkRevision refuses a request whose If-Match header names another revision than the current one.
//
// The command that follows carries the current revision, and Apply refuses it as Stale if the
// record has changed since. rest.Update then calls this again with the newer revision.
func checkRevision(r *http.Request, v *cluster.View, current uint64) error {
	wanted, given, err := wantedRevision(r)
	if err != nil || !given || wanted >= 0 && uint64(wanted) == current {
		return err
	}
	if rest.Repeats(r, v) { // the first attempt changed the revision, and its result is remembered
		return nil
	}
	return &rest.HTTPError{Status: http.StatusPreconditionFailed, Code: cluster.Conflict, Type: "RevisionNumberConstraintFailed",
		Message: fmt.Sprintf("Constrained to %d, but current revision is %d", wanted, current)}
}

// refuseRevision refuses a revision constraint on a resource that has no revision number.
func refuseRevision(r *http.Request, resource string) error {
	_, given, err := wantedRevision(r)
	if given {
		return cluster.Errorf(cluster.Invalid, "Bad %s request: If-Match cannot be used, because the resource has no revision number.", resource)
	}
	return err
}

// removal is a record that a DELETE request names.
type removal struct {
	resource cluster.NetworkResource // "": DeleteAtRevision does not cover it, so op is always used
	id       string
	revision uint64
	op       cluster.Op // removes it at any revision; nil: there is nothing to remove
}

// remove deletes the record that find returns, and honours If-Match.
func (s *server) remove(r *http.Request, find func(*cluster.View, *rest.Caller) (removal, error)) error {
	c, err := mayAct(r)
	if err != nil {
		return err
	}
	_, err = rest.Update(r, s.Backend, func(v *cluster.View) (cluster.Op, error) {
		target, err := find(v, c)
		if err != nil {
			return nil, unlessRepeated(r, v, err)
		}
		if err := checkRevision(r, v, target.revision); err != nil {
			return nil, err
		}
		if _, given, _ := wantedRevision(r); !given || target.op == nil || target.resource == "" {
			return target.op, nil
		}
		return &cluster.DeleteAtRevision{Resource: target.resource, ID: target.id, Revision: target.revision}, nil
	})
	return err
}

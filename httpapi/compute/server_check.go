package compute

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/dryrun"
	"github.com/kilonova/kilonova/httpapi/recyclebin"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/httpapi/schema"
)

// maxCheckTime is the computing time after which a dry run begins no further check.
const maxCheckTime = 10 * time.Second

// serverCheck asks whether a server could be created.
type serverCheck struct {
	Request json.RawMessage `json:"request"` // the body of POST /servers

	// ImageMetadata is what its boot volume will have. A blank volume can so stand for one that
	// does not exist yet.
	ImageMetadata map[string]string `json:"volume_image_metadata"`

	group  cluster.GroupID      // that the request names, once it is read
	placed *cluster.Explanation // why no host takes it
}

// checkServers is a dry run of several requests for servers, each after those before it. It applies
// them to a fork of the state, so they meet the same checks as real ones and change nothing.
func (c *call) checkServers() error {
	if c.Caller.Project == nil {
		return errNoProject
	}
	body, err := rest.DecodeStrict[struct {
		Checks []serverCheck `json:"server_checks"`
	}](c.R)
	if err != nil {
		return err
	}
	if len(body.Checks) == 0 || len(body.Checks) > maxTogether {
		return bad("Between 1 and %d servers can be checked together.", maxTogether)
	}
	rest.SkipAudit(c.R)
	var j writer
	j.open('{').key("server_checks").open('[')
	if err := c.runChecks(&j, body.Checks); err != nil {
		return err
	}
	j.close(']').close('}')
	return c.send(http.StatusOK, &j)
}

// runChecks writes the result of each check. Each takes its own turn, so a long dry run holds up no
// other project's.
func (c *call) runChecks(j *writer, checks []serverCheck) error {
	run, spent := dryrun.New(c.View, c.DryRun), time.Duration(0)
	for i, check := range checks {
		if spent > maxCheckTime {
			return bad("Only %d of %d servers could be checked in %s. Check fewer together.", i, len(checks), maxCheckTime)
		}
		refusal := ""
		err := rest.TakeTurn(c.R, func() error {
			began := time.Now()
			err := c.checkServer(run, &check)
			if spent += time.Since(began); err != nil && cluster.CodeOf(err) != cluster.Internal {
				refusal = c.forCaller(err.Error())
				refusal += c.recycleBinNote(recyclebin.Refusal{
					Code: cluster.CodeOf(err), Cause: cluster.CauseOf(err), Placed: check.placed, Message: refusal, Subject: string(check.group),
				})
				err = nil
			}
			return cmp.Or(err, c.R.Context().Err())
		})
		if err != nil {
			return err
		}
		j.open('{').field("refusal", refusal).close('}')
	}
	return nil
}

// forCaller returns a message of the cluster as the caller may read it.
func (c *call) forCaller(message string) string {
	return rest.MessageFor(c.View, c.Caller.Admin(), message)
}

// recycleBinNote is recyclebin.Note for a refusal that is not the request's error.
func (c *call) recycleBinNote(r recyclebin.Refusal) string {
	r.Project = c.Caller.ProjectID()
	return recyclebin.Note(c.View, r, c.Caller.SeesServer)
}

// noValidHost says what the fault of a real server would. A member sees only its message, which is cut short.
func (c *call) noValidHost(reasons string) error {
	text := "No valid host was found. There are not enough hosts available. " + reasons
	if !c.Caller.Admin() {
		text = fmt.Sprintf("%.255s", c.forCaller(text))
	}
	return cluster.Errorf(cluster.Invalid, "%s", text).Because(cluster.CauseNoValidHost)
}

func (c *call) checkServer(run *dryrun.Run, check *serverCheck) error {
	body, err := schema.Into[createBody](check.Request, createSchemas.of(c.Version))
	if err != nil {
		return err
	}
	c.View = run.Local()
	o := &order{call: c, body: &body, want: &body.Server, check: check}
	if err := o.decide(); err != nil {
		return err
	}
	if o.count > 1 {
		return bad("A check is for one server.")
	}
	op := o.command()
	check.group = op.Spec.Scheduling.Group
	err = run.Try(op)
	if noHost, ok := errors.AsType[*dryrun.NoHostError](err); ok {
		check.placed = noHost.Why
		return c.noValidHost(noHost.Reasons())
	}
	return err
}

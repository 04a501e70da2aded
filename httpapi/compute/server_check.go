package compute

import (
	"bytes"
	"encoding/json"
	"net/http"
	"strings"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/httpapi/schema"
)

// maxCheckTime is the time after which a dry run begins no further check.
const maxCheckTime = 10 * time.Second

// serverCheck asks whether a server could be created.
type serverCheck struct {
	Request json.RawMessage `json:"request"` // the body of POST /servers

	// ImageMetadata is what its boot volume will have. A blank volume can so stand for one that
	// does not exist yet.
	ImageMetadata map[string]string `json:"volume_image_metadata"`
}

// checkServers is a dry run of several requests for servers, each after those before it. It applies
// them to a copy of the state, so they meet the same checks as real ones and change nothing.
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

// runChecks writes the result of each check. It keeps the node's token for a rest as long as its work,
// even if the client has left, so dry runs are at work for at most half of the time.
func (c *call) runChecks(j *writer, checks []serverCheck) error {
	select {
	case c.checking <- struct{}{}:
	case <-c.R.Context().Done():
		return c.R.Context().Err()
	}
	began := time.Now()
	defer func() {
		time.Sleep(time.Since(began))
		<-c.checking
	}()
	var snapshot bytes.Buffer
	if _, err := c.View.WriteTo(&snapshot); err != nil {
		return err
	}
	scratch, err := cluster.ReadState(&snapshot)
	if err != nil {
		return err
	}
	for i, check := range checks {
		if err := c.R.Context().Err(); err != nil {
			return err
		}
		if i > 0 && time.Since(began) > maxCheckTime {
			return bad("Only %d of %d servers could be checked in %s. Check fewer together.", i, len(checks), maxCheckTime)
		}
		refusal := ""
		if err := c.checkServer(scratch, &check); err != nil && cluster.CodeOf(err) == cluster.Internal {
			return err
		} else if err != nil {
			refusal = err.Error()
		}
		j.open('{').field("refusal", refusal).close('}')
	}
	return nil
}

// noValidHost says what the fault of a real server would. A member sees only its message, which is cut short.
func (c *call) noValidHost(reasons []string) error {
	text := "No valid host was found. There are not enough hosts available. " + strings.Join(reasons, ", ")
	if c.Caller.Admin() {
		return bad("%s", text)
	}
	return bad("%.255s", text)
}

func (c *call) checkServer(scratch *cluster.State, check *serverCheck) error {
	body, err := schema.Into[createBody](check.Request, createSchemas.of(c.Version))
	if err != nil {
		return err
	}
	c.View = scratch.View()
	o := &order{call: c, body: &body, want: &body.Server, check: check}
	if err := o.decide(); err != nil {
		return err
	}
	if o.count > 1 {
		return bad("A check is for one server.")
	}
	op := o.command()
	if err := c.View.CheckVersion(op); err != nil {
		return err
	}
	if c.Place != nil {
		if c.Place(c.View, op); op.Items[0].Node == "" {
			return c.noValidHost(op.Items[0].Explanation.Reasons)
		}
	}
	results, err := scratch.Apply(c.View.Index()+1, []cluster.Command{{Time: cluster.At(c.Now()), Op: op}})
	if err == nil && results[0].Err != nil {
		return results[0].Err
	}
	return err
}

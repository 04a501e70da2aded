package compute

import (
	"bytes"
	"encoding/json"
	"net/http"
	"strings"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/httpapi/schema"
)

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
	if len(body.Checks) > maxTogether {
		return bad("At most %d servers can be checked together.", maxTogether)
	}
	rest.SkipAudit(c.R)
	select {
	case c.checking <- struct{}{}:
		defer func() { <-c.checking }()
	case <-c.R.Context().Done():
		return c.R.Context().Err()
	}
	var snapshot bytes.Buffer
	if _, err := c.View.WriteTo(&snapshot); err != nil {
		return err
	}
	scratch, err := cluster.ReadState(&snapshot)
	if err != nil {
		return err
	}
	var j writer
	j.open('{').key("server_checks").open('[')
	for _, check := range body.Checks {
		if err := c.R.Context().Err(); err != nil {
			return err
		}
		refusal := ""
		if err := c.checkServer(scratch, &check); err != nil && cluster.CodeOf(err) == cluster.Internal {
			return err
		} else if err != nil {
			refusal = err.Error()
		}
		j.open('{').field("refusal", refusal).close('}')
	}
	j.close(']').close('}')
	return c.send(http.StatusOK, &j)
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
			return bad("No valid host was found: %s.", strings.Join(op.Items[0].Explanation.Reasons, ", "))
		}
	}
	results, err := scratch.Apply(c.View.Index()+1, []cluster.Command{{Time: cluster.At(c.Now()), Op: op}})
	if err == nil && results[0].Err != nil {
		return results[0].Err
	}
	return err
}

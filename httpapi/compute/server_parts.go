package compute

import "net/http"

func (c *call) showTopology() error {
	if _, err := c.server(); err != nil {
		return err
	}
	var j writer
	j.open('{').key("nodes").open('[').close(']').key("pagesize_kb").null().close('}')
	return c.send(http.StatusOK, &j)
}

package compute

import (
	"net/http"
	"slices"
	"strconv"

	"github.com/kilonova/kilonova/cluster"
)

// showTopology shows a server's NUMA cells. Only administrators see where they are on the host.
func (c *call) showTopology() error {
	in, err := c.server()
	if err != nil {
		return err
	}
	claim := c.View.HardwareClaim(in, in.Node)
	if claim == nil {
		claim = &cluster.HardwareClaim{}
	}
	var j writer
	j.open('{').key("nodes").open('[')
	for _, cell := range claim.Cells {
		j.open('{').fieldNum("memory_mb", cell.MemoryMiB).key("vcpu_set")
		writeNumbers(&j, cell.VCPUs)
		j.key("siblings").open('[')
		for pair := range slices.Chunk(cell.VCPUs, 2) {
			if claim.Siblings {
				writeNumbers(&j, pair)
			}
		}
		if j.close(']'); c.Caller.Admin() {
			j.fieldNum("host_node", int64(cell.Host)).key("cpu_pinning").open('{')
			for i, cpu := range cell.Pins {
				j.fieldNum(strconv.Itoa(cell.VCPUs[i]), int64(cpu))
			}
			j.close('}')
		}
		j.close('}')
	}
	if j.close(']').key("pagesize_kb"); claim.PageKiB > 0 {
		j.num(claim.PageKiB)
	} else {
		j.null()
	}
	j.close('}')
	return c.send(http.StatusOK, &j)
}

func writeNumbers(j *writer, numbers []int) {
	j.open('[')
	for _, n := range numbers {
		j.num(int64(n))
	}
	j.close(']')
}

// refuseUnknownHardware refuses a spec that needs dedicated hardware before all nodes know of such,
// or a device of an alias that no host offers.
func (c *call) refuseUnknownHardware(spec *cluster.Spec) error {
	needs := spec.HardwareNeeds()
	if needs == nil {
		return nil
	}
	if len(needs.Devices) == 0 {
		return nil
	}
	offered := c.View.DeviceAliases()
	for _, d := range needs.Devices {
		if !slices.Contains(offered, d.Alias) {
			return bad("PCI alias %s is not defined: no host offers a device under it.", d.Alias)
		}
	}
	return nil
}

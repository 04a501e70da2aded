package disks

import (
	"slices"
	"strings"
	"time"
)

// mayPrepare reports whether the steps that lead to an operation are likely to succeed.
func (c *choice) mayPrepare() bool {
	return c.server != nil && c.server.Status.Task == "" && slices.Contains(atRest, c.server.Status.VM) &&
		c.w.hostOf(c.server.Node) != nil && !slices.ContainsFunc(c.w.hosts, isSilent)
}

// prepare takes the steps that make an action possible. Often a fault comes between them and the action.
func (c *choice) prepare(a *action) {
	c.prepared, c.host, c.volume = true, c.w.hostOf(c.server.Node), nil
	for _, prefix := range a.after {
		prefix, background := strings.CutSuffix(prefix, " &")
		line := c.try(actionNamed(prefix), false)
		if line == "" {
			continue
		}
		c.made = c.newName()
		c.names++
		if background {
			c.begin(line, a)
			continue
		}
		c.w.take(line)
		if actionNamed(prefix).isFault() { // A host cannot be confirmed dead until its silence is noticed.
			c.w.take("sleep 25s")
		}
		c.refresh()
	}
	if c.random.IntN(5) < 2 && c.mayPrepare() {
		if sometimes(c) {
			c.w.take("sleep 10s") // The copies that the steps have asked for are made meanwhile.
			c.refresh()
		}
		c.interrupt()
		c.refresh()
	}
}

// begin starts a command in the background, and waits until the action that cancels it is possible. The pauses
// start short, because a simulated disk is copied within milliseconds unless copies are slow.
func (c *choice) begin(line string, cancel *action) {
	c.w.take(line + " &")
	for pause := time.Duration(1+c.random.IntN(4)) * time.Millisecond; pause < foregroundWait; pause *= 2 {
		c.w.take("sleep " + pause.String())
		if c.refresh(); cancel.when(c) {
			return
		}
	}
}

// interrupt aims a fault at the host that the prepared steps have used. Half of these faults end at once.
func (c *choice) interrupt() {
	var tickets []*action
	for _, a := range c.faults {
		tickets = append(tickets, slices.Repeat([]*action{a}, max(1, a.weight))...)
	}
	fault := pick(c.random, tickets)
	if fault == nil {
		return
	}
	if line := c.try(fault, false); line != "" {
		c.take(line)
	}
	if sometimes(c) {
		return
	}
	for _, line := range []string{"repair pool " + c.host.name, "repair start " + c.host.name, "repair network", "repair storage-server", "sleep 8s"} {
		c.w.take(line)
	}
}

// refresh reads the state again after a step.
func (c *choice) refresh() {
	c.view = c.w.view()
	if c.server != nil {
		c.server = serverNamed(c.view, string(c.server.ID))
	}
}

// outdateBackup takes a backup, and then a step after which that backup no longer has the server's present disks.
func (c *choice) outdateBackup() {
	steps := pick(c.random, [][2]string{
		{"snapshot create", "snapshot rollback"},
		{"backup create --server", "backup restore {backup} --replace"},
		{"volume create {new} --size 1 --pool", "volume attach"},
	})
	if sometimes(c) { // A volume could show the change in place of the server's own disk.
		c.takeNow("volume detach")
	}
	c.prepared, c.volume, c.made = true, nil, c.newName()
	c.takeNow(steps[0])
	c.w.take("sleep 6s")
	c.takeNow("backup create --server")
	c.takeNow(steps[1])
	c.w.take("sleep 4s")
}

// takeNow takes the operation whose name starts so, if it is possible.
func (c *choice) takeNow(prefix string) {
	if c.server == nil {
		return
	}
	if line := c.try(actionNamed(prefix), false); line != "" {
		c.names++
		c.w.take(line)
		c.refresh()
	}
}

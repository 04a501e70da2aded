package disks

import (
	"cmp"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/kilonova/kilonova/cluster"
)

// A run has between these numbers of operations, faults and repairs, unless a loss ends it earlier.
const minSteps, maxSteps = 15, 60

// generator chooses the steps of a run. It looks at the state only to choose steps that can succeed.
type generator struct {
	w      *world
	random *rand.Rand
	names  int
	rare   []string // the last result of rareStates

	sparesHosts bool // the last step will take the one host that a run may lose

	operations, faults, repairs []*action // those that the seed has turned on
	pools, copies               []string
	traits                      []string // of special volume types
}

// newGenerator turns a random subset of the features and faults on. A run with few of them goes deeper
// than one with all, in which most steps undo each other (Groce et al., "Swarm Testing", 2012).
func newGenerator(w *world) *generator {
	g := &generator{w: w, random: rand.New(rand.NewPCG(w.job.Seed, 1))}
	share := 0.25 + 0.6*g.random.Float64()
	for _, a := range allActions() {
		switch {
		case a.isStatus():
		case a.isRepair():
			g.repairs = append(g.repairs, a)
		case a.isFault() && g.random.Float64() < 0.15+0.15*float64(max(1, a.weight))+g.need(a):
			g.faults = append(g.faults, a)
		case !a.isFault() && (a.weight > 1 || g.random.Float64() < share+g.need(a)):
			g.operations = append(g.operations, a)
		}
	}
	g.pools = pick(g.random, [][]string{{"fast"}, {"fast", "local"}, {"fast", "local"}, {"fast", "local", "nas"}, {"fast", "nas"}})
	g.copies = pick(g.random, [][]string{{"2"}, {"2"}, {"2", "3"}, {"1", "2", "3"}})
	g.traits = pick(g.random, [][]string{nil, nil, nil, nil, {"encrypted"}, {"encrypted"}, {"multiattach"}, {"multiattach"}})
	return g
}

// need is from 0 to 1, and says how far an action lags behind the average one in meeting the others.
func (g *generator) need(a *action) float64 {
	total := 0
	for _, others := range g.w.job.Unmet {
		total += len(others)
	}
	own := len(g.w.job.Unmet[a.name()]) * len(allActions())
	return max(0, float64(own-total)/float64(own+total+1))
}

func pick[T any](random *rand.Rand, all []T) (one T) {
	if len(all) == 0 {
		return one
	}
	return all[random.IntN(len(all))]
}

func (g *generator) run() {
	g.w.take(drainAtEnd)
	zones := g.w.job.Seed%4 == 0
	if zones {
		g.w.take("status and form zones")
	}
	if g.random.IntN(3) > 0 {
		g.takeNamed("cluster settings --recycle-bin")
	}
	if g.random.IntN(2) == 0 {
		g.takeNamed("fault slow-copies")
	}
	steps := minSteps + g.random.IntN(maxSteps-minSteps)
	loss := pick(g.random, []string{"status and lose host", "status and lose host", "status and lose the cluster", "", ""})
	if loss != "" {
		steps, g.sparesHosts = 1+g.random.IntN(steps), loss == "status and lose host"
	}
	for range steps {
		if len(servers(g.w.view())) == 0 {
			g.createFirstServer()
		}
		for range 20 { // A group may have no action that is possible now.
			if line := g.choose(g.chooseGroup()); line != "" {
				g.take(line)
				break
			}
		}
		if g.random.IntN(6) == 0 {
			g.w.take("status audit")
		}
	}
	if loss != "" {
		g.endWithLoss(actionNamed(loss))
	} else if zones && g.w.hostWhere(func(h *host) bool { return h.gone || h.forced }) == nil {
		g.takeNamed("status and lose zone")
	}
}

// createFirstServer gives it a volume, which a second server shares if it can.
func (g *generator) createFirstServer() {
	g.takeNamed("server create {new} --image")
	volume := g.newName()
	if g.traits == nil {
		g.takeNamed("volume create {new} --size 1 --pool")
	} else {
		g.takeNamed("volume create {new} --size 1 --type")
	}
	g.takeNamed("volume attach")
	if c, v := g.newChoice(), volumeNamed(g.w.view(), volume); v != nil && v.Traits.Multiattach {
		line, second := c.fill(actionNamed("server create {new} --image")), g.newName()
		if h := g.w.hostOf(v.File.Node); h != nil && !v.Backend().ClusterWide() {
			line += " --host " + h.name
		}
		g.names++
		g.w.take(line)
		g.w.take("kilonova volume attach " + volume + " " + second + " --wait")
	}
	g.w.take("sleep 10s")
}

// endWithLoss takes the last step. A backup often comes first, and then a few more steps, as a forecast without
// one promises little.
func (g *generator) endWithLoss(loss *action) {
	if len(slices.DeleteFunc(slices.Clone(g.w.hosts), isSilent)) < hostCount-1 { // The status needs a quorum.
		for _, h := range g.w.hosts {
			g.w.take("repair start " + h.name)
		}
		g.w.take("repair network")
		g.w.take("sleep 10s")
	}
	if g.random.IntN(3) > 0 {
		if c := g.newChoice(); c.mayPrepare() && sometimes(c) {
			c.outdateBackup()
		} else {
			g.takeNamed("backup create --server")
		}
		if g.random.IntN(4) == 0 {
			g.takeNamed("off-site copy")
		}
		for range g.random.IntN(5) {
			if line := g.choose(g.operations); line != "" {
				g.take(line)
			}
		}
	}
	g.sparesHosts = false
	c := g.newChoice()
	if c.server != nil && g.w.hostOf(c.server.Node) != nil && g.random.IntN(4) > 0 {
		c.host = g.w.hostOf(c.server.Node)
	}
	if line := cmp.Or(c.try(loss, false), c.try(actionNamed("status and lose the cluster"), false)); line != "" {
		g.w.take(line)
	}
}

// chooseGroup mostly repairs while two hosts are silent, as few operations succeed without a quorum.
// It mostly injects a fault when a server or a volume has just entered a state that seldom meets one.
func (g *generator) chooseGroup() []*action {
	silent := slices.DeleteFunc(slices.Clone(g.w.hosts), func(h *host) bool { return !isSilent(h) })
	rare := g.rareStates()
	entered := slices.ContainsFunc(rare, func(s string) bool { return !slices.Contains(g.rare, s) })
	g.rare = rare
	switch n := g.random.IntN(14); {
	case n < 2, n < 8 && entered && len(silent) == 0:
		return g.faults
	case n < 4, n < 12 && len(silent) > 1:
		return g.repairs
	}
	return g.operations
}

// rareStates lists the servers that do not run, and the detached volumes with data.
func (g *generator) rareStates() (all []string) {
	view := g.w.view()
	for _, in := range servers(view) {
		if in.Status.VM != cluster.VMActive {
			all = append(all, in.Spec.Name+" "+string(in.Status.VM))
		}
	}
	for v := range view.Volumes() {
		if len(v.Attachments) == 0 && g.w.isOwed(g.w.model.volume(view, v)) {
			all = append(all, v.Name)
		}
	}
	return all
}

// takeNamed takes the operation whose name starts so, whatever its conditions say.
func (g *generator) takeNamed(prefix string) {
	if line := g.newChoice().fill(actionNamed(prefix)); line != "" {
		g.names++
		g.w.take(line)
	}
}

func (g *generator) newName() string { return fmt.Sprintf("x%d", g.names) }

// take runs a step, and pauses. After a command in the background, the next step hits it at any moment.
func (g *generator) take(line string) {
	g.names++
	pauses := []string{"", "", "", "", "2s", "2s", "6s"}
	switch {
	case strings.HasPrefix(line, "fault blackout for"):
		pauses = []string{"8s", "25s", "60s"}
	case strings.HasPrefix(line, "fault "):
		pauses = []string{"", "2s", "8s", "25s", "25s", "60s"}
	case strings.HasPrefix(line, "kilonova ") && g.random.IntN(5) == 0:
		line += " &"
		pause := time.Duration(math.Pow(2000, g.random.Float64())) * time.Millisecond
		if g.w.copiesAreSlow.Load() && g.random.IntN(3) > 0 {
			pause = time.Duration(g.random.IntN(6000)) * time.Millisecond
		}
		pauses = []string{pause.String()}
	}
	g.w.take(line)
	if pause := pick(g.random, pauses); pause != "" {
		g.w.take("sleep " + pause)
	}
	if flipped, ok := strings.CutPrefix(line, "fault flip-byte "); ok && g.random.IntN(3) > 0 { // Only a scrub can notice it.
		g.scrub(strings.Fields(flipped)[1])
	}
	if strings.HasPrefix(line, "fault flip-copy ") {
		g.afterFlip(strings.Fields(line)[4])
	}
}

// scrub scrubs the server that has a disk.
func (g *generator) scrub(name string) {
	view := g.w.view()
	for _, in := range servers(view) {
		if slices.ContainsFunc(g.w.model.disksOf(view, in), func(d *disk) bool { return d.name == name }) {
			g.take("kilonova server scrub " + in.Spec.Name + " --wait")
		}
	}
}

// choose returns a step of one of the actions, or "".
func (g *generator) choose(actions []*action) string {
	c := g.newChoice()
	var tickets []*action
	for _, a := range actions {
		tickets = append(tickets, slices.Repeat([]*action{a}, c.weight(a))...)
	}
	g.random.Shuffle(len(tickets), func(i, j int) { tickets[i], tickets[j] = tickets[j], tickets[i] })
	reckless := g.random.IntN(15) == 0 // It tries an operation in a state for which it is not meant.
	for _, a := range tickets {
		c.host = c.chooseHost()
		line := c.try(a, reckless)
		if a.after != nil && c.mayPrepare() && g.random.Float64() < 0.6/float64(max(1, a.weight))+g.need(a) && (line == "" || sometimes(c)) {
			c.prepare(a)
			return c.try(a, false)
		}
		if line != "" {
			return line
		}
	}
	return ""
}

// try returns a step of the action, or "" if it is not possible now.
func (c *choice) try(a *action, reckless bool) string {
	fits := a.states == nil || c.server != nil && (reckless || slices.Contains(a.states, c.server.Status.VM))
	if !fits || a.when != nil && !a.when(c) {
		return ""
	}
	return c.fill(a)
}

// weight favours an action that would meet others on the server for the first time.
func (c *choice) weight(a *action) int {
	weight := max(1, a.weight) + int(10*c.need(a))
	if c.server == nil {
		return weight
	}
	c.w.mu.Lock()
	defer c.w.mu.Unlock()
	met, gain := c.w.history.met[c.server.Spec.Name], 0
	for _, other := range c.w.job.Unmet[a.name()] {
		if met[other] && !met[a.name()] {
			gain++
		}
	}
	return weight + 2*min(gain, 5)
}

// A choice is the server and the host that the next step is aimed at.
type choice struct {
	*generator
	view   *cluster.View
	server *cluster.Instance // nil: there is none
	host   *host
	volume *cluster.Volume // the last one that was chosen

	prepared bool   // The steps keep to that volume, and to what the last one has made.
	made     string // the last value of {new}
}

// newChoice mostly aims at the oldest server, so that many steps meet.
func (g *generator) newChoice() *choice {
	c := &choice{generator: g, view: g.w.view()}
	if all := servers(c.view); len(all) > 0 {
		c.server = pick(g.random, []*cluster.Instance{all[0], all[0], pick(g.random, all)})
	}
	c.host = c.chooseHost()
	return c
}

// chooseHost mostly returns a host that has the server's disks or a detached volume.
func (c *choice) chooseHost() *host {
	if c.server != nil {
		nodes := []cluster.NodeID{c.server.Node, c.server.Node, pick(c.random, nodesOf(c.server)), ""}
		if v := pick(c.random, slices.Collect(c.view.Volumes())); v != nil && len(v.Attachments) == 0 {
			nodes = append(nodes, v.File.Node)
		}
		if h := c.w.hostOf(pick(c.random, nodes)); h != nil {
			return h
		}
	}
	return pick(c.random, c.w.hosts)
}

// These are the conditions of actions.

func sometimes(c *choice) bool  { return c.random.IntN(2) == 0 }
func fewServers(c *choice) bool { return len(servers(c.view)) < 3 }
func fewVolumes(c *choice) bool { return len(slices.Collect(c.view.Volumes())) < 5 }
func hasReplica(c *choice) bool { return c.server.Replica != nil }
func isOff(c *choice) bool      { return c.host.off && !c.view.WasRemoved(c.host.id) }
func isShutDown(c *choice) bool { return shutDown(c.view) }

func isSilent(h *host) bool { return h != nil && (h.stopDaemon == nil || h.w.net.isIsolated(h)) }

func hostIsSilent(c *choice) bool { return c.server != nil && isSilent(c.w.hostOf(c.server.Node)) }

func hostIsDown(c *choice) bool { return c.server != nil && c.view.DeclaredDead(c.server.Node) }

// mayRevertVolume reports whether a volume with a snapshot is detached, as a revert needs it to be.
func mayRevertVolume(c *choice) bool {
	c.w.mu.Lock()
	defer c.w.mu.Unlock()
	for _, s := range c.w.saved {
		for d := range s.flushed {
			if v := volumeNamed(c.view, d.ids[0]); s.kind == "volume_snapshot" && v != nil && len(v.Attachments) == 0 {
				return true
			}
		}
	}
	return false
}

func mayRecover(c *choice) bool {
	return hostIsSilent(c) || c.server != nil && c.random.IntN(4) == 0 && (c.server.Status.VM == cluster.VMStopped || c.server.Status.VM == cluster.VMError)
}

func movesDisks(c *choice) bool {
	for v := range c.view.Volumes() {
		if v.Move != "" {
			return true
		}
	}
	return false
}

func poolIsDrained(c *choice) bool {
	return slices.ContainsFunc(slices.Collect(c.view.PoolDrains()), func(d *cluster.PoolDrain) bool { return d.Node == c.host.id })
}

func isDrained(c *choice) bool { return drained(c.view, c.host) }

func poolIsUsed(c *choice) bool {
	return c.host.pool.healthy() && len(c.w.model.scan([]string{c.host.pool.dir})) > 0
}

// mayRepairPool leaves a dead device in place for longer than one that is only unplugged.
func mayRepairPool(c *choice) bool {
	return !c.host.pool.healthy() && (!c.host.pool.dead || sometimes(c))
}

// mayKillPool leaves enough pools for each server and its replica.
func mayKillPool(c *choice) bool {
	return c.w.hostWhere(func(h *host) bool { return h.pool.dead }) == nil && poolIsUsed(c)
}

// mayLoseHost leaves three hosts, which three copies and a quorum need.
func mayLoseHost(c *choice) bool {
	return !c.sparesHosts && c.w.hostWhere(func(h *host) bool {
		return h.gone || h.forced || slices.ContainsFunc(c.w.script, func(line string) bool {
			return strings.Contains(line, "node leave") || strings.Contains(line, "node replace") && !strings.Contains(line, "--keep-node")
		})
	}) == nil
}

func mayRemove(c *choice) bool {
	return !c.view.WasRemoved(c.host.id) && (c.host.gone || isSilent(c.host) && mayLoseHost(c) && c.random.IntN(4) == 0)
}

// isRestoredInPlace reports whether the server has former disks that a cancelled restore returns to.
func isRestoredInPlace(c *choice) bool {
	if c.server == nil {
		return false
	}
	r, ok := c.view.BackupRestore(c.server.Mode.Restore + c.server.Mode.Overlay)
	return ok && r.Server.Replaces != 0
}

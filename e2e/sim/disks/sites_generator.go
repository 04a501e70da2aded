package disks

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"time"
)

// siteGenerator chooses the steps of a run with two sites. It goes by the ledger, and so by what the
// operator believes. It leaves the pools alone.
type siteGenerator struct {
	*sitePair
	random *rand.Rand
	marked []string
}

func generateSiteSteps(p *sitePair) {
	g := &siteGenerator{sitePair: p, random: rand.New(rand.NewPCG(p.a.job.Seed, 2))}
	g.createProject()
	kinds := []func(){g.switchSites, g.switchSites, g.backUp, g.backUp, g.repair}
	for _, kind := range []func(){
		g.activate, g.stepBack, g.disaster, g.reclaim, g.giveUp, g.changePower, g.fault, g.setClock, g.handOver, g.moveProject,
	} {
		if g.oneIn(3) {
			continue // A run with few kinds of step goes deeper.
		}
		kinds = append(kinds, kind)
	}
	for range 4 + g.random.IntN(12) {
		<-p.command
		pick(g.random, kinds)()
		g.take("sleep " + pick(g.random, []string{"2s", "2s", "15s", "15s", "40s", "70s"}))
	}
}

func (g *siteGenerator) oneIn(n int) bool { return g.random.IntN(n) == 0 }

func (g *siteGenerator) at(s *site, format string, args ...any) {
	g.take(s.name + ": " + fmt.Sprintf(format, args...))
}

func (g *siteGenerator) createProject() {
	g.take("a: server create web")
	g.take("a: server create db")
	shared := g.oneIn(4)
	if shared {
		g.take("a: volume create data --size 1 --type local-multiattach --wait")
		g.take("a: volume attach data web --wait")
	} else {
		g.take("a: volume create data --size 1 --pool fast --wait")
	}
	g.take("a: volume attach data db --wait")
	g.take("sleep 8s")
	if shared { // A server is not backed up while another can write to its volume.
		g.take("a: server stop web --wait")
		g.take("a: server stop db --wait")
	}
	g.take("a: back up")
	g.take("sleep 60s") // The second site reads the target every minute.
	g.take("b: standby create shop --target a")
	if !shared && g.oneIn(4) {
		g.take("a: replace " + pick(g.random, []string{"web", "db"}))
		g.take("a: back up")
		g.take("sleep 30s") // Until the standby has read that backup, it rightly keeps the former server.
	}
	g.mark()
}

func (g *siteGenerator) mark() {
	g.marked = append(g.marked, fmt.Sprint("t", len(g.marked)))
	g.take("mark " + g.marked[len(g.marked)-1])
}

// choose returns a server, mostly the site where it is not, and the flag that selects it or else none.
func (g *siteGenerator) choose() (v *siteServer, away *site, flag string) {
	v, away = pick(g.random, g.ledger.servers), pick(g.random, g.sites())
	if v.home != nil && !g.oneIn(8) {
		away = v.home.other
	}
	if g.oneIn(2) {
		flag = " --server " + v.name
	}
	return v, away, flag
}

// interruptible runs a command, which a fault sometimes hits at any moment.
func (g *siteGenerator) interruptible(s *site, line string) {
	if !g.oneIn(5) {
		g.at(s, "%s", line)
		return
	}
	g.at(s, "%s &", line)
	g.take("sleep " + (time.Duration(math.Pow(20000, g.random.Float64())) * time.Millisecond).String())
	g.fault()
	g.take("sleep 15s")
	g.repair()
}

func (g *siteGenerator) switchSites() {
	_, to, flag := g.choose()
	g.interruptible(to, "standby switch shop --yes --timeout 1m --from "+to.other.name+flag)
}

func (g *siteGenerator) backUp() {
	g.at(pick(g.random, g.sites()), "back up")
	g.mark()
}

// activate is a mistake unless the other site is off.
func (g *siteGenerator) activate() {
	_, at, flag := g.choose()
	g.interruptible(at, "standby activate shop --yes"+flag+pick(g.random, []string{"", "", " --now"}))
}

func (g *siteGenerator) stepBack() {
	_, at, flag := g.choose()
	g.interruptible(at, "standby activate shop --yes --before "+pick(g.random, g.marked)+flag)
}

func (g *siteGenerator) disaster() {
	_, at, _ := g.choose()
	g.take("fault power-cut " + at.other.name)
	g.at(at, "standby activate shop --yes")
	g.take("sleep 5s")
	g.at(at, "back up")
}

// reclaim sometimes first stops the servers at the other site, as the command asks.
func (g *siteGenerator) reclaim() {
	one, at, flag := g.choose()
	for _, v := range g.ledger.servers {
		if (flag == "" || v == one) && at.other.runs(v) && g.oneIn(2) {
			g.at(at.other, "server stop %s --wait", v.name)
		}
	}
	if g.oneIn(4) {
		g.take("fault cut-link " + pick(g.random, g.sites()).name)
	}
	g.at(at, "standby reclaim %s --yes%s", one.projectAt(at), flag)
}

func (g *siteGenerator) giveUp() {
	_, at, _ := g.choose()
	g.at(at, "standby create shop --overwrite --timeout 1m --target %s", at.other.name)
}

func (g *siteGenerator) changePower() {
	switch v, _, _ := g.choose(); {
	case v.home == nil:
	case v.home.runs(v):
		g.at(v.home, "server stop %s --wait", v.name)
	default:
		g.at(v.home, "server start %s --wait", v.name)
	}
}

func (g *siteGenerator) fault() {
	name := pick(g.random, g.sites()).name
	g.take(pick(g.random, []string{"fault cut-link", "fault cut-link " + name, "fault cut-target " + name, "fault power-cut " + name}))
}

// setClock puts a site's clock ahead or corrects it. A repair of the other faults leaves it as it is.
func (g *siteGenerator) setClock() {
	if s := pick(g.random, g.sites()); s.host.ClockLead() != 0 {
		g.take("repair clock " + s.name)
	} else {
		g.take("fault clock-ahead " + s.name + " " + pick(g.random, []string{"30s", "8m", "1h", "50h"}))
	}
}

// repair ends all other faults.
func (g *siteGenerator) repair() {
	if g.a.linkIsCut || g.b.linkIsCut {
		g.take("repair link")
	}
	wasOff := slices.ContainsFunc(g.sites(), func(s *site) bool { return s.host.off })
	for _, s := range g.sites() {
		if s.targetIsCut {
			g.take("repair target " + s.name)
		}
		if s.host.off {
			g.take("repair start " + s.name)
		}
	}
	if wasOff {
		g.take("sleep 10s")
	}
}

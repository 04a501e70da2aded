package clusterapi

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/kilonova/kilonova/cluster"
)

// DrainPlanner forecasts drains.
type DrainPlanner interface {
	// PlanDrain says what a drain of a node would do with each object.
	PlanDrain(view *cluster.View, n *cluster.Node, o cluster.DrainOptions) ([]cluster.DrainStep, error)

	// Recovers reports whether an instance is about to get back protection that it lacks. If it has lost
	// its replica and cannot get another, why has the reason.
	Recovers(in *cluster.Instance) (pending bool, why string)

	// NoPlaceForStandbyCopy says why no other node can take a standby's copy, or "" if one can.
	NoPlaceForStandbyCopy(c *cluster.StandbyCopy) (why string)
}

// DrainPlan is what a drain would do, below the key "drain_plan".
type DrainPlan struct {
	Steps   []DrainStep `json:"steps"`
	Refusal string      `json:"refusal"` // why the drain needs force; empty if it does not

	Estimate CopyEstimate `json:"estimate"`
}

// DrainStep is what a drain would do with one object.
type DrainStep struct {
	Kind    string `json:"kind"` // server, replica, third_copy, failover, volume, volume_replica or volume_snapshot
	ID      string `json:"id"`   // for a replica, a third copy or a failover, that of the server
	Name    string `json:"name"`
	To      string `json:"to"`      // a node's name; empty if it does not move
	Note    string `json:"note"`    // why it does not, or what the move costs
	Problem string `json:"problem"` // no_capacity, unprotected or empty
}

const (
	maxProblemsNamed = 3  // in a refusal
	maxHostsPlanned  = 16 // for a roll, because each plan looks at every HA server
)

func (s *server) recovers(in *cluster.Instance) (pending bool, why string) {
	if s.Drains == nil {
		return false, ""
	}
	return s.Drains.Recovers(in)
}

var ShowDrainPlan = route("GET /nodes/{node}/drain-plan", forAdmins, classRead, (*call).showDrainPlan,
	spec{reply: "drain_plan", summary: "Show where a drain would move everything", doc: "#nodes"})

func (c *call) showDrainPlan() (DrainPlan, error) {
	n, err := c.pathNode()
	if err != nil {
		return DrainPlan{}, err
	}
	cold := cmp.Or(c.r.URL.Query().Get("cold"), "false")
	if cold != "true" && cold != "false" {
		return DrainPlan{}, cluster.Errorf(cluster.Invalid, "The parameter cold must be true or false.")
	}
	o := cluster.DrainOptions{Cold: cold == "true"}
	steps, err := c.drainSteps(c.view, n, o)
	var load copyLoad
	load.addDrain(c.view, steps, o, c.diskFill(c.r.Context(), c.view)[n.ID])
	plan := renderDrainPlan(c.view, n, steps)
	plan.Estimate = c.estimate(c.view, load)
	return plan, err
}

func (s *server) drainSteps(view *cluster.View, n *cluster.Node, o cluster.DrainOptions) ([]cluster.DrainStep, error) {
	if s.Drains == nil {
		return nil, nil
	}
	return s.Drains.PlanDrain(view, n, o)
}

func renderDrainPlan(view *cluster.View, n *cluster.Node, steps []cluster.DrainStep) DrainPlan {
	plan := DrainPlan{Steps: []DrainStep{}}
	var problems []string
	for _, step := range steps {
		out := DrainStep{Kind: step.Kind, ID: step.ID, Name: step.Name, Note: strings.TrimSuffix(view.ReplaceHosts(step.Note, ""), "."), Problem: string(step.Problem)}
		if to, ok := view.Node(step.To); ok {
			out.To = to.Name
		}
		if plan.Steps = append(plan.Steps, out); step.Problem != "" {
			problems = append(problems, fmt.Sprintf("The %s %s: %s.", subjectOfStep(step.Kind), step.Name, out.Note))
		}
	}
	if more := len(problems) - maxProblemsNamed; more > 0 {
		problems = append(problems[:maxProblemsNamed], fmt.Sprintf("There are %d more problems.", more))
	}
	if len(problems) > 0 {
		plan.Refusal = fmt.Sprintf("The cluster cannot do without the node %s. %s", n.Name, strings.Join(problems, " "))
	}
	return plan
}

func subjectOfStep(kind string) string {
	return cmp.Or(map[string]string{
		"replica": "replica of the server", "third_copy": "third copy of the server", "failover": "HA server",
		"volume_replica": "replica of the volume", "volume_snapshot": "volume snapshot",
	}[kind], kind)
}

// checkDrain refuses a drain whose plan has a problem. The advice and the hint end the refusal.
func (s *server) checkDrain(view *cluster.View, n *cluster.Node, o cluster.DrainOptions, advice, hint string) error {
	steps, err := s.drainSteps(view, n, o)
	if plan := renderDrainPlan(view, n, steps); err == nil && plan.Refusal != "" {
		return cluster.Errorf(cluster.Conflict, "%s%s", plan.Refusal, advice).WithHint("%s", hint)
	}
	return err
}

// rolledHosts returns the hosts that a roll may reboot, the fullest first.
func rolledHosts(view *cluster.View, o cluster.RollOptions) []*cluster.Node {
	hosts := slices.DeleteFunc(slices.Collect(view.Hypervisors()), func(n *cluster.Node) bool { return !o.Includes(n.ID) })
	slices.SortStableFunc(hosts, func(a, b *cluster.Node) int {
		return cmp.Compare(view.Allocated(b.ID).MemoryMiB, view.Allocated(a.ID).MemoryMiB)
	})
	return hosts
}

// checkRoll is checkDrain for the fullest hosts of a roll.
func (s *server) checkRoll(view *cluster.View, o cluster.RollOptions, allowNoHA bool) error {
	hosts := rolledHosts(view, o)
	advice, hint := " Add capacity, or stop some servers.", ""
	if o.Update {
		advice += " Updates can also be installed without reboots."
	}
	if !allowNoHA {
		hint = " With --allow-no-ha, servers may be without their replica or their failover host meanwhile."
	}
	for _, n := range hosts[:min(len(hosts), maxHostsPlanned)] {
		if err := s.checkDrain(view, n, cluster.DrainOptions{Cold: o.Cold, Reboot: true, KeepReplicas: allowNoHA}, advice, hint); err != nil {
			return err
		}
	}
	return nil
}

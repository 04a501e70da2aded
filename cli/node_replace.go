package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/client"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

// replaceFlags are the flags of "kilonova node replace".
type replaceFlags struct {
	yes, dryRun, cancel bool
	inFull, keepNode    bool
	wait                backupWait
}

func newNodeReplaceCommand() *cobra.Command {
	r := &replaceFlags{}
	cmd := clusterCommand("replace NODE", "Bring a dead host's servers back on other hosts, and remove its node", cobra.ExactArgs(1), r.run)
	cmd.Long = `Shows how each server of a dead host will return and what it will lose, and asks once. Your answer
confirms that the host is powered off. Each server then starts from the newest data that has survived: its
replica, shared storage, an outdated copy or its newest backup. It keeps its ID and its settings.

No disk is erased. A server with no copy and no backup waits for its host, and the node is removed only if
nothing else has its only data there. The command ends with the one that joins a new host.

The cluster does the work, so it continues if you interrupt the command. Run it again to follow it, or to
retry the servers that failed.`
	cmd.Example = "  kilonova node replace node-3 --dry-run\n  kilonova node replace node-3\n  kilonova node replace node-3 --yes --keep-node"
	f := cmd.Flags()
	f.BoolVarP(&r.yes, "yes", "y", false, "confirm that the host is powered off, and accept the plan")
	f.BoolVar(&r.dryRun, "dry-run", false, "only show the plan")
	f.BoolVar(&r.keepNode, "keep-node", false, "do not remove the node, so that its newer disks can be recovered if it returns")
	f.BoolVar(&r.inFull, "in-full", false, "start a server only when all its disks are restored")
	f.BoolVar(&r.cancel, "cancel", false, "stop a replacement; the servers that are on their way continue")
	cmd.MarkFlagsMutuallyExclusive("dry-run", "cancel")
	return r.wait.addFlags(cmd)
}

func (r *replaceFlags) run(cmd *cobra.Command, l *clusterClient, args []string) error {
	ctx := cmd.Context()
	if r.cancel {
		if _, err := call(ctx, l, clusterapi.EndReplacement.At(args[0])); err != nil {
			return err
		}
		printLine(l.text, "The replacement of %s has ended.", args[0])
		return l.out.result(attributes{"node": args[0], "cancelled": true})
	}
	replacement, err := call(ctx, l, clusterapi.PlanReplacement.At(args[0]))
	if err != nil {
		return err
	}
	if plan := replacement; plan.Status == "planned" || r.dryRun {
		if err := r.showPlan(l, plan); err != nil || r.dryRun {
			return errors.Join(err, l.out.result(plan))
		}
		if err := r.confirm(cmd, l, plan.Node.Name); err != nil {
			return err
		}
		req := clusterapi.NewReplacement{Plan: plan.Plan, Instant: !r.inFull, KeepNode: r.keepNode}
		if replacement, err = callWith(ctx, l, clusterapi.BeginReplacement.At(args[0]), &req); err != nil {
			return err
		}
	}
	if r.wait.skip {
		printLine(l.text, "%s is being replaced. Run the command again to follow that.", replacement.Node.Name)
		return l.out.result(replacement)
	}
	ended, err := r.follow(cmd, l, replacement.Node)
	if err != nil {
		return err
	}
	return l.finishReplacement(ctx, ended)
}

func (r *replaceFlags) showPlan(l *clusterClient, plan clusterapi.Replacement) error {
	if l.out.json {
		return nil
	}
	columns := []column[clusterapi.ReturningServer]{
		{"Server", "name", func(s clusterapi.ReturningServer) any { return s.Name }},
		{"Project", "project", func(s clusterapi.ReturningServer) any { return s.Project.Name }},
		{"Returns from", "from", func(s clusterapi.ReturningServer) any { return returnsFrom[s.From] }},
		{"Loses", "loses", func(s clusterapi.ReturningServer) any { return describeLoss(s, plan.DownSince) }},
	}
	if len(plan.Servers) == 0 {
		printLine(l.text, "%s has no servers.", plan.Node.Name)
	} else if err := printList(l.out, columns, plan.Servers); err != nil {
		return err
	}
	for _, s := range plan.Servers {
		if s.From == "none" {
			printLine(l.text, "%s stays down. %s", s.Name, s.Why)
		}
		if s.ByClock {
			printLine(l.text, "The %s of %s %s.", s.From, s.Name, chosenByClock)
		}
		for _, b := range s.NewerBackups {
			disk := "root disk"
			if b.Volume != nil {
				disk = "volume " + cmp.Or(b.Volume.Name, b.Volume.ID)
			}
			printLine(l.text, "Backup %s has newer data of the %s of %s, from %s. `kilonova backup restore %[1]s` restores it beside the server.",
				b.BackupID, disk, s.Name, b.DataTime.Local().Format(time.DateTime))
		}
		if len(s.KeptVolumes) > 0 {
			printLine(l.text, "%s keeps the newer data of these volumes, which have survived: %s.", s.Name, joinRefs(s.KeptVolumes))
		}
	}
	if len(plan.Refetched) > 0 {
		printLine(l.text, "Standbys fetch their copies of these again: %s.", joinRefs(plan.Refetched))
	}
	switch {
	case len(plan.Remains) > 0:
		printLine(l.text, "The node stays in the cluster, because it has the only data of: %s.", joinRemains(plan.Remains))
	case r.keepNode:
		printLine(l.text, "The node stays in the cluster.")
	default:
		printLine(l.text, "The node is then removed, and what only its disks have can no longer be recovered. --keep-node keeps it.")
	}
	return nil
}

var returnsFrom = map[string]string{
	"replica": "its replica", "shared": "shared storage", "copy": "an outdated copy", "backup": "its backup", "none": "nothing",
}

func describeLoss(s clusterapi.ReturningServer, downSince *time.Time) string {
	switch {
	case s.From == "none":
		return ""
	case s.DataTime == nil:
		return "nothing"
	case s.WasOff && len(s.DetachedVolumes) == 0:
		return "nothing, because it was off"
	}
	span := max(cmp.Or(downSince, new(time.Now())).Sub(*s.DataTime), time.Second)
	length := span.Round(time.Second).String()
	if span >= time.Hour {
		length = strings.TrimSuffix(span.Round(time.Minute).String(), "0s")
	}
	loss := fmt.Sprintf("%s of writes, since %s", length, s.DataTime.Local().Format(time.DateTime))
	if len(s.DetachedVolumes) > 0 {
		loss += "; the volumes " + joinRefs(s.DetachedVolumes)
	}
	return loss
}

func joinRefs(refs []clusterapi.Ref) string {
	return strings.Join(namesOf(refs, func(r clusterapi.Ref) string { return cmp.Or(r.Name, r.ID) }), ", ")
}

func joinRemains(all []clusterapi.SoleCopy) string {
	return strings.Join(namesOf(all, func(c clusterapi.SoleCopy) string {
		return strings.ReplaceAll(c.Type, "_", " ") + " " + cmp.Or(c.Name, c.ID)
	}), ", ")
}

// confirm differs from confirmation.ask in that a script has to pass --yes.
func (r *replaceFlags) confirm(cmd *cobra.Command, l *clusterClient, node string) error {
	switch {
	case r.yes:
		return nil
	case !l.out.forPeople() || !hasTerminal(cmd):
		return fmt.Errorf("if %s still runs its guests, they will run twice and corrupt their disks: power it off, then pass --yes", node)
	}
	return askYes(cmd, fmt.Sprintf("If %s still runs its guests, they will run twice. Is it powered off, and do you accept this plan?", node))
}

// follow waits for the end of a replacement, and reports each server as it arrives.
func (r *replaceFlags) follow(cmd *cobra.Command, l *clusterClient, node clusterapi.Ref) (got clusterapi.Replacement, err error) {
	told := map[string]string{}
	err = r.wait.until(cmd, "node "+node.Name, func(ctx context.Context) (workState, error) {
		replacements, err := call(ctx, l, clusterapi.ListReplacements)
		if err != nil {
			return workState{}, err
		}
		i := slices.IndexFunc(replacements, func(one clusterapi.Replacement) bool { return one.Node.ID == node.ID })
		if i < 0 {
			return workState{}, errors.New("its replacement was cancelled")
		}
		got = replacements[i]
		for _, s := range got.Servers {
			if line := describeReturn(s); line != "" && line != told[s.ID] {
				told[s.ID] = line
				printLine(cmd.ErrOrStderr(), "%s %s", s.Name, line)
			}
		}
		return workState{text: "bringing its servers back", percent: -1, done: got.Status == "ended"}, nil
	})
	return got, err
}

func describeReturn(s clusterapi.ReturningServer) string {
	switch {
	case s.State == "back" && s.Stopped:
		return "is back on " + s.Host + ", and stays stopped."
	case s.State == "back":
		return "is back on " + s.Host + "."
	case s.State == "copying" && s.Why == "":
		return "runs on " + s.Host + ", while its disks are restored."
	case s.State == "failed":
		return "has failed: " + s.Why
	case s.State == "left" && s.From != "none":
		return "was left alone. " + s.Why
	case s.State != "left" && s.Why != "":
		return "is waiting: " + s.Why
	}
	return ""
}

// finishReplacement prints the result and the command that joins a new host. It fails if a server is still down.
func (l *clusterClient) finishReplacement(ctx context.Context, r clusterapi.Replacement) error {
	name := r.Node.Name
	var down []string
	for _, s := range r.Servers {
		if s.State == "failed" || s.From == "none" {
			down = append(down, s.Name)
		}
	}
	switch {
	case r.Removed:
		printLine(l.text, "%s was removed from the cluster.", name)
	case len(r.Remains) > 0:
		printLine(l.text, "%s stays in the cluster, because it has the only data of: %s.", name, joinRemains(r.Remains))
		printLine(l.text, "Repair the host to get that back, or abandon it with: kilonova node remove %s --force", name)
	default:
		printLine(l.text, "%s stays in the cluster: %s.", name, r.NotRemoved)
	}
	join, err := l.joinCommand(ctx)
	if err == nil {
		printLine(l.text, "To add a new host, run this on it within an hour:")
		printLine(l.text, "  %s", join)
	}
	if len(down) > 0 {
		err = errors.Join(err, fmt.Errorf("these servers are not back: %s", strings.Join(down, ", ")))
	}
	return errors.Join(err, l.out.result(struct {
		clusterapi.Replacement
		Join string `json:"join_command,omitempty"`
	}{r, join}))
}

// joinCommand creates a token for one host, and returns the command that uses it. That has the bridges
// of another host.
func (l *clusterClient) joinCommand(ctx context.Context) (string, error) {
	var token clusterapi.Token
	nodes, err := call(ctx, l, clusterapi.ListNodes)
	if err == nil {
		token, err = callWith(client.SendOnce(ctx), l, clusterapi.CreateToken, clusterapi.TokenRequest{})
	}
	if err != nil {
		return "", fmt.Errorf("create a join token: %w", err)
	}
	peer := clusterapi.Node{Address: "NODE_ADDRESS"}
	if i := slices.IndexFunc(nodes, func(n clusterapi.Node) bool { return n.State == "up" && n.Role == "hypervisor" }); i >= 0 {
		peer = nodes[i]
	}
	line := fmt.Sprintf("kilonova node join %s --token %s --bind NEW_ADDRESS", peer.Address, token.Text)
	for _, label := range slices.Sorted(maps.Keys(peer.Bridges)) {
		line += fmt.Sprintf(" --bridge %s=%s", label, peer.Bridges[label])
	}
	return line + " --enrol-only && systemctl start kilonova", nil
}

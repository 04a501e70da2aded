package events

import (
	"cmp"
	"strings"
	"time"
	"unicode"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/lazyregexp"
)

// The most characters that a sentence has of a name and of a message. With them, any sentence fits
// into a message of every chat service.
const (
	maxSentenceName    = 80
	maxSentenceMessage = 400
)

// predicates say what happened to the object of an event that the cluster made itself, after a success
// and after a failure. Other actions are spelled out as they are.
var predicates = map[string][2]string{
	"server.active": {"is running"}, "server.stopped": {"has stopped"}, "server.paused": {"is paused"},
	"server.suspended": {"is suspended"}, "server.rescued": {"is in rescue mode"}, "server.shelved": {"is shelved"},
	"server.shelved_offloaded": {"is shelved and has left its node"}, "server.soft_deleted": {"is deleted and can still be restored"},
	"server.deleted": {"is deleted"}, "server.error": {"is in the state ERROR"}, "server.fenced": {"is restarted"},
	"server.crashed":          {"", "has crashed"},
	"server.replica_failed":   {"", "could not get its replica"},
	"server.scrub_failed":     {"", "could not be scrubbed"},
	"server.copies_differ":    {"", "has copies that differ"},
	"server.storage_lost":     {"", "has lost its storage and fails over"},
	"server.medium_failed":    {"", "could not change its CD-ROM"},
	"server.migration_ended":  {"was migrated", "could not be migrated"},
	"server.disk_moved":       {"has moved a disk", "could not move a disk"},
	"volume.moved":            {"has moved to another pool", "could not move to another pool"},
	"import.ended":            {"has finished", "has failed"},
	"import.machine_failed":   {"could not import a machine"},
	"storage_pool.drained":    {"is drained"},
	"server.resize_ended":     {"was resized", "could not be resized"},
	"server.evacuation_ended": {"was evacuated", "could not be evacuated"},
	"server.failover_ended":   {"has failed over", "could not fail over"},

	"node.joined": {"has joined the cluster"}, "node.became_leader": {"is the leader"}, "node.down": {"does not answer"},
	"node.link_down": {"has lost a link"}, "node.link_up": {"has its link back"},
	"node.up": {"answers again"}, "node.declared_dead": {"was declared dead"}, "node.returned": {"is back"},
	"node.wait_expired": {"is no longer awaited"},
	"node.replaced":     {"was replaced", "could not be replaced in full"},
	"node.rolled":       {"had its turn in the roll"}, "node.roll_failed": {"stopped the roll"},
	"node.resumed_guests": {"has resumed its frozen guests"},
	"node.fenced":         {"was fenced"}, "node.unfenced": {"is no longer fenced"}, "node.fence_lost": {"has lost its fence"},
	"node.bmc_failed": {"has a BMC that cannot be used"}, "node.bmc_recovered": {"has a working BMC again"},
	"node.powering_off": {"is being powered off through its BMC"}, "node.confirmed_off": {"is off, as its BMC confirms"},
	"node.fence_problem": {"has a problem with fencing"},
	"cluster.restored":   {"has restored the cluster"}, "cluster.recovered": {"has recovered the cluster"},

	actionProblem: {"has a problem"},

	"backup.completed": {"is complete"}, "backup.failed": {"has failed"}, "backup.damaged": {"is damaged"},
	"backup.restored": {"was restored", "could not be restored"}, "backup.deleted": {"was deleted", "could not be deleted"},
	"backup.verified":      {"was verified", "could not be verified"},
	"backup_target.failed": {"cannot be used"}, "backup_target.recovered": {"can be used again"},
	"backup_target.unread":    {"was not read after an outage"},
	"backup_target.verified":  {"was verified", "could not be verified"},
	"backup_target.collected": {"had its garbage collected", "could not have its garbage collected"},
	"backup_schedule.failed":  {"did not save everything"}, "backup_schedule.skipped": {"skipped a backup"},
	"backup_schedule.rescheduled": {"was rescheduled"},
	"backup.tested":               {"has passed its restore test", "has failed its restore test"},
	"backup_target.locked":        {"has locked its protected backups", "could not lock a protected backup"},

	"standby.failed": {"has a fault"}, "standby.activated": {"was activated", "could not be activated in full"},
	"project.handed_over": {"was handed over", "could not be handed over"},
	"standby.too_old":     {"is too old"}, "standby.caught_up": {"is recent again"},
	"standby.blocked": {"cannot be activated in full"}, "standby.unblocked": {"can be activated again"},
	"server.taken_over": {"was taken over by another cluster"},

	actionQuorumLost: {"lost the quorum"}, actionQuorumRegained: {"has a quorum again"},
	"server.restoring":       {"continues its restore", "cannot continue its restore"},
	"server.stopped_on_host": {"was stopped on its host"}, "server.replaced": {"was replaced by a restored server"},

	"storage_pool.space_low":       {"is low on space"},
	"storage_pool.space_critical":  {"is almost full"},
	"storage_pool.space_recovered": {"is no longer low on space"},
	"storage_pool.unavailable":     {"cannot be used"},
	"storage_pool.recovered":       {"is no longer unavailable"},
	"node.disk_failing":            {"has a failing disk"},
	"node.disk_recovered":          {"no longer reports a disk as failing"},
	"node.mirror_degraded":         {"has a degraded mirror"},
	"node.mirror_recovered":        {"no longer reports a mirror as degraded"},

	"certificate.expiring": {"expires soon"}, "certificate.expired": {"has expired"},

	"webhook.failed": {"is losing events"}, "webhook.recovered": {"receives events again"},
	"events.suppressed": {"did not record some events"}, cluster.ActionEventsDropped: {"has lost events"},
}

// clusterByID is how messages name the source of a backup of the cluster's state.
var clusterByID = lazyregexp.New(`\bcluster [0-9a-f-]{36}`)

// sentence describes an event in one line, in the Markdown that Slack, Mattermost and Discord share.
func sentence(e *cluster.LogEvent, now time.Time) string {
	text := headline(e, literal)
	if at := e.Time.Std(); now.Sub(at) > time.Minute { // the chat shows only when the message arrived
		text += " (" + at.UTC().Format("2 Jan 15:04 UTC") + ")"
	}
	if e.Failed {
		text = "⚠️ " + text
	}
	if e.Message == "" {
		return text + "."
	}
	return text + ": " + literal(eventMessage(e), maxSentenceMessage)
}

func eventMessage(e *cluster.LogEvent) string {
	return clusterByID.ReplaceAllString(e.Message, "the cluster's state")
}

// headline says what happened to which object, without a full stop. quote formats each name.
func headline(e *cluster.LogEvent, quote func(name string, limit int) string) string {
	object := strings.ReplaceAll(e.ObjectType, "_", " ")
	if name := cmp.Or(e.ObjectName, e.Object); name != "" {
		object += " " + quote(name, maxSentenceName)
	}
	if project := cmp.Or(e.ProjectName, string(e.Project)); project != "" && e.ObjectType != "project" && object != "" {
		object += " in project " + quote(project, maxSentenceName)
	}
	_, verb, _ := strings.Cut(e.Action, ".")
	verb = strings.ReplaceAll(verb, "_", " ")
	var text string
	predicate, known := predicates[e.Action]
	if e.Failed {
		predicate[0] = cmp.Or(predicate[1], predicate[0])
	}
	switch user := cmp.Or(e.UserName, string(e.User)); {
	case known:
		text = cmp.Or(object, "the event log") + " " + predicate[0]
	case user != "":
		text = "user " + quote(user, maxSentenceName) + request(verb, object, e.Failed)
	default:
		text = cmp.Or(object, "the cluster") + " reports: " + verb
	}
	return strings.ToUpper(text[:1]) + text[1:]
}

// request returns the predicate for a user's request.
func request(verb, object string, failed bool) string {
	switch {
	case verb == "login":
		verb = "log in"
	case verb == "action":
		verb = "act on"
	case strings.Contains(verb, " ") && !strings.HasPrefix(verb, "live ") && !strings.HasPrefix(verb, "force "):
		verb += " for" // the verb has its own object, as in "attach volume"
	}
	if failed {
		return strings.TrimRight(" failed to "+verb+" "+object, " ")
	}
	return strings.TrimRight(" asked to "+verb+" "+object, " ")
}

// mention matches an @ that does not follow a letter or a digit, as it does in an email address.
var mention = lazyregexp.New(`\B@|_@`)

// literal returns users' text as a code span, in which no service reads Markdown. Slack and Mattermost
// read <!channel> and <URL|label> even there, so angle brackets are replaced, and a zero-width space
// breaks up each mention.
func literal(text string, limit int) string {
	text = strings.NewReplacer("`", "'", "<", "‹", ">", "›").Replace(plain(text, limit))
	return "`" + mention.ReplaceAllString(text, "$0\u200b") + "`"
}

// plain returns users' text as one line of at most limit characters.
func plain(text string, limit int) string {
	runes := []rune(strings.Map(func(r rune) rune {
		if !unicode.IsGraphic(r) { // line ends, and changes of the writing direction
			return ' '
		}
		return r
	}, text))
	if len(runes) > limit {
		runes = append(runes[:limit-1], '…')
	}
	return string(runes)
}

package events

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/node/events/smtpclient"
)

const quorumAdvice = `Without a quorum, nobody can log in or change anything, and no server fails over.

Start the missing hosts, or repair their network. The cluster then continues by itself.
If they are lost for good, power them off and run "kilonova node recover" as root on a surviving host.
Meanwhile, "kilonova node guest" lets root list, reach and stop the guests of a host.

If the missing hosts are running and reach each other, they may have a quorum without this node.

`

// outageCause names the voters that do not answer, and counts the other such hosts.
func outageCause(q clusterapi.Quorum) string {
	var missing []string
	voters, others := 0, 0
	for _, h := range q.Hosts {
		if h.Voter {
			voters++
		}
		if !h.Answers && h.Voter {
			missing = append(missing, fmt.Sprintf("%s (%s)", plain(h.Name, maxSentenceName), h.Address))
		} else if !h.Answers {
			others++
		}
	}
	text := fmt.Sprintf("Missing voters: %s. A quorum needs %d of %d.", strings.Join(missing, ", "), q.Needed, voters)
	if len(missing) == 0 {
		text = "No voter is known to be down: check their disks, their logs and port 7443."
	}
	if others > 0 {
		text += fmt.Sprintf(" Other missing hosts: %d.", others)
	}
	return text
}

// mail tells the destinations that have not got it yet of an outage.
func (w *QuorumWatch) mail(ctx context.Context, view *cluster.View, o *outage) {
	self, ok := view.Node(w.Self)
	if !ok || time.Now().Before(o.retryAt) || view.Restored().Held() {
		return
	}
	e := &cluster.LogEvent{Action: actionQuorumLost, Failed: true, ObjectType: "node", ObjectName: self.Name}
	subject := headline(e, quoted)
	text := fmt.Sprintf("%s at %s.\n%s\n\n%s", subject, mailTime(o.Since), o.Cause, quorumAdvice)
	for stored := range view.Webhooks() {
		hook := *stored
		hook.Actions, _ = rest.ActionPrefixes(hook.Actions...)
		if hook.Mail == nil || !hook.Wants(e) || slices.Contains(o.Mailed, hook.ID) {
			continue
		}
		err := sendMail(ctx, w.DialMail, &hook, formatMail(view, &hook, mailContent{o.id(w.Self), subject, text}, time.Now()))
		if _, partial := errors.AsType[smtpclient.PartialError](err); err != nil && !partial {
			w.Log.Warn("failed to mail the loss of the quorum, will retry", "webhook", hook.Name, "err", err)
			continue
		}
		o.Mailed = append(o.Mailed, hook.ID)
		w.save(o)
	}
	o.retryAt = time.Now().Add(mailPause)
}

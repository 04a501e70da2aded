package events

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode/utf16"

	"github.com/kilonova/kilonova/cluster"
)

func TestSentence_NamesWhoDidWhat(t *testing.T) {
	now := time.Date(2026, 1, 31, 12, 0, 0, 0, time.UTC)
	server := func(action, user string, failed bool, message string) cluster.LogEvent {
		return cluster.LogEvent{
			Time: cluster.At(now), Action: action, Failed: failed, Message: message, UserName: user,
			ObjectType: "server", Object: "70a5", ObjectName: "web-1", Project: "9b2e", ProjectName: "shop",
		}
	}
	for want, e := range map[string]cluster.LogEvent{
		"User `al@example.org` asked to reboot server `web-1` in project `shop`.":                server("server.reboot", "al@example.org", false, ""),
		"⚠️ User `al` failed to attach a volume to server `web-1` in project `shop`: `409 Busy`": server("server.attach_volume", "al", true, "409 Busy"),
		"⚠️ Server `web-1` in project `shop` could not restart on another host: `No node fits.`": server("server.failover_ended", "", true, "No node fits."),
		"Server `web-1` in project `shop` reports: new thing.":                                   server("server.new_thing", "", false, ""),
		"⚠️ Backup `b` has failed: `Could not save the cluster's state.`": {
			Time: cluster.At(now), Action: "backup.failed", Failed: true, ObjectType: "backup", ObjectName: "b",
			Message: "Could not save cluster 7a23d466-b818-43d2-b722-ca9711f43cf4.",
		},
		"⚠️ User `bob` failed to log in (31 Jan 11:00 UTC).": {
			Time: cluster.At(now.Add(-time.Hour)), Action: "user.login", Failed: true, UserName: "bob",
		},
	} {
		if got := sentence(&e, now); got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
}

// Names and messages are as long as they can be, and full of each service's markup.
func TestPayload_KeepsUsersTextAsTextAndWithinTheLimits(t *testing.T) {
	for _, filler := range []string{"x", "😀", "@", "&"} {
		text := "` @everyone _@all <!channel> <https://example.org|here>\n\u202e# [a](b)" + strings.Repeat(filler, 2000)
		events := slices.Repeat([]*cluster.LogEvent{{
			Action: "server.stop", Failed: true, Message: text, UserName: text, ProjectName: text, ObjectType: "server", ObjectName: text,
		}}, maxDelivery)
		for _, format := range []cluster.WebhookFormat{cluster.WebhookJSON, cluster.WebhookSlack, cluster.WebhookMattermost, cluster.WebhookDiscord} {
			body, n, err := payload(format, events, time.Time{})
			var got struct {
				Text, Content string
				Events        []cluster.EventJSON
			}
			if err != nil || json.Unmarshal(body, &got) != nil {
				t.Fatalf("%s: %v", body, err)
			}
			message := strings.ReplaceAll(got.Text+got.Content, "&amp;", "&")
			if length := len(utf16.Encode([]rune(message))); length == 0 || length > 2000 || (got.Content != "") != (format == cluster.WebhookDiscord) {
				t.Errorf("%q has a message of %d characters in %.20s", format, length, body)
			}
			for _, markup := range []string{"@everyone", "@all", "<", ">", "\u202e", "\n#"} {
				if strings.Contains(message, markup) {
					t.Errorf("%q has %q", format, markup)
				}
			}
			if format == cluster.WebhookJSON && len(got.Events) != maxDelivery || format != cluster.WebhookJSON && strings.Count(message, "`") != 8*n {
				t.Errorf("%q has %d events in %s", format, n, message)
			}
		}
	}
}

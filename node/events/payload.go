package events

import (
	"encoding/json"
	"fmt"
	"strings"
	"time"
	"unicode/utf16"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/eventtext"
)

const (
	// maxChatText is the length of a message in UTF-16 units. Discord refuses more than 2,000
	// characters, and Slack and older versions of Mattermost split a message at 4,000.
	maxChatText = 1950

	// suppressEmbeds is Discord's flag for a message without previews of links.
	suppressEmbeds = 1 << 2
)

// payload returns the body of a request with the first n of the events, of which there is at least one.
// For a chat service, n is the number that fit into a message.
func payload(format cluster.WebhookFormat, events []*cluster.LogEvent, now time.Time) (body []byte, n int, err error) {
	var lines []string
	for length := 0; n < len(events); n++ {
		line := sentence(events[n], now)
		if length += len(utf16.Encode([]rune(line))) + 1; length > maxChatText && n > 0 {
			break
		}
		lines = append(lines, line)
	}
	text := strings.Join(lines, "\n")
	var fields map[string]any
	switch format {
	case cluster.WebhookSlack:
		fields = map[string]any{"text": strings.ReplaceAll(text, "&", "&amp;"), "unfurl_links": false, "unfurl_media": false}
	case cluster.WebhookMattermost:
		fields = map[string]any{"text": text}
	case cluster.WebhookDiscord:
		fields = map[string]any{"content": text, "allowed_mentions": map[string]any{"parse": []string{}}, "flags": suppressEmbeds}
	default:
		if n < len(events) {
			text += fmt.Sprintf("\nFurther events: %d.", len(events)-n)
		}
		all := make([]cluster.EventJSON, len(events))
		for i, e := range events {
			all[i] = eventtext.JSON(e, true)
		}
		fields, n = map[string]any{"events": all, "text": text}, len(events)
	}
	body, err = json.Marshal(fields)
	return body, n, err
}

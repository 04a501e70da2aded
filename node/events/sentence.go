package events

import (
	"strings"
	"time"
	"unicode"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/eventtext"
	"github.com/kilonova/kilonova/internal/lazyregexp"
)

// The most characters that a sentence has of a name and of a message. With them, any sentence fits
// into a message of every chat service.
const (
	maxSentenceName    = 80
	maxSentenceMessage = 400
)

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
	return eventtext.Headline(e, func(name string) string { return quote(name, maxSentenceName) })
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

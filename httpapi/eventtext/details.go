package eventtext

import (
	"cmp"
	"slices"
	"strings"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/lazyregexp"
)

var (
	// httpStatus matches the start of the message of a refused request.
	httpStatus = lazyregexp.New(`^([45]\d\d) [A-Z][A-Za-z ]+(?:: |$)`)

	anyID = lazyregexp.New(`\b(?:[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}|[0-9a-f]{32})\b`)

	// member matches the name of a member in a value such as "start=10.0.0.2 end=10.0.0.9".
	member = lazyregexp.New(`\b[a-z][a-z0-9_.]*=`)

	// resumeTag matches the tag in which the web UI keeps the weight of a drained pool member.
	resumeTag = lazyregexp.New(`(, )?resume-weight=\d+`)
)

// Details words an event's message and changes, as in "enabled: yes → no; volumes: added data".
// nameOf returns the name of the object with an ID, or "".
func Details(j *cluster.EventJSON, nameOf func(id string) string) string {
	var parts []string
	message := j.Message
	if status := httpStatus.FindStringSubmatch(message); status != nil && j.Result == "failed" {
		message = cmp.Or(message[len(status[0]):], refusals[status[1]], "The request failed.")
	}
	if j.Changes != nil {
		for _, change := range *j.Changes {
			if text := describeChange(change, nameOf); text != "" {
				parts = append(parts, text)
			}
		}
	}
	if message != "" && parts != nil {
		message = strings.TrimSuffix(message, ".") + ". "
	}
	return ownNames.Replace(message + strings.Join(parts, "; "))
}

// describeChange returns "" for a change that has nothing to say to a reader.
func describeChange(c cluster.EventChange, nameOf func(string) string) string {
	label, unit, negated := describeField(c.Field)
	value := func(text string) string {
		switch {
		case text == "true" || text == "false":
			return map[bool]string{true: "yes", false: "no"}[(text == "true") != negated]
		case text == "":
			return "none"
		case slices.Contains(constantFields, c.Field):
			return strings.ToLower(strings.ReplaceAll(text, "_", " "))
		case slices.Contains(structuredFields, c.Field):
			text = member.ReplaceAllStringFunc(text, func(name string) string { return fieldLabel(name[:len(name)-1]) + " " })
		}
		return anyID.ReplaceAllStringFunc(text, func(id string) string { return cmp.Or(nameOf(id), id) }) + unit
	}
	if c.Field == "tags" {
		without := func(tags string) string { return strings.TrimPrefix(resumeTag.ReplaceAllString(tags, ""), ", ") }
		if c.Old, c.New = without(c.Old), without(c.New); c.Old == c.New {
			return ""
		}
	}
	text := value(c.New)
	if c.Old != "" {
		text = value(c.Old) + " → " + text
	}
	if slices.Contains(listFields, c.Field) {
		text = cmp.Or(listChange(c, value), text)
	}
	switch {
	case !anyID.MatchString(text):
		return label + ": " + text
	case c.Old == "" && !slices.Contains(listFields, c.Field):
		return ""
	}
	return label + " changed"
}

// listChange says which items a list has gained and lost.
func listChange(c cluster.EventChange, value func(string) string) string {
	var parts []string
	for _, side := range [][3]string{{"added ", c.New, c.Old}, {"removed ", c.Old, c.New}} {
		others := strings.Split(side[2], ", ")
		own := slices.DeleteFunc(strings.Split(side[1], ", "), func(item string) bool { return item == "" || slices.Contains(others, item) })
		if len(own) > 0 {
			parts = append(parts, side[0]+value(strings.Join(own, ", ")))
		}
	}
	return strings.Join(parts, " and ")
}

// describeField returns the label of a field, the unit of its values, and whether the label means
// the opposite of the field.
func describeField(field string) (label, unit string, negated bool) {
	for suffix, name := range units {
		if rest, ok := strings.CutSuffix(field, suffix); ok {
			return fieldLabel(rest), name, false
		}
	}
	if label, ok := opposites[field]; ok {
		return label, "", true
	}
	return fieldLabel(field), "", false
}

func fieldLabel(field string) string {
	var words []string
	for part := range strings.SplitSeq(cmp.Or(fieldLabels[field], field), ".") {
		for word := range strings.SplitSeq(cmp.Or(fieldLabels[part], part), "_") {
			words = append(words, cmp.Or(fieldWords[word], word))
		}
	}
	return strings.Join(words, " ")
}

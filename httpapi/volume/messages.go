package volume

import (
	"cmp"
	"net/http"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// A volume has no field that says why it is in error: Cinder tells that in messages ("openstack volume message list"). Here a message is what the state holds against a volume
// or a snapshot. It has that thing's ID, and lasts as long as the trouble does, or until it is deleted.

func messageRoutes() []route {
	return []route{
		{"GET", "/messages", (*call).listMessages},
		{"GET", "/messages/{id}", (*call).showMessage},
		{"DELETE", "/messages/{id}", (*call).deleteMessage},
	}
}

// message is why something went wrong with a volume or a snapshot.
type message struct {
	id, kind string // of the thing
	text     string // "": nothing did
	times    cluster.VolumeTimes
}

func messageOfVolume(v *cluster.Volume) message {
	return message{string(v.ID), "VOLUME", v.Fault, v.Times}
}

func messageOfSnapshot(n *cluster.VolumeSnapshot) message {
	return message{string(n.ID), "VOLUME_SNAPSHOT", n.Fault, n.Times}
}

// at is when the thing was changed last: the state keeps no time of the trouble itself.
func (m message) at() cluster.Time { return cmp.Or(m.times.Updated, m.times.Created) }

// unknownEvent ends Cinder's name of an event: an action that it has no number for, and its unknown error (cinder/message/message_field.py): its own words are a fixed few.
const unknownEvent = "_000_001"

// messageLife is Cinder's message_ttl. Messages here do not expire, so they last at least as long.
const messageLife = 30 * cluster.Day

// shown reports whether there is a message that has not been deleted.
func (c *call) shown(m message) bool { return m.text != "" && !c.View.VolumeNote(m.id).Dismissed }

func (c *call) renderMessage(m message) map[string]any {
	return map[string]any{
		"id": m.id, "event_id": "VOLUME_" + m.kind + unknownEvent, "message_level": "ERROR", "user_message": rest.MessageFor(c.View, c.Caller.Admin(), m.text),
		"resource_type": m.kind, "resource_uuid": m.id,
		"created_at": stamp(m.at()), "guaranteed_until": stamp(m.at().Add(messageLife)),
		"request_id": orNull(c.View.VolumeNote(m.id).Request), "links": c.links("/messages/" + m.id),
	}
}

func (c *call) listMessages() error {
	var items []item
	add := func(m message) {
		if c.shown(m) {
			items = append(items, item{id: m.id, born: m.at(), show: func() any { return c.renderMessage(m) },
				values: map[string]string{"id": m.id, "resource_uuid": m.id, "resource_type": m.kind, "message_level": "ERROR",
					"event_id": "VOLUME_" + m.kind + unknownEvent, "request_id": c.View.VolumeNote(m.id).Request}})
		}
	}
	for v := range c.View.FaultyVolumes(c.scope()) {
		add(messageOfVolume(v))
	}
	for n := range c.View.FaultySnapshots(c.scope()) {
		add(messageOfSnapshot(n))
	}
	return c.list("messages", items)
}

// message finds the message that the path names.
func (c *call) message() (message, error) {
	var m message
	if v, err := c.volume(c.View, c.Param("id")); err == nil {
		m = messageOfVolume(v)
	} else if n, err := c.snapshot(c.View, c.Param("id")); err == nil {
		m = messageOfSnapshot(n)
	}
	if !c.shown(m) {
		return m, missing("Message", c.Param("id"))
	}
	return m, nil
}

func (c *call) deleteMessage() error {
	m, err := c.message()
	if err != nil && !rest.Repeats(c.R, c.View) {
		return err
	}
	return c.then(&cluster.DismissVolumeMessage{ID: m.id}, http.StatusNoContent)
}

func (c *call) showMessage() error {
	m, err := c.message()
	if err != nil {
		return err
	}
	return c.reply(http.StatusOK, map[string]any{"message": c.renderMessage(m)})
}

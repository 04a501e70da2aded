package rest

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"unicode"
	"unicode/utf16"

	"github.com/kilonova/kilonova/cluster"
)

// AdviceHeader has the Advice of a refusal. The body cannot, because its shape is OpenStack's.
const AdviceHeader = "X-Kilonova-Advice"

// maxAdviceBytes keeps the headers within the 4 KiB that nginx takes by default.
const maxAdviceBytes = 2048

// Advice is a cluster.Advice for one caller. Its fields are those of a finding of the status.
type Advice struct {
	Text   string  `json:"text,omitempty"` // the message without OpenStack's wording, commands and flags
	Remedy *Remedy `json:"remedy,omitempty"`
	Cure   string  `json:"cure,omitempty"` // Remedy as a command
}

// offer sets the remedy, unless the caller may not take it or its objects are gone. A nil caller is
// root on the local socket. The name of the remedy may come from a node of a later release.
func (a *Advice) offer(view *cluster.View, caller *Caller, name cluster.Remedy, ids ...string) bool {
	action, known := remedyActions[name]
	if !known || caller != nil && caller.require(action.role) != nil {
		return false
	}
	types := slices.Sorted(maps.Keys(action.commands))
	remedy := &Remedy{Action: name, Type: types[0]} // The remedy of a refusal has only one.
	if remedy.Type == "" {
		ids = nil
	}
	var arguments []string
	for _, id := range ids {
		object, ok := findObject(view, remedy.Type, id)
		if !ok || caller != nil && !caller.Sees(object.project) {
			return false
		}
		remedy.Objects, arguments = append(remedy.Objects, Ref{id, object.name}), append(arguments, object.argument)
	}
	a.Remedy, a.Cure = remedy, remedy.Command(arguments...)
	return true
}

// remedyObject is the object of a remedy. Its argument is its ID unless names of its type are unique.
type remedyObject struct {
	name, argument string
	project        cluster.ProjectID
}

func findObject(view *cluster.View, objectType, id string) (remedyObject, bool) {
	if view == nil {
		return remedyObject{}, false
	}
	switch objectType {
	case "node":
		if n, ok := view.Node(cluster.NodeID(id)); ok {
			return remedyObject{n.Name, Argument(n.Name, id), ""}, true
		}
	case "project":
		if p, ok := view.Project(cluster.ProjectID(id)); ok {
			return remedyObject{p.Name, Argument(p.Name, id), p.ID}, true
		}
	case "server":
		if in, ok := view.Instance(cluster.InstanceID(id)); ok {
			return remedyObject{in.Spec.Name, id, in.Project}, true
		}
	case "volume":
		if v, ok := view.Volume(cluster.VolumeID(id)); ok {
			return remedyObject{v.Name, id, v.Project}, true
		}
	case "template":
		if image, ok := view.Image(cluster.ImageID(id)); ok {
			return remedyObject{image.Name, id, image.Owner}, true
		}
	}
	return remedyObject{}, false
}

// write sets the header, as JSON in ASCII. A client without it shows the message.
func (a *Advice) write(h http.Header) {
	plain, _ := json.Marshal(a) // Strings always encode.
	var escaped strings.Builder
	for _, unit := range utf16.Encode([]rune(string(plain))) {
		if unit < unicode.MaxASCII {
			escaped.WriteByte(byte(unit))
		} else {
			fmt.Fprintf(&escaped, `\u%04x`, unit)
		}
	}
	if *a != (Advice{}) && escaped.Len() <= maxAdviceBytes {
		h.Set(AdviceHeader, escaped.String())
	}
}

package vmimport

import (
	"bytes"
	"encoding/xml"
	"errors"
	"io"
	"strconv"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding/charmap"
)

// element is an XML element. Names are compared without their namespace and case, in which the
// programs that write descriptors differ. The methods of a nil element return nothing.
type element struct {
	name     string
	attrs    []xml.Attr
	text     []byte
	children []*element
}

// parseXML returns the root of a document in UTF-8 or, failing that, in Windows-1252. It cuts
// texts, such as a licence, one byte beyond maxText, so that a name which is too long is still noticed.
func parseXML(text []byte) (*element, error) {
	if !utf8.Valid(text) {
		text, _ = charmap.Windows1252.NewDecoder().Bytes(text) // Every byte has a character.
	}
	d := xml.NewDecoder(bytes.NewReader(text))
	d.CharsetReader = func(_ string, r io.Reader) (io.Reader, error) { return r, nil }
	elements := 0
	for open := []*element{{}}; len(open) < maxXMLDepth; {
		token, err := d.Token()
		if err != nil {
			return nil, err
		}
		switch parent := open[len(open)-1]; t := token.(type) {
		case xml.StartElement:
			if elements++; elements > maxXMLElements || len(parent.children) == maxXMLChildren || len(t.Attr) > maxXMLAttributes {
				return nil, errors.New("it has too many elements or attributes")
			}
			for i, a := range t.Attr {
				t.Attr[i].Value = clipText(strings.TrimSpace(a.Value))
			}
			e := &element{name: t.Name.Local, attrs: t.Attr}
			parent.children, open = append(parent.children, e), append(open, e)
		case xml.CharData:
			parent.text = append(parent.text, t...)
		case xml.EndElement:
			parent.text = clipText(bytes.TrimSpace(parent.text))
			if open = open[:len(open)-1]; len(open) == 1 {
				return parent, nil
			}
		}
	}
	return nil, errors.New("its elements are nested too deeply")
}

func clipText[T string | []byte](text T) T { return text[:min(len(text), maxText+1)] }

// all returns the descendants that have one of the names, in the document's order.
func (e *element) all(names ...string) []*element { return e.collect(nil, names) }

func (e *element) collect(found []*element, names []string) []*element {
	if e == nil {
		return found
	}
	for _, child := range e.children {
		for _, name := range names {
			if strings.EqualFold(child.name, name) {
				found = append(found, child)
			}
		}
		found = child.collect(found, names)
	}
	return found
}

// child follows a path of names, taking the first child that has each.
func (e *element) child(path ...string) *element {
	if e == nil || len(path) == 0 {
		return e
	}
	for _, child := range e.children {
		if strings.EqualFold(child.name, path[0]) {
			return child.child(path[1:]...)
		}
	}
	return nil
}

// value returns the text of the element at a path.
func (e *element) value(path ...string) string {
	if e = e.child(path...); e == nil {
		return ""
	}
	return string(e.text)
}

func (e *element) attr(name string) string {
	if e == nil {
		return ""
	}
	for _, a := range e.attrs {
		if strings.EqualFold(a.Name.Local, name) {
			return a.Value
		}
	}
	return ""
}

// number returns 0 for a text that is not a number from 0 up.
func number(text string) int64 {
	n, err := strconv.ParseInt(strings.TrimSpace(text), 10, 64)
	if err != nil {
		return 0
	}
	return max(n, 0)
}

// scaled returns n times unit, or 0 if that is more than any machine has.
func scaled(n, unit int64) int64 {
	if unit <= 0 || n > (1<<60)/unit {
		return 0
	}
	return n * unit
}

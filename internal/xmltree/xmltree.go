// Package xmltree reads an untrusted XML document into a tree of limited size.
package xmltree

import (
	"bytes"
	"encoding/xml"
	"errors"
	"io"
	"strings"
)

// MaxText is the length in bytes up to which texts and attributes are complete.
const MaxText = 1024

const (
	maxDepth      = 200
	maxElements   = 100_000
	maxChildren   = 4096 // of one element
	maxAttributes = 256  // of one element
)

// Element is an XML element. Names are compared without their namespace and case, in which the
// programs that write descriptors differ. The methods of a nil element return nothing.
type Element struct {
	Name     string
	Attrs    []xml.Attr
	text     []byte
	children []*Element
}

// Parse returns the root of a document in UTF-8, whichever encoding it declares. It cuts
// texts, such as a licence, one byte beyond MaxText, so that a name which is too long is still noticed.
func Parse(text []byte) (*Element, error) {
	d := xml.NewDecoder(bytes.NewReader(text))
	d.CharsetReader = func(_ string, r io.Reader) (io.Reader, error) { return r, nil }
	elements := 0
	for open := []*Element{{}}; len(open) < maxDepth; {
		token, err := d.Token()
		if err != nil {
			return nil, err
		}
		switch parent := open[len(open)-1]; t := token.(type) {
		case xml.StartElement:
			if elements++; elements > maxElements || len(parent.children) == maxChildren || len(t.Attr) > maxAttributes {
				return nil, errors.New("it has too many elements or attributes")
			}
			for i, a := range t.Attr {
				t.Attr[i].Value = Clip(strings.TrimSpace(a.Value))
			}
			e := &Element{Name: t.Name.Local, Attrs: t.Attr}
			parent.children, open = append(parent.children, e), append(open, e)
		case xml.CharData:
			parent.text = append(parent.text, t...)
		case xml.EndElement:
			parent.text = Clip(bytes.TrimSpace(parent.text))
			if open = open[:len(open)-1]; len(open) == 1 {
				return parent, nil
			}
		}
	}
	return nil, errors.New("its elements are nested too deeply")
}

// All returns the descendants that have one of the names, in the document's order.
func (e *Element) All(names ...string) []*Element { return e.collect(nil, names) }

func (e *Element) collect(found []*Element, names []string) []*Element {
	if e == nil {
		return found
	}
	for _, child := range e.children {
		for _, name := range names {
			if strings.EqualFold(child.Name, name) {
				found = append(found, child)
			}
		}
		found = child.collect(found, names)
	}
	return found
}

// Child follows a path of names, taking the first child that has each.
func (e *Element) Child(path ...string) *Element {
	if e == nil || len(path) == 0 {
		return e
	}
	for _, child := range e.children {
		if strings.EqualFold(child.Name, path[0]) {
			return child.Child(path[1:]...)
		}
	}
	return nil
}

// Value returns the text of the element at a path.
func (e *Element) Value(path ...string) string {
	if e = e.Child(path...); e == nil {
		return ""
	}
	return string(e.text)
}

// Attr returns the value of an attribute.
func (e *Element) Attr(name string) string {
	if e == nil {
		return ""
	}
	for _, a := range e.Attrs {
		if strings.EqualFold(a.Name.Local, name) {
			return a.Value
		}
	}
	return ""
}

// Children returns the elements directly below e. The caller must not change the slice.
func (e *Element) Children() []*Element {
	if e == nil {
		return nil
	}
	return e.children
}

// Clip cuts a text one byte beyond MaxText.
func Clip[T string | []byte](text T) T { return text[:min(len(text), MaxText+1)] }

// Package manual renders the project's Markdown pages as HTML, for the web UI.
//
// A page keeps its path, so the relative links between pages work as they do in the repository,
// and so do the anchors of headings. A link to a file that is not among the pages becomes plain text.
// The HTML has no inline script or style, and raw HTML in a page is dropped.
//
// The functions are safe for concurrent use.
package manual

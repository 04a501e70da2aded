package terminal

import (
	"fmt"
	"io"
	"time"

	"github.com/schollz/progressbar/v3"
)

// sayEvery is how often a transfer is heard of where there is no terminal.
const sayEvery = 2 * time.Second

// Progress shows how far a transfer is: a bar on a terminal, else a line now and then. What is transferred is written to
// it, too. It is for one goroutine.
type Progress struct {
	to    io.Writer
	label string
	total int64
	done  int64
	said  time.Time
	now   func() time.Time
	bar   *progressbar.ProgressBar
}

// Stepper is a writer that takes progress as figures, in place of lines.
type Stepper interface {
	Step(text string, percent int)
}

// NewProgress begins; total is in bytes, or -1 if it is not known.
func NewProgress(to io.Writer, label string, total int64) *Progress {
	p := &Progress{to: to, label: OneLine(label), total: total, now: time.Now, said: time.Now()}
	if Is(to) {
		p.bar = progressbar.NewOptions64(total, progressbar.OptionSetWriter(to), progressbar.OptionSetDescription(p.label),
			progressbar.OptionShowBytes(true), progressbar.OptionUseIECUnits(true), progressbar.OptionFullWidth(),
			progressbar.OptionThrottle(100*time.Millisecond), progressbar.OptionSetPredictTime(true))
	}
	return p
}

// Write counts.
func (p *Progress) Write(b []byte) (int, error) {
	p.Add(int64(len(b)))
	return len(b), nil
}

// Set says how many bytes have been transferred in all.
func (p *Progress) Set(done int64) { p.Add(done - p.done) }

// Add counts bytes that have been transferred.
func (p *Progress) Add(bytes int64) {
	p.done += bytes
	if r, ok := p.to.(Stepper); ok {
		r.Step(fmt.Sprintf("%s: %s of %s", p.label, Bytes(p.done), Bytes(p.total)), int(100*p.done/max(p.total, 1)))
		return
	}
	if p.bar != nil {
		_ = p.bar.Add64(bytes) // a terminal that is gone does not end the transfer
		return
	}
	if now := p.now(); p.done == p.total || now.Sub(p.said) >= sayEvery {
		p.said = now
		if p.total < 0 {
			fmt.Fprintf(p.to, "%s: %s\n", p.label, Bytes(p.done))
		} else {
			fmt.Fprintf(p.to, "%s: %s of %s\n", p.label, Bytes(p.done), Bytes(p.total))
		}
	}
}

// Close leaves the terminal on a line of its own.
func (p *Progress) Close() {
	if p.bar != nil {
		_ = p.bar.Exit()
		fmt.Fprintln(p.to)
	}
}

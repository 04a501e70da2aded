package main

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"strings"
)

// dialog asks questions line by line, so that it also works on a serial console.
type dialog struct {
	out        io.Writer
	readLine   func() (string, error)
	readSecret func() (string, error)
}

func newDialog(in io.Reader, out io.Writer) *dialog {
	lines := bufio.NewReader(in)
	read := func() (string, error) {
		line, err := lines.ReadString('\n')
		return strings.TrimRight(line, "\r\n"), err
	}
	return &dialog{out: out, readLine: read, readSecret: read}
}

// askPlan returns a plan that the user has confirmed.
func (d *dialog) askPlan(m machine) (*plan, error) {
	fmt.Fprint(d.out, "\nKilonova installer. Nothing is written until you confirm. Ctrl-C starts over.\n\nDisks:\n")
	for _, disk := range m.disks {
		if disk.Type == "disk" {
			fmt.Fprintln(d.out, " ", disk)
		}
	}
	fmt.Fprintln(d.out, "NICs:")
	for _, n := range m.nics {
		fmt.Fprintln(d.out, " ", n)
	}
	fmt.Fprintln(d.out)
	p := newPlan(m)
	for _, q := range p.questions() {
		if q.prompt == "" || q.skipped() {
			continue
		}
		if err := d.ask(q); err != nil {
			return nil, err
		}
	}
	fmt.Fprintf(d.out, `%sEverything on %s will be lost. Type "erase" to install: `, p.summary(), strings.Join(paths(p.storage.disks()), ", "))
	if line, err := d.readLine(); err != nil || !strings.EqualFold(strings.TrimSpace(line), "erase") {
		return nil, errors.New("the installation was not confirmed")
	}
	return p, nil
}

// ask repeats a question until the answer is valid.
func (d *dialog) ask(q question) error {
	read := d.readLine
	if q.secret() {
		read, q.required = d.readPassword, true
	}
	if q.standard != "" {
		q.prompt += " [" + q.standard + "]"
	}
	for {
		fmt.Fprintf(d.out, "%s: ", q.prompt)
		line, err := read()
		if err != nil {
			return fmt.Errorf("read the answer: %w", err)
		}
		if err = q.answer(line); err == nil {
			return nil
		}
		fmt.Fprintln(d.out, "  Error:", err)
	}
}

func (d *dialog) readPassword() (string, error) {
	for {
		first, err := d.readSecret()
		if err != nil {
			return "", err
		}
		fmt.Fprint(d.out, "Repeat the password: ")
		if second, err := d.readSecret(); err != nil || first == second {
			return first, err
		}
		fmt.Fprint(d.out, "The passwords differ. Password: ")
	}
}

// Command installer installs Debian and Kilonova from the image that "make installer" builds.
//
// "installer unattended" takes its answers from a file, if a volume with the label KN-ANSWERS has
// one. "installer ask" asks for them at a terminal. Both check all answers before they write
// anything, and then run the script write-disk of packaging/installer on the disks that were named.
// Several may run at once, on different consoles; a lock lets only one of them install.
//
// Its unit tests need no disks. "make test-installer" runs the image in emulated machines.
package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"golang.org/x/term"
)

const (
	workDir      = "/run/kilonova-installer"
	answersLabel = "KN-ANSWERS"
	answersFile  = "kilonova.yaml"
)

func main() {
	var out io.Writer = os.Stdout
	var err error
	switch strings.Join(os.Args[1:], " ") {
	case "unattended":
		out = openConsoles()
		err = unattended(out)
	case "ask":
		err = interactive()
	default:
		err = errors.New("usage: installer unattended|ask")
	}
	if err != nil {
		fmt.Fprintf(out, "\nKilonova was not installed: %v\n", err)
		os.Exit(1)
	}
}

// consoles writes to each console. One that fails, such as a missing serial port, is ignored.
type consoles []*os.File

func (c consoles) Write(text []byte) (int, error) {
	for _, f := range c {
		_, _ = f.Write(text)
	}
	return len(text), nil
}

func openConsoles() (c consoles) {
	for _, name := range append([]string{"tty1"}, serialPorts...) {
		if f, err := os.OpenFile("/dev/"+name, os.O_WRONLY|syscall.O_NOCTTY, 0); err == nil {
			c = append(c, f)
		}
	}
	return c
}

func unattended(out io.Writer) error {
	m, err := probeMachine()
	if err != nil {
		return err
	}
	volumes := m.volumesLabelled(answersLabel)
	switch {
	case len(volumes) == 0:
		return nil
	case len(volumes) > 1:
		return fmt.Errorf("several volumes have the label %s: %s", answersLabel, strings.Join(volumes, ", "))
	}
	// A file system with a journal may be written to even by a read-only mount.
	dir := filepath.Join(workDir, "answers")
	if said, err := exec.Command("mount", "--mkdir", "-o", "ro", "-t", "iso9660,vfat", volumes[0], dir).CombinedOutput(); err != nil {
		return fmt.Errorf("mount %s as FAT or ISO 9660: %w: %s", volumes[0], err, said)
	}
	p, err := readPlan(filepath.Join(dir, answersFile), m)
	if err != nil {
		return err
	}
	fmt.Fprint(out, p.summary())
	return install(p, out, func() {})
}

func interactive() error {
	m, err := probeMachine()
	if err != nil {
		return err
	}
	if tty, _ := os.Readlink("/proc/self/fd/0"); slices.Contains(serialPorts, filepath.Base(tty)) {
		m.console = filepath.Base(tty)
	}
	d := newDialog(os.Stdin, os.Stdout)
	d.readSecret = func() (string, error) {
		text, err := term.ReadPassword(int(os.Stdin.Fd()))
		fmt.Println()
		return string(text), err
	}
	p, err := d.askPlan(m)
	if err != nil {
		return err
	}
	return install(p, os.Stdout, func() {
		fmt.Print("Press Enter when you have stored it. ")
		_, _ = d.readLine() // A terminal that is gone must not keep the host from starting.
	})
}

// install writes the system to the plan's disks and reboots. It calls pause after it has shown a recovery key.
func install(p *plan, out io.Writer, pause func()) (err error) {
	signal.Ignore(syscall.SIGINT, syscall.SIGQUIT, syscall.SIGTSTP, syscall.SIGHUP) // The script inherits that.
	// The directory is also the lock. It stays after a success, so that no other console begins again.
	config := filepath.Join(workDir, "config")
	if err := errors.Join(os.MkdirAll(workDir, 0o700), os.Mkdir(config, 0o755)); errors.Is(err, os.ErrExist) {
		return errors.New("another console has begun an installation")
	} else if err != nil {
		return err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, os.RemoveAll(config))
		}
	}()
	for name, f := range p.files() {
		path := filepath.Join(config, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(f.text), f.mode)); err != nil {
			return err
		}
	}
	var now machine
	if now.disks, err = listDisks(); err != nil {
		return err
	}
	for _, c := range p.storage.disks() {
		if d, err := now.findDisk(c.Path, minPoolGiB); err != nil || d.String() != c.String() {
			return fmt.Errorf("%s has changed since it was chosen", c.Path)
		}
	}
	system := strings.Join(paths(p.storage.system), " ")
	pools := paths(p.storage.disks()[len(p.storage.system):])
	cmd := exec.Command("/usr/lib/kilonova-installer/write-disk", append([]string{system, config}, pools...)...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(p.passwordHash+"\n"), out, out
	keyFile := filepath.Join(workDir, "recovery-key")
	if p.storage.encrypt {
		cmd.Env = append(os.Environ(), "KEY_FILE="+keyFile)
	}
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("write %s: %w", system, err)
	}
	if p.storage.encrypt {
		key, err := os.ReadFile(keyFile)
		if err != nil {
			return err
		}
		fmt.Fprintf(out, "\nRecovery key: %s\nStore it outside this cluster. It unlocks this host's disks if its TPM is lost.\n", key)
		pause()
	}
	fmt.Fprintln(out, "Kilonova is installed. The host restarts now.")
	return exec.Command("systemctl", "reboot").Run()
}

package san

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// The exit statuses of iscsiadm(8).
const (
	sessionExists = 15
	loginFailed   = 19
	noRecords     = 21
	loginRefused  = 24
)

// Initiator returns the name by which arrays know this host, or "" if open-iscsi has given it none.
func (h Host) Initiator() string {
	text, _ := os.ReadFile(filepath.Join(cmp.Or(h.Etc, "/etc"), "iscsi/initiatorname.iscsi"))
	for line := range strings.Lines(string(text)) {
		if name, ok := strings.CutPrefix(strings.TrimSpace(line), "InitiatorName="); ok {
			return name
		}
	}
	return ""
}

// HasSession reports whether the host is logged in at a portal, or is trying to be again.
func (h Host) HasSession(portal string) bool {
	return slices.ContainsFunc(h.glob("class/iscsi_connection/*"), func(dir string) bool { return h.portalOf(filepath.Base(dir)) == portal })
}

// Login logs in to each target that a portal offers, at that portal alone. user is empty without CHAP.
func (h Host) Login(ctx context.Context, portal, user, password string) error {
	discovery := []string{"--mode=discoverydb", "--type=sendtargets", "--portal=" + portal}
	discover := func(user string) error { // It leaves the records of other portals as they are.
		if err := iscsiadm(ctx, discovery, "--op=new"); err != nil {
			return err
		}
		if err := h.setCHAP(ctx, discovery, "discovery.sendtargets.auth.", user, password); err != nil {
			return err
		}
		return iscsiadm(ctx, discovery, "--discover", "--op=new")
	}
	err := discover(user)
	if status := statusOf(err); user != "" && (status == loginRefused || status == loginFailed) {
		// Many arrays want CHAP only for sessions, and refuse it for discovery.
		if plain := discover(""); plain == nil || statusOf(plain) == noRecords {
			err = plain
		}
	}
	nodes := []string{"--mode=node", "--portal=" + portal}
	if err == nil {
		err = h.setCHAP(ctx, nodes, "node.session.auth.", user, password)
	}
	if err == nil {
		err = iscsiadm(ctx, nodes, "--login")
	}
	switch {
	case err == nil:
		return nil
	case statusOf(err) == loginRefused:
		return fmt.Errorf("the array at %s refuses the CHAP user or secret, or the initiator %s", portal, h.Initiator())
	case statusOf(err) == noRecords:
		return fmt.Errorf("the array at %s offers no target to the initiator %s", portal, h.Initiator())
	case password != "":
		err = errors.New(strings.ReplaceAll(err.Error(), password, "..."))
	}
	return fmt.Errorf("log in at %s: %w", portal, err)
}

// setCHAP stores a user and a secret in the records' settings with a prefix, or turns CHAP off. Every
// user of the host can read a program's arguments, so iscsiadm stores a placeholder for the secret.
func (h Host) setCHAP(ctx context.Context, records []string, prefix, user, password string) error {
	if user == "" {
		return iscsiadm(ctx, records, "--op=update", "--name="+prefix+"authmethod", "--value=None")
	}
	placeholder := rand.Text()
	err := iscsiadm(ctx, records, "--op=update", "--name="+prefix+"authmethod", "--value=CHAP",
		"--name="+prefix+"username", "--value="+user, "--name="+prefix+"password", "--value="+placeholder)
	if err != nil {
		return err
	}
	total := 0
	for _, parent := range []string{cmp.Or(h.Etc, "/etc"), cmp.Or(h.Lib, "/var/lib")} {
		changed, err := replaceInRecords(filepath.Join(parent, "iscsi"), []byte(placeholder), []byte(password))
		if err != nil {
			return fmt.Errorf("store the CHAP secret: %w", err)
		}
		total += changed
	}
	if total == 0 {
		return errors.New("store the CHAP secret: open-iscsi keeps its records neither in /etc/iscsi nor in /var/lib/iscsi")
	}
	return nil
}

// replaceInRecords replaces a text in the records below a directory of open-iscsi, and counts those
// that had it. It writes each beside the records first, where iscsiadm does not take it for one.
func replaceInRecords(dir string, old, text []byte) (changed int, err error) {
	err = filepath.WalkDir(dir+"/", func(path string, entry fs.DirEntry, err error) error {
		var record []byte
		if err == nil && entry.Type().IsRegular() {
			record, err = os.ReadFile(path)
		}
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		if err != nil || !bytes.Contains(record, old) {
			return err
		}
		changed++
		next := filepath.Join(dir, ".kilonova-"+string(old))
		defer os.Remove(next)
		if err := os.WriteFile(next, bytes.ReplaceAll(record, old, text), 0o600); err != nil {
			return err
		}
		return os.Rename(next, path)
	})
	return changed, err
}

// iscsiadm runs a command on some records.
func iscsiadm(ctx context.Context, records []string, args ...string) error {
	if _, err := run(ctx, Guard{}, "iscsiadm", slices.Concat(records, args)...); statusOf(err) != sessionExists {
		return err
	}
	return nil
}

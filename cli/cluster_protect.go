package cli

import (
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/internal/usertext"
)

// protectFlags are the flags of "cluster protect".
type protectFlags struct {
	req    clusterapi.ProtectRequest
	target targetFlags

	mail                             clusterapi.WebhookMail
	mailServer, passwordFile, mailCA string
}

func newProtectCommand() *cobra.Command {
	q := &protectFlags{}
	cmd := clusterCommand("protect", "Set up backups, restore tests, the recycle bin and mail", cobra.NoArgs, q.run)
	cmd.Long = `Sets up what the cluster lacks of these steps, and prints them:

  target       the empty directory or bucket that holds the backups
  backups      nightly backups of all projects: 7 daily, 4 weekly and 6 monthly ones are kept
  tests        a weekly restore test of each server
  state        nightly backups of the cluster's state, of which 14 are kept
  zones        with --survive zone: capacity for the HA servers of one lost availability zone
  recycle-bin  deleted servers can be restored for 24 hours
  mail         alerts about failed backups, dead hosts and full disks

What exists is kept, so the command can be repeated. It does all steps or none.

Run it as root on a node. The cluster's state holds the keys of all hosts, so it is only written to a
target that root has added. Store that target's recovery key, which is printed once, outside the cluster.`
	cmd.Example = `  kilonova cluster protect --dir /mnt/backups --mail ops@example.com --mail-server smtp.example.com
  kilonova cluster protect --s3 https://s3.example.com/backups --access-key ID --secret-key-file secret --dry-run
  kilonova cluster protect --dir /mnt/backups --skip recycle-bin
  kilonova cluster protect --off-site --dir /mnt/remote`
	q.target.addLocation(cmd)
	f := cmd.Flags()
	f.StringArrayVar(&q.mail.To, "mail", nil, "`address` that gets alerts; may be a list or given more than once")
	f.StringVar(&q.mailServer, "mail-server", "", "mail server, as `HOST[:PORT]` or smtps://HOST[:PORT]")
	f.StringVar(&q.mail.From, "mail-from", "", "`address` of the sender (default: the user if that is an address, else the first recipient)")
	f.StringVar(&q.mail.User, "mail-user", "", "user `name` at the mail server (default: no login)")
	f.StringVar(&q.passwordFile, "mail-password-file", "", "`file` with that user's password; - reads standard input")
	f.StringVar(&q.mailCA, "mail-ca-file", "", "`file` with the mail server's CA certificates (default: the leader's trust store)")
	f.StringVar(&q.req.Schedule, "schedule", "", "time of the backups (default: 02:00, or 05:00 with --off-site)")
	f.StringVar(&q.req.TimeZone, "time-zone", "", "time zone of the schedule, such as Europe/Berlin (default: that of this machine)")
	f.StringSliceVar(&q.req.Skip, "skip", nil, "`steps` to leave out: state, tests or recycle-bin")
	f.StringVar(&q.req.Survive, "survive", "", surviveUsage)
	choices(cmd, "survive", "auto", "host", "zone")
	f.BoolVar(&q.req.OffSite, "off-site", false, "only add a second target, and copy the backups to it now and every night")
	f.BoolVar(&q.req.DryRun, "dry-run", false, "only show the plan")
	choices(cmd, "skip", "state", "tests", "recycle-bin")
	cmd.MarkFlagsRequiredTogether("mail", "mail-server")
	cmd.MarkFlagsRequiredTogether("mail-user", "mail-password-file")
	return cmd
}

// complete fills in the request's location, mail and time zone.
func (q *protectFlags) complete(cmd *cobra.Command, l *clusterClient) error {
	if q.passwordFile == "-" && q.target.secretKeyFile == "-" {
		return usagef("only one secret can come from standard input")
	}
	location, err := q.target.request(cmd, l, "")
	if err != nil {
		return err
	}
	if q.req.S3, err = q.target.newS3(cmd); err != nil {
		return err
	}
	if q.req.Dir = location.Dir; q.req.TimeZone == "" {
		q.req.TimeZone = localTimeZone()
	}
	if q.mailServer == "" {
		if q.mail.From+q.mail.User+q.mailCA != "" {
			return usagef("the flags for mail need --mail and --mail-server")
		}
		return nil
	}
	hook := &clusterapi.NewWebhook{URL: usertext.MailURL(q.mailServer), Mail: &q.mail}
	if q.req.Mail = hook; q.passwordFile != "" {
		if hook.Secret, err = readSecret(cmd.InOrStdin(), q.passwordFile); err != nil {
			return fmt.Errorf("--mail-password-file: %w", err)
		}
	}
	if q.mailCA != "" {
		if hook.CACert, err = readCAFile(cmd.InOrStdin(), q.mailCA); err != nil {
			return fmt.Errorf("--mail-ca-file: %w", err)
		}
	}
	return nil
}

// localTimeZone returns the IANA name of this machine's time zone, or "" if it has none.
func localTimeZone() string {
	link, _ := os.Readlink("/etc/localtime")
	_, name, _ := strings.Cut(link, "zoneinfo/")
	return strings.TrimPrefix(name, "posix/")
}

func (q *protectFlags) run(cmd *cobra.Command, l *clusterClient, _ []string) error {
	if err := q.complete(cmd, l); err != nil {
		return err
	}
	plan, err := callWith(cmd.Context(), l, clusterapi.ProtectCluster, q.req)
	if err != nil {
		return err
	}
	if err := errors.Join(l.out.result(plan), q.print(l, plan)); err != nil {
		return err
	}
	has := func(action string) bool {
		return slices.ContainsFunc(plan.Steps, func(s clusterapi.ProtectStep) bool { return s.Action == action })
	}
	switch {
	case has("blocked"):
		return errors.New("the plan has a step that is blocked: see above")
	case q.req.DryRun:
		l.out.say("This was a dry run. Nothing was changed.")
	case !has("add"):
		l.out.say("Nothing was changed.")
	case plan.MailID != "":
		w, err := findMailDestination(cmd.Context(), l, plan.MailID)
		if err == nil {
			_, err = awaitFirstMail(cmd.Context(), l, w)
		}
		if err != nil {
			return fmt.Errorf("set up the other steps and %w", err)
		}
		l.out.say("The mail server has accepted a first mail.")
	}
	return nil
}

func (q *protectFlags) print(l *clusterClient, plan clusterapi.ProtectPlan) error {
	if l.out.json {
		return nil
	}
	done := map[string]string{"add": "added", "keep": "kept", "skip": "skipped"}
	err := table(l.text, "STEP\tACTION\tRESULT", func(w io.Writer) {
		for _, s := range plan.Steps {
			if !q.req.DryRun {
				s.Action = done[s.Action]
			}
			printRow(w, s.Name, s.Action, s.Text)
		}
	})
	if plan.Warning != "" {
		printLine(l.text, "Warning: %s", plan.Warning)
	}
	if plan.RecoveryKey != "" {
		fmt.Fprintf(l.text, "\nRecovery key: %s\n", oneLine(plan.RecoveryKey))
		printLine(l.text, "Store it outside this cluster. If the cluster is lost, only the key can read the backups.")
	}
	return err
}

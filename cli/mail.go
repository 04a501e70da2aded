package cli

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/internal/usertext"
)

const (
	// firstMailTimeout is longer than the leader waits for a mail server.
	firstMailTimeout = 45 * time.Second
	firstMailPoll    = 250 * time.Millisecond
)

// mailResource describes the webhooks with the format mail.
var mailResource = clusterResource[clusterapi.Webhook]{
	noun: "mail destination", name: webhookResource.name,
	lists: listOf(clusterapi.ListWebhooks), deletes: clusterapi.DeleteWebhook,
	columns: []column[clusterapi.Webhook]{
		{"", "id", func(w clusterapi.Webhook) any { return w.ID }},
		{"Name", "name", func(w clusterapi.Webhook) any { return w.Name }},
		{"Server", "url", func(w clusterapi.Webhook) any { return w.URL }},
		{"To", "to", func(w clusterapi.Webhook) any { return w.Mail.To }},
		{"From", "from", func(w clusterapi.Webhook) any { return w.Mail.From }},
		{"", "user", func(w clusterapi.Webhook) any { return w.Mail.User }},
		{"", "has_ca_cert", func(w clusterapi.Webhook) any { return w.HasCA }},
		{"Actions", "actions", func(w clusterapi.Webhook) any { return w.Actions }},
		{"", "failed_only", func(w clusterapi.Webhook) any { return w.FailedOnly }},
		{"Skipped", "skipped", func(w clusterapi.Webhook) any { return w.Skipped }},
		{"Last error", "last_error", func(w clusterapi.Webhook) any { return w.LastError }},
	},
}

func newMailCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "mail", Short: "Send mail about failed backups, dead hosts and expiring certificates"}
	cmd.AddCommand(newMailAddCommand(),
		clusterCommand("list", "List mail destinations", cobra.NoArgs, func(cmd *cobra.Command, l *clusterClient, _ []string) error {
			all, err := mailDestinations(cmd.Context(), l.orStale(cmd))
			if err != nil {
				return err
			}
			return mailResource.printList(l, all)
		}),
		clusterCommand("show DESTINATION", "Show a mail destination", cobra.ExactArgs(1), func(cmd *cobra.Command, l *clusterClient, args []string) error {
			w, err := findMailDestination(cmd.Context(), l.orStale(cmd), args[0])
			if err != nil {
				return err
			}
			return mailResource.print(l, w)
		}),
		clusterCommand("remove DESTINATION", "Remove a mail destination", cobra.ExactArgs(1), func(cmd *cobra.Command, l *clusterClient, args []string) error {
			w, err := findMailDestination(cmd.Context(), l, args[0])
			if err != nil {
				return err
			}
			return mailResource.delete(cmd.Context(), l, w.Name, nil)
		}))
	return cmd
}

func mailDestinations(ctx context.Context, l requester) ([]clusterapi.Webhook, error) {
	all, err := mailResource.list(ctx, l, nil)
	return slices.DeleteFunc(all, func(w clusterapi.Webhook) bool { return w.Mail == nil }), err
}

// mailDestinationNames is a clusterLister.
func mailDestinationNames(ctx context.Context, l requester) ([]string, error) {
	all, err := mailDestinations(ctx, l)
	return namesOf(all, mailResource.name), err
}

func findMailDestination(ctx context.Context, l requester, arg string) (clusterapi.Webhook, error) {
	all, err := mailDestinations(ctx, l)
	if err != nil {
		return clusterapi.Webhook{}, err
	}
	return resolve(mailResource.noun, arg, all, func(w clusterapi.Webhook) named { return named{w.ID, w.Name} })
}

func newMailAddCommand() *cobra.Command {
	var server, passwordFile string
	var envelope clusterapi.WebhookMail
	var o webhookFlags
	cmd := clusterCommand("add NAME", "Add a mail destination, and send it a first mail", cobra.ExactArgs(1), func(cmd *cobra.Command, l *clusterClient, args []string) error {
		o.hook.Name, o.hook.URL, o.hook.Mail = args[0], usertext.MailURL(server), &envelope
		err := o.readFiles(cmd.InOrStdin())
		if err != nil {
			return err
		}
		if passwordFile != "" {
			if o.hook.Secret, err = readSecret(cmd.InOrStdin(), passwordFile); err != nil {
				return fmt.Errorf("--password-file: %w", err)
			}
		}
		w, err := callWith(cmd.Context(), l, clusterapi.CreateWebhook, o.hook)
		if err != nil {
			return err
		}
		if w, err = awaitFirstMail(cmd.Context(), l, w); err != nil {
			return err
		}
		l.out.say("Added mail destination %s. The mail server has accepted a first mail.", w.Name)
		return mailResource.print(l, w)
	})
	cmd.Long = `Add a mail destination, and send it a first mail. The leader then mails failed backups, hosts that
do not answer and certificates that expire, at most about once a minute.

Port 465 uses TLS from the start, and other ports use STARTTLS. A password is only sent over TLS.
If the first mail fails, the command fails too, but the destination stays and the leader retries.`
	cmd.Example = `  kilonova mail add ops --server smtp.example.com --to ops@example.com --user cloud@example.com --password-file smtp.password
  kilonova mail add ops --server relay.example.com --to ops@example.com --from cloud@example.com`
	f := cmd.Flags()
	f.StringVar(&server, "server", "", "mail server, as `HOST[:PORT]` or smtps://HOST[:PORT] (default port: 587 with --user, else 25)")
	f.StringArrayVar(&envelope.To, "to", nil, "`address` of a recipient; may be a list or given more than once")
	f.StringVar(&envelope.From, "from", "", "`address` of the sender (default: the user if that is an address, else the first recipient)")
	f.StringVar(&envelope.User, "user", "", "user `name` at the mail server (default: no login)")
	f.StringVar(&passwordFile, "password-file", "", "`file` with the user's password; - reads standard input")
	f.StringVar(&o.caFile, "ca-file", "", "`file` with the mail server's CA certificates, or its own to pin it (default: the leader's trust store)")
	f.StringArrayVar(&o.hook.Actions, "action", nil, "send the actions that begin with this instead of the usual alerts; may be a list or given more than once")
	f.BoolVar(&o.hook.FailedOnly, "failed", false, "send only the failures among the actions of --action")
	_ = cmd.MarkFlagRequired("server")
	_ = cmd.MarkFlagRequired("to")
	cmd.MarkFlagsRequiredTogether("user", "password-file")
	return cmd
}

// awaitFirstMail waits for the leader's first attempt to send mail to a new destination.
func awaitFirstMail(ctx context.Context, l *clusterClient, w clusterapi.Webhook) (clusterapi.Webhook, error) {
	added := "added mail destination " + w.Name
	for deadline := time.Now().Add(firstMailTimeout); w.FirstMailPending && w.LastError == ""; {
		if time.Now().After(deadline) || !backoff.Sleep(ctx, firstMailPoll) {
			return w, fmt.Errorf("%s, but its first mail is not sent yet: see `kilonova mail list`", added)
		}
		var err error
		if w, err = findMailDestination(ctx, l, w.ID); err != nil {
			return w, fmt.Errorf("%s, but could not check its first mail: %w", added, err)
		}
	}
	if w.LastError != "" {
		return w, fmt.Errorf("%s, but its first mail had an error: %s; to change its settings, remove it with `kilonova mail remove` and add it again", added, w.LastError)
	}
	return w, nil
}

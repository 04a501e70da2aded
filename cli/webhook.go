package cli

import (
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/internal/usertext"
)

// maxSecretFile is far above the longest secret that the API accepts.
const maxSecretFile = 4096

// maxHeaderFile is the size in bytes of the largest file with headers.
const maxHeaderFile = 64 << 10

var webhookResource = clusterResource[clusterapi.Webhook]{
	noun: "webhook", arg: "WEBHOOK", columns: webhookColumns,
	lists: listOf(clusterapi.ListWebhooks), deletes: clusterapi.DeleteWebhook,
	name: func(w clusterapi.Webhook) string { return w.Name },
}

var webhookColumns = []column[clusterapi.Webhook]{
	{"ID", "id", func(w clusterapi.Webhook) any { return w.ID }},
	{"Name", "name", func(w clusterapi.Webhook) any { return w.Name }},
	{"URL", "url", func(w clusterapi.Webhook) any { return w.URL }},
	{"Actions", "actions", func(w clusterapi.Webhook) any { return w.Actions }},
	{"", "headers", func(w clusterapi.Webhook) any { return w.Headers }},
	{"", "has_ca_cert", func(w clusterapi.Webhook) any { return w.HasCA }},
	{"Signed", "signed", func(w clusterapi.Webhook) any { return w.Signed }},
	{"", "created", func(w clusterapi.Webhook) any { return w.Created }},
	{"", "delivered", func(w clusterapi.Webhook) any { return w.Delivered }},
	{"Last error", "last_error", func(w clusterapi.Webhook) any { return w.LastError }},
	{"Format", "format", func(w clusterapi.Webhook) any { return w.Format }},
	{"Failures only", "failed_only", func(w clusterapi.Webhook) any { return w.FailedOnly }},
	{"Skipped", "skipped", func(w clusterapi.Webhook) any { return w.Skipped }},
}

func newWebhookCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "webhook", Short: "Send events to other systems"}
	cmd.AddCommand(newWebhookCreateCommand(), webhookResource.listCommand(), webhookResource.deleteCommand("delete", "Delete a webhook"),
		clusterCommand("show WEBHOOK", "Show a webhook", cobra.ExactArgs(1), showWebhook))
	return cmd
}

// showWebhook searches the list, because the API has no route for one webhook.
func showWebhook(cmd *cobra.Command, l *clusterClient, args []string) error {
	all, err := webhookResource.list(cmd.Context(), l.orStale(cmd), nil)
	if err != nil {
		return err
	}
	w, err := resolve("webhook", args[0], all, func(w clusterapi.Webhook) named { return named{w.ID, w.Name} })
	if err != nil {
		return err
	}
	return webhookResource.print(l, w)
}

// webhookFlags are the flags of "webhook create".
type webhookFlags struct {
	hook               clusterapi.NewWebhook
	secretFile, caFile string
	headers            []string
}

func newWebhookCreateCommand() *cobra.Command {
	var o webhookFlags
	cmd := clusterCommand("create NAME URL", "Create a webhook", cobra.ExactArgs(2), func(cmd *cobra.Command, l *clusterClient, args []string) error {
		o.hook.Name, o.hook.URL = args[0], args[1]
		if err := o.readFiles(cmd.InOrStdin()); err != nil {
			return err
		}
		return putResource(cmd.Context(), l, webhookResource, clusterapi.CreateWebhook, o.hook)
	})
	cmd.Long = `Create a webhook. The leader sends every later event to the URL in a POST request. Slack,
Mattermost and Discord are recognized by their URLs, and get a sentence for each event.

The URL must be on the public internet, or in an address range of the setting import-from. A user
and a password in it are sent with basic authentication. If URL is -, it is read from standard input.`
	cmd.Example = `  kilonova webhook create chat https://hooks.slack.com/services/T0/B0/TOKEN --failed
  kilonova webhook create alerts https://hooks.example.com/kilonova --action node. --action server.error`
	f := cmd.Flags()
	f.StringVar(&o.secretFile, "secret-file", "", "file with the secret that signs each request; - reads standard input")
	f.StringArrayVar(&o.hook.Actions, "action", nil, "send only actions that begin with this; may be a list or given more than once (default: all)")
	f.BoolVar(&o.hook.FailedOnly, "failed", false, "send only failures")
	f.StringVar(&o.hook.Format, "format", "", "json, slack, mattermost or discord (default: by the URL, else json)")
	f.StringArrayVar(&o.headers, "header", nil, "header to send, as `'NAME: VALUE'`, or @FILE with one on each line; may be given more than once")
	f.StringVar(&o.caFile, "ca-file", "", "`file` with the CA certificates of the receiver (default: the leader's trust store)")
	choices(cmd, "format", "json", "slack", "mattermost", "discord")
	return cmd
}

// readFiles completes the request from the files that the flags name.
func (o *webhookFlags) readFiles(stdin io.Reader) (err error) {
	if o.hook.URL == "-" {
		if o.hook.URL, err = readSecret(stdin, "-"); err != nil {
			return fmt.Errorf("read the URL: %w", err)
		}
	}
	if o.secretFile != "" {
		if o.hook.Secret, err = readSecret(stdin, o.secretFile); err != nil {
			return fmt.Errorf("--secret-file: %w", err)
		}
	}
	if o.caFile != "" {
		if o.hook.CACert, err = readCAFile(stdin, o.caFile); err != nil {
			return fmt.Errorf("--ca-file: %w", err)
		}
	}
	o.hook.Headers = map[string]string{}
	for _, text := range o.headers {
		if path, ok := strings.CutPrefix(text, "@"); ok {
			if text, err = readAtMost(stdin, path, maxHeaderFile); err != nil {
				return fmt.Errorf("--header: %w", err)
			}
		}
		lines := strings.FieldsFunc(usertext.Trim(text), func(r rune) bool { return r == '\n' || r == '\r' })
		if len(lines) == 0 {
			return usagef("--header is empty")
		}
		for _, line := range lines {
			name, value, ok := strings.Cut(line, ":")
			if _, twice := o.hook.Headers[name]; !ok || twice { // the line may hold a secret
				return usagef("each --header must have the form 'NAME: VALUE', and a name of its own")
			}
			o.hook.Headers[name] = value
		}
	}
	return nil
}

// readSecret reads a file's one line, without a byte order mark and surrounding white space.
func readSecret(stdin io.Reader, path string) (string, error) {
	if path != "-" {
		f, err := os.Open(path)
		if err != nil {
			return "", err
		}
		defer f.Close()
		stdin = f
	}
	b, err := io.ReadAll(io.LimitReader(withoutBOM(stdin), maxSecretFile+1))
	if err != nil {
		return "", err
	}
	secret := strings.TrimSpace(string(b))
	if secret == "" || len(b) > maxSecretFile || strings.ContainsAny(secret, "\r\n\x00") || strings.ToValidUTF8(secret, "") != secret {
		return "", fmt.Errorf("%s must hold one line of UTF-8 text with at most 255 characters", path)
	}
	return secret, nil
}

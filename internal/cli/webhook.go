package cli

import (
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

// maxSecretFile is far above the longest secret that the API accepts.
const maxSecretFile = 4096

var webhookColumns = []column[clusterapi.Webhook]{
	{"ID", "id", func(w clusterapi.Webhook) any { return w.ID }},
	{"Name", "name", func(w clusterapi.Webhook) any { return w.Name }},
	{"URL", "url", func(w clusterapi.Webhook) any { return w.URL }},
	{"Actions", "actions", func(w clusterapi.Webhook) any { return w.Actions }},
	{"Signed", "signed", func(w clusterapi.Webhook) any { return w.Signed }},
	{"", "created", func(w clusterapi.Webhook) any { return w.Created }},
	{"", "delivered", func(w clusterapi.Webhook) any { return w.Delivered }},
	{"Last error", "last_error", func(w clusterapi.Webhook) any { return w.LastError }},
}

func newWebhookCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "webhook", Short: "Send events to other systems"}
	cmd.AddCommand(
		newWebhookCreateCommand(),
		clusterCommand("list", "List webhooks", cobra.NoArgs, func(cmd *cobra.Command, l *clusterClient, _ []string) error {
			var res struct{ Webhooks []clusterapi.Webhook }
			if err := l.getOrStale(cmd.Context(), cmd.ErrOrStderr(), "/webhooks", &res); err != nil {
				return err
			}
			return printList(l.out, webhookColumns, res.Webhooks)
		}),
		clusterCommand("delete WEBHOOK", "Delete a webhook", cobra.ExactArgs(1), func(cmd *cobra.Command, l *clusterClient, args []string) error {
			if err := l.call(cmd.Context(), http.MethodDelete, "/webhooks/"+url.PathEscape(args[0]), nil, nil); err != nil {
				return err
			}
			return l.out.result(map[string]any{"id": args[0], "deleted": true})
		}),
	)
	return cmd
}

func newWebhookCreateCommand() *cobra.Command {
	var hook clusterapi.NewWebhook
	var secretFile string
	cmd := clusterCommand("create NAME URL", "Create a webhook", cobra.ExactArgs(2), func(cmd *cobra.Command, l *clusterClient, args []string) (err error) {
		hook.Name, hook.URL = args[0], args[1]
		if secretFile != "" {
			if hook.Secret, err = readSecret(cmd.InOrStdin(), secretFile); err != nil {
				return fmt.Errorf("--secret-file: %w", err)
			}
		}
		var res struct{ Webhook clusterapi.Webhook }
		if err := l.call(cmd.Context(), http.MethodPost, "/webhooks", map[string]any{"webhook": hook}, &res); err != nil {
			return err
		}
		return printOne(l.out, webhookColumns, res.Webhook)
	})
	cmd.Long = `Create a webhook. The leader sends every later event to the URL in a POST request.

The URL must be on the public internet, or in an address range of the setting import-from.`
	cmd.Example = "  kilonova webhook create alerts https://hooks.example.com/kilonova --action node. --action server.error"
	cmd.Flags().StringVar(&secretFile, "secret-file", "", "file with the secret that signs each request; - reads standard input")
	cmd.Flags().StringArrayVar(&hook.Actions, "action", nil, "send only actions that begin with this; may be given more than once (default: all)")
	return cmd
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
	b, err := io.ReadAll(io.LimitReader(stdin, maxSecretFile+1))
	if err != nil {
		return "", err
	}
	secret := strings.TrimSpace(strings.TrimPrefix(string(b), "\ufeff"))
	if secret == "" || len(b) > maxSecretFile || strings.ContainsAny(secret, "\r\n\x00") || strings.ToValidUTF8(secret, "") != secret {
		return "", fmt.Errorf("%s must hold one line of UTF-8 text with at most 255 characters", path)
	}
	return secret, nil
}

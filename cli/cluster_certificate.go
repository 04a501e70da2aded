package cli

import (
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/internal/usertext"
)

var apiCertificateColumns = []column[clusterapi.Certificate]{
	{"Names", "names", func(c clusterapi.Certificate) any { return c.Names }},
	{"Issuer", "issuer", func(c clusterapi.Certificate) any { return c.Issuer }},
	{"Expires", "expires", func(c clusterapi.Certificate) any { return c.Expires }},
	{"SHA-256", "fingerprint", func(c clusterapi.Certificate) any { return c.Fingerprint }},
	{"Installed", "installed", func(c clusterapi.Certificate) any { return c.Installed }},
	{"", "nodes_down", func(c clusterapi.Certificate) any { return c.NodesDown }},
	{"", "warnings", func(c clusterapi.Certificate) any { return append([]string{}, c.Warnings...) }},
}

func newClusterCertificateCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "certificate", Short: "Manage your own certificate for the API and the web UI"}
	show := clusterCommand("show", "Show your certificate", cobra.NoArgs, func(cmd *cobra.Command, l *clusterClient, _ []string) error {
		return callCertificate(cmd, l, clusterapi.ShowCertificate, clusterapi.None{})
	})
	remove := clusterCommand("delete", "Return to the certificates that the nodes had before", cobra.NoArgs,
		func(cmd *cobra.Command, l *clusterClient, _ []string) error {
			if _, err := call(cmd.Context(), l, clusterapi.DeleteCertificate); err != nil {
				return err
			}
			l.out.say("Deleted the certificate and its key.")
			return l.out.result(attributes{"deleted": true})
		})
	remove.Example = "  kilonova cluster certificate delete"
	cmd.AddCommand(newSetAPICertificateCommand(), show, remove)
	return cmd
}

func newSetAPICertificateCommand() *cobra.Command {
	var keyFile string
	var force bool
	cmd := clusterCommand("set FILE", "Replace the certificate on all nodes, without a restart", cobra.ExactArgs(1),
		func(cmd *cobra.Command, l *clusterClient, args []string) error {
			body, err := readCertificatePair(cmd.InOrStdin(), args[0], keyFile)
			if body.Force = force; err != nil {
				return err
			}
			return callCertificate(cmd, l, clusterapi.SetCertificate, body)
		})
	cmd.Long = `Replaces the certificate of the API and the web UI on all nodes, without a restart. FILE holds the
certificate and its intermediates; "-" is standard input. A certificate is refused if it or an
intermediate has expired, or if it does not fit the key. One that lacks a name of the present certificate
needs --force. The key cannot be read back.

Clients that connect by one of its names must then trust its issuer. A node's own IP address keeps
the cluster's certificate, so the clouds.yaml of "node init" keeps working.`
	cmd.Example = "  kilonova cluster certificate set fullchain.pem --key privkey.pem"
	cmd.ValidArgsFunction = nil // The argument is a file.
	cmd.Flags().StringVar(&keyFile, "key", "", "`FILE` with the private key (default: the certificate's file)")
	cmd.Flags().BoolVar(&force, "force", false, "accept a certificate that lacks names of the present one")
	return cmd
}

// readCertificatePair converts the files to PEM, because the API takes no binary data.
func readCertificatePair(stdin io.Reader, certFile, keyFile string) (out clusterapi.NewCertificate, err error) {
	data, err := readAtMost(stdin, certFile, usertext.MaxFileSize)
	if err != nil {
		return out, err
	}
	chain, err := usertext.Certificates([]byte(data))
	if err != nil {
		return out, fmt.Errorf("%s: %w", certFile, err)
	}
	for _, c := range chain {
		out.Chain += string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Raw}))
	}
	if keyFile == "" || keyFile == certFile {
		keyFile = certFile
	} else if data, err = readAtMost(stdin, keyFile, usertext.MaxFileSize); err != nil {
		return out, err
	}
	key, err := usertext.PrivateKey([]byte(data))
	if errors.Is(err, usertext.ErrNoPrivateKey) {
		err = fmt.Errorf("%w: name the key's file with --key", err)
	}
	if err != nil {
		return out, fmt.Errorf("%s: %w", keyFile, err)
	}
	der, err := x509.MarshalPKCS8PrivateKey(key)
	out.Key = string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}))
	return out, err
}

func callCertificate[In any](cmd *cobra.Command, l *clusterClient, route clusterapi.Route[In, *clusterapi.Certificate], in In) error {
	c, err := callWith(cmd.Context(), l, route, in)
	if err != nil {
		return err
	}
	if c == nil {
		l.out.say(`No certificate is set. The nodes serve those of the cluster's CA, or of their setting api-cert.`)
		return l.out.result(attributes{})
	}
	if err := printOne(l.out, apiCertificateColumns, *c); err != nil {
		return err
	}
	l.out.say("The nodes serve it under these names. Their own IP addresses keep the cluster's certificate.")
	for _, warning := range c.Warnings {
		printLine(cmd.ErrOrStderr(), "Warning: %s", warning)
	}
	if len(c.NodesDown) > 0 {
		l.out.say("These nodes are down, and serve it once they are back: %s.", strings.Join(c.NodesDown, ", "))
	}
	return nil
}

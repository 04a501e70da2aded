package cli

import (
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/gophercloud/gophercloud/v2/openstack/compute/v2/keypairs"
	"github.com/spf13/cobra"
)

// keypair is an item of Nova's list of the user's key pairs, which wraps each in an object.
type keypair struct {
	keypairs.KeyPair `json:"keypair"`
}

var keypairResource = resource[keypair]{
	kind: "keypair", noun: "key pair", namedBy: "name",
	service: (*cloud).Compute, key: "keypair", path: "os-keypairs", columns: keypairColumns,
	details: []column[keypair]{{"Public key", "public_key", func(k keypair) any { return strings.TrimSpace(k.PublicKey) }}},
	named:   func(k keypair) named { return named{k.Name, k.Name} },
}

func newKeypairCommand() *cobra.Command {
	f := &cloudFlags{}
	cmd := &cobra.Command{
		Use:   "keypair",
		Short: "Manage SSH key pairs",
	}
	f.add(cmd)
	r := keypairResource
	cmd.AddCommand(newKeypairCreateCommand(f), r.listCommand(f), r.showCommand(f), r.deleteCommand(f))
	return cmd
}

var keypairColumns = []column[keypair]{
	{"Name", "name", func(k keypair) any { return k.Name }},
	{"Type", "type", func(k keypair) any { return k.Type }},
	{"Fingerprint", "fingerprint", func(k keypair) any { return k.Fingerprint }},
}

// dottedKeyNamesVersion is the microversion from which a key pair's name may have . and @.
const dottedKeyNamesVersion = "2.92"

// maxPublicKey is more than any key has.
const maxPublicKey = 64 << 10

func newKeypairCreateCommand(f *cloudFlags) *cobra.Command {
	var path string
	cmd := f.command("create NAME --public-key FILE", "Import an SSH public key", cobra.ExactArgs(1), func(cmd *cobra.Command, c *cloud, args []string) error {
		key, err := readPublicKey(path)
		if err != nil {
			return err
		}
		s, err := c.Compute().Client()
		if err != nil {
			return err
		}
		with := *s
		with.Microversion = dottedKeyNamesVersion
		made, err := keypairs.Create(cmd.Context(), &with, keypairs.CreateOpts{Name: args[0], Type: "ssh", PublicKey: key}).Extract()
		if err != nil {
			return doing("create key pair "+args[0], err)
		}
		c.out.say("Imported key pair %s.", made.Name)
		return printOne(c.out, keypairColumns, keypair{*made})
	})
	cmd.Long = `Imports an SSH public key under a name. "server create --key-name" installs the key in a guest.
The private key is never uploaded. To generate a key pair, use ssh-keygen.`
	cmd.Example = `  kilonova keypair create me --public-key ~/.ssh/id_ed25519.pub`
	cmd.Flags().StringVar(&path, "public-key", "", "file with the public key, in OpenSSH's or PuTTYgen's format")
	required(cmd, "public-key")
	return cmd
}

func readPublicKey(path string) (string, error) {
	f, err := os.Open(path)
	if err != nil {
		return "", fmt.Errorf("read the public key: %w", err)
	}
	defer f.Close()
	b, err := io.ReadAll(io.LimitReader(withoutBOM(f), maxPublicKey+1))
	switch {
	case err != nil:
		return "", fmt.Errorf("read the public key: %w", err)
	case len(b) > maxPublicKey:
		return "", fmt.Errorf("read the public key: %s is larger than %d KiB", path, maxPublicKey>>10)
	case strings.TrimSpace(string(b)) == "":
		return "", fmt.Errorf("read the public key: %s is empty", path)
	case strings.HasPrefix(string(b), "PuTTY-User-Key-File"):
		return "", fmt.Errorf("read the public key: %s holds a private key: give the file that PuTTYgen's \"Save public key\" writes", path)
	case strings.Contains(string(b), ssh2Begin):
		return fromSSH2(path, string(b))
	case strings.Contains(string(b), "PRIVATE KEY-----"), strings.Contains(string(b), "PRIVATE KEY ----"):
		return "", fmt.Errorf("read the public key: %s holds a private key: give the .pub file", path)
	}
	return string(b), nil
}

const ssh2Begin = "---- BEGIN SSH2 PUBLIC KEY ----"

// fromSSH2 converts the format of RFC 4716, which PuTTYgen saves, to OpenSSH's. Its headers have a colon, and continue
// after a backslash.
func fromSSH2(path, text string) (string, error) {
	_, text, _ = strings.Cut(text, ssh2Begin)
	text, _, _ = strings.Cut(text, "---- END")
	encoded := ""
	for line := range strings.Lines(strings.NewReplacer("\\\r\n", "", "\\\n", "", "\r", "\n").Replace(text)) {
		if !strings.Contains(line, ":") {
			encoded += strings.TrimSpace(line)
		}
	}
	blob, err := base64.StdEncoding.DecodeString(encoded)
	if err != nil || len(blob) < 4 || uint64(binary.BigEndian.Uint32(blob)) > uint64(len(blob)-4) {
		return "", fmt.Errorf("read the public key: the SSH2 key in %s is damaged", path)
	}
	return string(blob[4:4+binary.BigEndian.Uint32(blob)]) + " " + encoded + "\n", nil // The key begins with its type.
}

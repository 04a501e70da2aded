package cli

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backup/repository"
	"github.com/kilonova/kilonova/internal/backup/s3url"
	"github.com/kilonova/kilonova/internal/backup/store"
	"github.com/kilonova/kilonova/internal/terminal"
	"github.com/kilonova/kilonova/internal/usertext"
)

// The variables that stand in for flags of the offline commands.
const (
	recoveryKeyVariable = "KILONOVA_RECOVERY_KEY"
	s3AccessKeyVariable = "KILONOVA_S3_ACCESS_KEY"
	s3SecretKeyVariable = "KILONOVA_S3_SECRET_KEY"
)

// offlineTarget is a backup target that a command reads directly, without a cluster.
type offlineTarget struct {
	dir, url, region, accessKey string
	secretKeyFile, caFile       string
	recoveryKeyFile, proxy      string
	virtualHosted               bool
}

// offlineRetryFor is how long a command waits for the end of an outage, once the target has answered.
const offlineRetryFor = 5 * time.Minute

// addConnectionFlags adds the flags that say how requests reach an S3 server.
func (t *offlineTarget) addConnectionFlags(f *pflag.FlagSet) {
	f.BoolVar(&t.virtualHosted, "virtual-hosted", false, "the bucket is in the host name: --s3 https://BUCKET.HOST[/PREFIX]")
	f.StringVar(&t.proxy, "proxy", "", "HTTP proxy for S3: http://[USER:PASSWORD@]HOST:PORT (default: none)")
}

// offlineCommand is the variant of a backup command that runs when --dir or --s3 is given.
type offlineCommand struct {
	args   cobra.PositionalArgs
	help   string
	flags  *pflag.FlagSet // that only this variant has
	shared []string       // flags of the online variant that apply to this one, too
	run    func(cmd *cobra.Command, repo *repository.Repository, out printer, args []string) error
}

// attach adds the variant to the online command, and returns that command.
func (o offlineCommand) attach(cmd *cobra.Command) *cobra.Command {
	var t offlineTarget
	own := cmp.Or(o.flags, pflag.NewFlagSet("", pflag.ContinueOnError))
	own.StringVar(&t.dir, "dir", "", "read the backup target in this directory, without a cluster")
	own.StringVar(&t.url, "s3", "", "read the backup target at this URL, https://HOST/BUCKET[/PREFIX], without a cluster")
	own.StringVar(&t.recoveryKeyFile, "recovery-key-file", "", "file with the target's recovery key, or - for standard input (default: $"+recoveryKeyVariable+")")
	own.StringVar(&t.region, "region", "", "S3 region (default: ask the server)")
	own.StringVar(&t.accessKey, "access-key", "", "S3 access key ID (default: $"+s3AccessKeyVariable+")")
	own.StringVar(&t.secretKeyFile, "secret-key-file", "", "file with the S3 secret key, or - for standard input (default: $"+s3SecretKeyVariable+")")
	own.StringVar(&t.caFile, "ca-cert", "", "PEM file with the CA of the S3 server (default: the system's CAs)")
	t.addConnectionFlags(own)
	cmd.Flags().AddFlagSet(own)
	cmd.Long = cmp.Or(cmd.Long, cmd.Short+".") + "\n\n" + o.help

	onlineArgs, online := cmd.Args, cmd.RunE
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		if t.dir == "" && t.url == "" {
			return onlineArgs(cmd, args)
		}
		return o.args(cmd, args)
	}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		offline := t.dir != "" || t.url != ""
		if err := o.checkFlags(cmd, own, offline); err != nil {
			return err
		}
		if !offline {
			return online(cmd, args)
		}
		out, err := newPrinter(cmd)
		if err != nil {
			return err
		}
		st, key, err := t.open(cmd.InOrStdin())
		if err != nil {
			return err
		}
		defer st.Close()
		repo, err := repository.OpenToRead(cmd.Context(), st, key)
		if err != nil {
			return err
		}
		if repo.ID() == "" {
			printLine(cmd.ErrOrStderr(), "Warning: %s is missing or damaged. The backups can be read without it.", store.Marker)
		}
		if repo.LockUnknown() {
			printLine(cmd.ErrOrStderr(), "Warning: the key may not ask whether the bucket has Object Lock, so only current versions are read.")
		}
		cmd.SetContext(store.WithRetryFor(cmd.Context(), offlineRetryFor))
		return o.run(cmd, repo, out, args)
	}
	return cmd
}

// checkFlags refuses the flags of the variant that does not run, which would be ignored.
func (o offlineCommand) checkFlags(cmd *cobra.Command, own *pflag.FlagSet, offline bool) (err error) {
	cmd.Flags().Visit(func(f *pflag.Flag) {
		switch isOwn := own.Lookup(f.Name) != nil; {
		case isOwn && !offline:
			err = usagef("--%s needs --dir or --s3", f.Name)
		case !isOwn && offline && f.Name != "output" && !slices.Contains(listFlagNames, f.Name) && !slices.Contains(o.shared, f.Name):
			err = usagef("--%s needs a cluster, and cannot be used with --dir or --s3", f.Name)
		}
	})
	return err
}

func (t offlineTarget) open(stdin io.Reader) (st store.Store, key repository.Key, err error) {
	var c store.Config
	switch {
	case t.dir != "" && t.url != "":
		err = usagef("give either --dir or --s3")
	case t.recoveryKeyFile == "-" && t.secretKeyFile == "-":
		err = usagef("only one key can come from standard input")
	case t.url != "":
		c.S3, err = t.s3(stdin)
	case t.region+t.accessKey+t.secretKeyFile+t.caFile+t.proxy != "" || t.virtualHosted:
		err = usagef("--region, --access-key, --secret-key-file, --ca-cert, --virtual-hosted and --proxy need --s3")
	default:
		c.Dir, err = filepath.Abs(t.dir)
	}
	if err == nil {
		key, err = t.recoveryKey(stdin)
	}
	if err == nil {
		st, err = store.Open(c)
	}
	return st, key, err
}

func (t offlineTarget) s3(stdin io.Reader) (*store.S3Config, error) {
	location, err := s3url.Normalize(t.url, t.virtualHosted)
	if err != nil {
		return nil, fmt.Errorf("read --s3: %w", err)
	}
	c := &store.S3Config{URL: location.URL, VirtualHosted: location.VirtualHosted, Region: usertext.Trim(t.region),
		AccessKey: cmp.Or(usertext.Trim(t.accessKey), strings.TrimSpace(os.Getenv(s3AccessKeyVariable))),
		SecretKey: strings.TrimSpace(os.Getenv(s3SecretKeyVariable))}
	if c.Proxy, err = s3url.Proxy(t.proxy); err != nil {
		return nil, fmt.Errorf("read --proxy: %w", err)
	}
	if t.secretKeyFile != "" {
		if c.SecretKey, err = readSecret(stdin, t.secretKeyFile); err != nil {
			return nil, keyFileError("--secret-key-file", err)
		}
	}
	switch {
	case c.AccessKey == "":
		return nil, usagef("give --access-key, or set %s", s3AccessKeyVariable)
	case c.SecretKey == "":
		return nil, usagef("give --secret-key-file, or set %s", s3SecretKeyVariable)
	case t.caFile != "":
		c.CACert, err = t.caBundle(stdin)
	}
	return c, err
}

// caBundle returns the certificates of --ca-cert as plain PEM. An empty file stands for the system's.
func (t offlineTarget) caBundle(stdin io.Reader) (string, error) {
	text, err := readAtMost(stdin, t.caFile, 1<<20)
	if err == nil && text != "" {
		text, err = usertext.CABundle([]byte(text))
	}
	if err != nil {
		return "", fmt.Errorf("read --ca-cert: %w", err)
	}
	return text, nil
}

func (t offlineTarget) recoveryKey(stdin io.Reader) (key repository.Key, err error) {
	text, source := os.Getenv(recoveryKeyVariable), recoveryKeyVariable
	if t.recoveryKeyFile != "" {
		source = "--recovery-key-file"
		text, err = readAtMost(stdin, t.recoveryKeyFile, repository.MaxKeyText)
	} else if text == "" {
		return key, usagef("give --recovery-key-file, or set %s", recoveryKeyVariable)
	}
	if err == nil {
		key, err = repository.ParseKey(text)
	}
	return key, keyFileError(source, err)
}

// keyFileError leaves out the file's name, in whose place somebody may have given the key itself.
func keyFileError(source string, err error) error {
	if pathErr := new(os.PathError); errors.As(err, &pathErr) {
		err = pathErr.Err
	}
	if err != nil {
		return fmt.Errorf("read %s: %w", source, err)
	}
	return nil
}

// readAtMost reads a file, or standard input for "-".
func readAtMost(stdin io.Reader, path string, limit int) (string, error) {
	if path != "-" {
		f, err := os.Open(path)
		if err != nil {
			return "", err
		}
		defer f.Close()
		stdin = f
	}
	b, err := io.ReadAll(io.LimitReader(stdin, int64(limit)+1))
	if len(b) > limit {
		err = fmt.Errorf("the file is larger than %d KiB", limit>>10)
	}
	return string(b), err
}

// findOfflineBackup returns the backup with an ID, or the only one with a name.
func findOfflineBackup(cmd *cobra.Command, repo *repository.Repository, nameOrID string) (*repository.Manifest, error) {
	all, _, err := repo.List(cmd.Context())
	if err != nil {
		return nil, err
	}
	// The manifest of a backup that was retried has another ID than the cluster showed, and that of
	// the abandoned attempt may still be there. The newest comes first.
	repository.FirstStoredFirst(all)
	for _, m := range all {
		if b, err := cluster.DecodeBackupDescription(m.Description); err == nil && string(b.ID) == nameOrID {
			return m, nil
		}
	}
	m, missing := repo.Manifest(cmd.Context(), nameOrID)
	if !errors.Is(missing, repository.ErrNotFound) {
		return m, missing
	}
	all = slices.DeleteFunc(all, func(m *repository.Manifest) bool { return m.Name != nameOrID })
	switch len(all) {
	case 0:
		return nil, missing
	case 1:
		return all[0], nil
	}
	var ids []string
	for _, m := range all {
		ids = append(ids, m.ID+"  "+cell(m.Time))
	}
	return nil, fmt.Errorf("%d backups match %q; give the ID of one:%s", len(all), nameOrID, indented(ids))
}

// offlineProgress returns a callback that draws a bar if w is a terminal, and a function that ends
// the bar.
func offlineProgress(w io.Writer, label string) (report func(repository.Progress), end func()) {
	if !terminal.Is(w) {
		return nil, func() {}
	}
	var p *terminal.Progress
	report = func(now repository.Progress) {
		if p == nil && now.Total > 0 {
			p = terminal.NewProgress(w, label, now.Total)
		}
		if p != nil {
			p.Set(now.Done)
		}
	}
	return report, func() {
		if p != nil {
			p.Close()
		}
	}
}

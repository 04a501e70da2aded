package cli

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"slices"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/internal/backup/s3url"
)

// site is one of the two clusters of a pairing.
type site struct {
	*clusterClient
	label   string         // in a sentence
	targets []backupTarget // the planned ones have only a name
}

func (s *site) listTargets(ctx context.Context) (err error) {
	s.targets, err = targetResource.list(ctx, s, nil)
	return doing(s.label, err)
}

// target returns the target that matches, or one without an ID. The default target comes first.
func (s *site) target(matches func(backupTarget) bool) (found backupTarget) {
	for _, t := range s.targets {
		if t.ID != "" && matches(t) && (found.ID == "" || t.Default) {
			found = t
		}
	}
	return found
}

// reserveName returns a name for a new target, with a number if it is in use.
func (s *site) reserveName(name string) string {
	free := name
	for i := 2; slices.ContainsFunc(s.targets, func(t backupTarget) bool { return t.Name == free }); i++ {
		free = fmt.Sprint(name, "-", i)
	}
	s.targets = append(s.targets, backupTarget{Name: free})
	return free
}

// backupRoute is one direction of a pairing: a repository that one site writes to and the other reads.
type backupRoute struct {
	prefix           string // of its flags and its steps
	flags            targetFlags
	writing, reading *site
	sharedTarget     // a side has no ID until it exists
}

func (r *backupRoute) addFlags(cmd *cobra.Command, prefix, purpose string) {
	plain := &cobra.Command{}
	r.prefix = prefix
	r.flags.addLocation(plain)
	plain.Flags().VisitAll(func(f *pflag.Flag) {
		cmd.Flags().VarPF(f.Value, prefix+f.Name, "", purpose+f.Usage).NoOptDefVal = f.NoOptDefVal
	})
	for _, name := range []string{"s3", "region", "access-key", "secret-key-file", "ca-cert", "virtual-hosted", "proxy"} {
		cmd.MarkFlagsMutuallyExclusive(prefix+"dir", prefix+name)
	}
}

func locationOf(t backupTarget) string {
	if t.S3 != nil {
		return t.S3.URL
	}
	return path.Clean(t.Dir)
}

// wanted returns a target that has only the location of the flags, or nil if they give none.
func (r *backupRoute) wanted() (*backupTarget, error) {
	switch f := &r.flags; {
	case f.url != "":
		at, err := s3url.Normalize(f.url, f.virtualHosted)
		if err != nil {
			return nil, fmt.Errorf("read --%ss3: %w", r.prefix, err)
		}
		return &backupTarget{S3: &clusterapi.BackupS3{URL: s3url.Escape(at.URL), VirtualHosted: at.VirtualHosted}}, nil
	case f.dir == "":
		return nil, nil
	case !path.IsAbs(f.dir):
		return nil, usagef("--%sdir must be an absolute path, because the nodes of both clusters use it", r.prefix)
	}
	return &backupTarget{Dir: path.Clean(r.flags.dir)}, nil
}

// choose finds the two sides of the route among the targets that exist. It prefers the location that is wanted, then the
// reading site's target with a name or an ID, then a target that the sites share, and then the first site's default.
// The second site's default is never shared unasked, because its key opens the backups of that site's own projects.
func (r *backupRoute) choose(wanted *backupTarget, named string) {
	readerOf := func(w backupTarget) backupTarget {
		return r.reading.target(func(t backupTarget) bool { return t.RepositoryID == w.RepositoryID })
	}
	reader := r.reading.target(func(t backupTarget) bool { return t.ID == named || t.Name == named })
	switch {
	case wanted != nil:
		if r.writer = r.writing.target(func(t backupTarget) bool { return locationOf(t) == locationOf(*wanted) }); r.writer.ID == "" {
			r.writer = *wanted
			return
		}
	case reader.ID != "":
		r.writer, r.reader = r.writing.target(func(t backupTarget) bool { return t.RepositoryID == reader.RepositoryID }), reader
		return
	default:
		if r.writer = r.writing.target(func(t backupTarget) bool { return !t.ReadOnly && readerOf(t).ReadOnly }); r.writer.ID == "" && r.prefix == "" {
			r.writer = r.writing.target(func(t backupTarget) bool { return t.Default })
		}
	}
	r.reader = readerOf(r.writer)
}

// obstacle says why the chosen targets cannot be used, or returns "".
func (r *backupRoute) obstacle() string {
	w, advice := r.writer, fmt.Sprintf("Name an empty place that both sites reach, with --%[1]sdir or --%[1]ss3.", r.prefix)
	if r.prefix != "" {
		advice += " Or pass --no-reverse."
	}
	switch {
	case w.ID == "" && r.reader.ID != "":
		return fmt.Sprintf("Target %s of %s is not one of %s.", r.reader.Name, r.reading.label, r.writing.label)
	case w.Dir == "" && w.S3 == nil:
		return fmt.Sprintf("There is no target for the backups of %s. %s", r.writing.label, advice)
	case w.ReadOnly:
		return fmt.Sprintf("Target %s is read-only for %s. %s", w.Name, r.writing.label, advice)
	case w.Status == "error":
		return fmt.Sprintf("Target %s of %s cannot be used: %s", w.Name, r.writing.label, w.Fault)
	case r.reader.Status == "error":
		return fmt.Sprintf("Target %s of %s cannot be used: %s", r.reader.Name, r.reading.label, r.reader.Fault)
	case w.HoldsState && r.reader.ID == "":
		return fmt.Sprintf("Target %s may hold the state of %s, with the keys of all hosts, so it is not shared. %s", w.Name, r.writing.label, advice)
	}
	return ""
}

// planRoute adds the steps for the two sides of a route, with the names that new targets get.
func (p *sitePairing) planRoute(r *backupRoute, writerName, readerName, named string) error {
	wanted, err := r.wanted()
	if err != nil {
		return err
	}
	r.choose(wanted, named)
	writes, reads, at := r.prefix+"target", r.prefix+"key", locationOf(r.writer)
	if text := r.obstacle(); text != "" {
		p.step(writes, "blocked", nil, "%s", text)
		return nil
	}
	if r.writer.ID == "" && r == &p.reverse && at == locationOf(p.forward.writer) {
		return usagef("each site needs a place of its own, but both would write to %s", at)
	}
	place := clusterapi.BackupTargetRequest{Dir: r.writer.Dir}
	if s3 := r.writer.S3; s3 != nil && r.reader.ID == "" { // A cluster never gives its S3 key away.
		r.flags.url, r.flags.region, r.flags.virtualHosted = s3.URL, cmp.Or(r.flags.region, s3.Region), s3.VirtualHosted
		if place.S3, err = r.flags.newS3(p.cmd); err != nil && r.prefix != "" {
			return fmt.Errorf("the reverse direction, whose flags begin with --%s, uses %s: %w", r.prefix, at, err)
		} else if err != nil {
			return fmt.Errorf("the backups go to %s: %w", at, err)
		}
	}
	opens := "whose recovery key opens all backups there"
	if r.writer.ID != "" {
		p.step(writes, "keep", nil, "Target %s of %s is at %s.", r.writer.Name, r.writing.label, at)
	} else {
		req := place
		req.Name, req.Shared = r.writing.reserveName(writerName), r.writing.cloud == nil // Only root's targets may hold the state.
		remark := ""
		if r.writing.target(func(t backupTarget) bool { return t.Default }).ID == "" {
			remark = " As its first target, that is also its default."
		}
		p.step(writes, "add", func(ctx context.Context) (err error) {
			r.writer, err = callWith(ctx, r.writing, clusterapi.CreateTarget, req)
			return doing(r.writing.label, err)
		}, "The backups of %s go to %s, as target %s.%s", r.writing.label, at, req.Name, remark)
		if req.S3 != nil {
			opens = "with the same S3 key, which can also write"
		}
	}
	if r.reader.ID != "" {
		unused := ""
		if f := &r.flags; f.accessKey+f.secretKeyFile+f.region+f.caFile+f.proxy != "" {
			unused = " Its S3 settings stay; `kilonova backup target set` changes them."
		}
		p.step(reads, "keep", nil, "Target %s of %s reads it.%s", r.reader.Name, r.reading.label, unused)
		return nil
	}
	place.Name, place.ReadOnly = r.reading.reserveName(readerName), true
	p.step(reads, "add", func(ctx context.Context) error { return r.addReader(ctx, place) },
		"It becomes the read-only target %s of %s, %s.", place.Name, r.reading.label, opens)
	return nil
}

func (r *backupRoute) addReader(ctx context.Context, req clusterapi.BackupTargetRequest) (err error) {
	if req.RecoveryKey, err = call(ctx, r.writing, clusterapi.ShowRecoveryKey.At(r.writer.ID)); err != nil {
		return doing(r.writing.label, err)
	}
	r.reader, err = callWith(ctx, r.reading, clusterapi.CreateTarget, req)
	return doing(r.reading.label, err)
}

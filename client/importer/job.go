package importer

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/gophercloud/gophercloud/v2"

	"github.com/kilonova/kilonova/client"
	"github.com/kilonova/kilonova/client/cloudconfig"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/internal/importjob"
	"github.com/kilonova/kilonova/virt/vmimport"
	"github.com/kilonova/kilonova/virt/vmimport/vsphere"
)

// importJob lists, plans or runs an import for a node.
type importJob struct {
	importjob.Task[clusterapi.ImportOrder]
	reports *importReporter
	socket  string
	finder  func(*client.Cloud) Finder
}

// previewWait is how long a preview waits for a busy source. A person waits for its answer.
const previewWait = 20 * time.Second

// RunJob is the process that a node starts for an import. Package importjob has the protocol of in
// and out. socketPath returns the socket of a data directory, and finder the Finder of a login.
func RunJob(ctx context.Context, in io.Reader, out io.Writer, socketPath func(string) string, finder func(*client.Cloud) Finder) error {
	j := &importJob{reports: &importReporter{to: json.NewEncoder(out)}, finder: finder}
	if err := json.NewDecoder(in).Decode(&j.Task); err != nil {
		return fmt.Errorf("read the task: %w", err)
	}
	j.socket = socketPath(j.DataDir)
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE) // The cleanup continues without the node.
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		_, _ = io.Copy(io.Discard, in)
		cancel()
	}()
	err := j.execute(ctx)
	if untrusted := new(vsphere.UntrustedError); errors.As(err, &untrusted) && j.Token != "" {
		j.reports.send(importReport{Preview: &clusterapi.ImportPreview{Thumbprint: untrusted.Thumbprint}})
	} else if err != nil && ctx.Err() == nil {
		j.reports.send(importReport{Fault: err.Error()})
	}
	return nil
}

func (j *importJob) execute(ctx context.Context) error {
	order := j.Order
	s := Source{
		Location: order.Source.URL, User: order.Source.User, Thumbprint: order.Source.Thumbprint,
		Password: func(string) (string, error) { return order.Source.Password, nil },
		Timeout:  DefaultTimeout, Wait: DefaultWait, TempDir: DefaultTempDir, Notes: j.reports,
	}
	o := Options{
		Pool: order.Pool, NetworkMap: order.Networks, NoPortSecurity: order.NoPortSecurity,
		Warm: order.Warm, Convert: order.Convert, NoStart: order.NoStart,
	}
	if order.SecurityGroup != "" && !order.NoPortSecurity {
		o.SecurityGroups = []string{order.SecurityGroup}
	}
	if j.Token != "" {
		o.Purpose, s.Wait = ToShow, previewWait
	}
	for _, m := range order.Machines {
		s.Machines = append(s.Machines, m.ID)
	}
	if len(s.Machines) == 0 {
		s.Machines = []string{"*"}
		return j.list(ctx, s)
	}
	c, err := j.logIn(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	o.Find = j.finder(c)
	b, err := Plan(ctx, c, s, o)
	if err != nil {
		return err
	}
	defer b.Close()
	if o.Purpose == ToShow {
		j.preview(b)
	} else {
		j.run(ctx, b)
	}
	return nil
}

// localAPI sends every request to the node's socket, whatever address the catalog gives.
type localAPI struct{ socket http.RoundTripper }

func (l localAPI) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.URL.Scheme, r.URL.Host, r.Host = "http", importjob.APIHost, importjob.APIHost
	return l.socket.RoundTrip(r)
}

func (j *importJob) logIn(ctx context.Context) (*client.Cloud, error) {
	auth := gophercloud.AuthOptions{
		IdentityEndpoint: "http://" + importjob.APIHost + "/identity/v3", TokenID: j.Token,
		ApplicationCredentialID: j.Credential, ApplicationCredentialSecret: j.Secret,
	}
	c, err := client.LogIn(ctx, client.Login{
		Settings: &cloudconfig.Cloud{Auth: auth}, Transport: localAPI{client.Local(j.socket).HTTP.Transport}, Notes: j.reports,
	})
	return c, client.Doing("log in to the cluster", err)
}

func sourceMachine(m *vmimport.Machine) clusterapi.SourceMachine {
	s := clusterapi.SourceMachine{ID: m.ID, Name: m.Name, VCPUs: m.VCPUs, MemoryMiB: m.MemoryMiB, DiskGiB: GiB(m), Running: m.Running, Refusals: m.Refusals}
	for _, n := range m.NICs {
		s.Networks = append(s.Networks, n.Network)
	}
	return s
}

func (j *importJob) list(ctx context.Context, s Source) error {
	all, err := List(ctx, s)
	if err != nil {
		return err
	}
	preview := &clusterapi.ImportPreview{}
	for _, m := range all {
		preview.Machines = append(preview.Machines, sourceMachine(m))
	}
	j.reports.send(importReport{Preview: preview})
	return nil
}

func (j *importJob) preview(b *Batch) {
	preview := &clusterapi.ImportPreview{}
	for _, p := range b.plans {
		m := sourceMachine(p.Machine)
		if p.server != nil {
			m.Refusals, m.Decisions = nil, []string{p.imported()}
		} else {
			m.Decisions, m.Warnings = p.decisions(), inFormWords(p.Warnings...)
		}
		preview.Machines = append(preview.Machines, m)
	}
	j.reports.send(importReport{Preview: preview})
}

func (j *importJob) run(ctx context.Context, b *Batch) {
	b.reports = j.reports
	for _, p := range b.plans {
		if p.server == nil && len(p.Refusals) > 0 {
			b.reports.end(p, errors.New(strings.Join(p.Refusals, " ")))
		}
	}
	_, _ = b.Run(ctx) // Each failure has been reported with its machine.
}

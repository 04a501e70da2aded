package cli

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

	"github.com/gophercloud/gophercloud/v2"
	"github.com/gophercloud/gophercloud/v2/openstack/config"
	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/internal/importjob"
	"github.com/kilonova/kilonova/virt/vmimport"
	"github.com/kilonova/kilonova/virt/vmimport/vsphere"
)

// importJob runs `import list`, `plan` or `run` for a node. Package importjob has the protocol.
type importJob struct {
	importjob.Task[clusterapi.ImportOrder]
	reports *importReporter
}

func newImportJobCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "job", Short: "Run an import for the node that started this process", Args: cobra.NoArgs, Hidden: true}
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		j := &importJob{reports: &importReporter{to: json.NewEncoder(cmd.OutOrStdout())}}
		if err := json.NewDecoder(cmd.InOrStdin()).Decode(&j.Task); err != nil {
			return fmt.Errorf("read the task: %w", err)
		}
		signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE) // The cleanup continues without the node.
		ctx, cancel := context.WithCancel(cmd.Context())
		defer cancel()
		go func() {
			_, _ = io.Copy(io.Discard, cmd.InOrStdin())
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
	return cmd
}

// execute builds the command that a user would type, and runs it in this process.
func (j *importJob) execute(ctx context.Context) error {
	o, f := j.Order, &cloudFlags{fixed: j.connect}
	args := []string{o.Source.URL, "--source-user=" + o.Source.User, "--source-password-file=-", "--thumbprint=" + o.Source.Thumbprint}
	cmd := newImportAction(f, "run", "", j.run)
	if j.Token != "" {
		cmd, args = newImportAction(f, "plan", "", j.plan), append(args, "--source-wait=20s")
	}
	if len(o.Machines) == 0 {
		var q importFlags
		cmd = &cobra.Command{RunE: func(cmd *cobra.Command, args []string) error { return q.withMachines(cmd, append(args, "*"), j.list) }}
		q.addSource(cmd)
	} else {
		args = append(args, "--pool="+o.Pool, fmt.Sprint("--warm=", o.Warm), fmt.Sprint("--convert=", o.Convert),
			fmt.Sprint("--no-start=", o.NoStart))
		if o.NoPortSecurity {
			args = append(args, "--no-port-security")
		} else if o.SecurityGroup != "" {
			args = append(args, "--security-group="+o.SecurityGroup)
		}
		for from, to := range o.Networks {
			args = append(args, "--network-map="+from+"="+to)
		}
		for _, m := range o.Machines {
			args = append(args, m.ID)
		}
	}
	cmd.SilenceErrors, cmd.SilenceUsage = true, true
	cmd.SetArgs(args)
	cmd.SetIn(strings.NewReader(o.Source.Password))
	cmd.SetOut(io.Discard)
	cmd.SetErr(j.reports)
	return cmd.ExecuteContext(ctx)
}

// localAPI sends every request to the node's socket, whatever address the catalog gives.
type localAPI struct{ socket http.RoundTripper }

func (l localAPI) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.URL.Scheme, r.URL.Host, r.Host = "http", importjob.APIHost, importjob.APIHost
	return l.socket.RoundTrip(r)
}

func (j *importJob) connect(ctx context.Context) (*cloud, error) {
	provider, err := config.NewProviderClient(ctx, gophercloud.AuthOptions{
		IdentityEndpoint: "http://" + importjob.APIHost + "/identity/v3", TokenID: j.Token,
		ApplicationCredentialID: j.Credential, ApplicationCredentialSecret: j.Secret, AllowReauth: j.Token == "",
	}, config.WithHTTPClient(http.Client{Transport: &retryTransport{next: localAPI{newLocal(j.DataDir).http.Transport}, notes: j.reports}}))
	return &cloud{provider: provider, notes: j.reports}, doing("log in to the cluster", err)
}

func sourceMachine(m *vmimport.Machine) clusterapi.SourceMachine {
	s := clusterapi.SourceMachine{ID: m.ID, Name: m.Name, VCPUs: m.VCPUs, MemoryMiB: m.MemoryMiB, DiskGiB: machineGiB(m), Running: m.Running, Refusals: m.Refusals}
	for _, n := range m.NICs {
		s.Networks = append(s.Networks, n.Network)
	}
	return s
}

func (j *importJob) list(all []*vmimport.Machine) error {
	preview := &clusterapi.ImportPreview{}
	for _, m := range all {
		preview.Machines = append(preview.Machines, sourceMachine(m))
	}
	j.reports.send(importReport{Preview: preview})
	return nil
}

func (j *importJob) plan(b *importBatch, _ context.Context) error {
	preview := &clusterapi.ImportPreview{}
	for _, p := range b.plans {
		m := sourceMachine(p.Machine)
		if p.server != nil {
			m.Refusals, m.Decisions = nil, []string{"It was already imported as server " + p.server.Name + "."}
		} else {
			m.Decisions, m.Warnings = p.decisions(), inFormWords(p.Warnings...)
		}
		preview.Machines = append(preview.Machines, m)
	}
	j.reports.send(importReport{Preview: preview})
	return nil
}

func (j *importJob) run(b *importBatch, ctx context.Context) error {
	b.reports = j.reports
	for _, p := range b.plans {
		if p.server == nil && len(p.Refusals) > 0 {
			b.reports.end(p, errors.New(strings.Join(p.Refusals, " ")))
		}
	}
	_ = b.run(ctx) // Each failure has been reported with its machine.
	return nil
}

package cli

import (
	"errors"
	"net/http"
	"net/url"
	"strconv"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/cluster"
)

// localGuest is a guest as its own node describes it.
type localGuest struct {
	ID          string   `json:"id"`
	Name        string   `json:"name"`
	Project     string   `json:"project"`
	State       string   `json:"state"`
	Addresses   []string `json:"addresses"`
	StopPending bool     `json:"stop_pending"`
	Warning     string   `json:"warning,omitempty"`
}

var localGuestColumns = []column[localGuest]{
	{"ID", "id", func(g localGuest) any { return g.ID }},
	{"Name", "name", func(g localGuest) any { return g.Name }},
	{"Project", "project", func(g localGuest) any { return g.Project }},
	{"State", "state", func(g localGuest) any { return g.State }},
	{"Addresses", "addresses", func(g localGuest) any { return g.Addresses }},
	{"Stop pending", "stop_pending", func(g localGuest) any { return g.StopPending }},
}

func newNodeGuestCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "guest", Short: "List, reach and stop this host's guests, even without a quorum"}
	list := guestCommand("list", "List the guests of this host", cobra.NoArgs, func(cmd *cobra.Command, l *clusterClient, _ []string) error {
		var all []localGuest
		if err := l.Call(cmd.Context(), http.MethodGet, "/guests", nil, &all); err != nil {
			return err
		}
		return printList(l.out, localGuestColumns, all)
	})
	list.Long = `Lists the guests that this host's hypervisor has. A frozen guest waits for the node's lease.
A stop is pending until the cluster has recorded it.`
	cmd.AddCommand(list, newGuestConsoleLogCommand(), newGuestConsoleCommand(), newGuestStopCommand())
	return cmd
}

// guestCommand is localCommand for the routes of the socket that need no quorum.
func guestCommand(use, short string, args cobra.PositionalArgs, do clusterAction) *cobra.Command {
	cmd := markLocalOnly(newClusterAPICommand(use, short, args, func(cmd *cobra.Command) (*clusterClient, error) {
		l, err := connectLocal(cmd)
		if err == nil {
			l.Base = "http://node/local"
		}
		return l, err
	}, do))
	cmd.Long = short + "."
	return cmd
}

func newGuestConsoleLogCommand() *cobra.Command {
	var lines int
	cmd := guestCommand("console-log GUEST", "Print the console log of a guest of this host", cobra.ExactArgs(1),
		func(cmd *cobra.Command, l *clusterClient, args []string) error {
			var text string
			query := url.Values{"guest": args, "lines": {strconv.Itoa(lines)}}
			if err := l.Call(cmd.Context(), http.MethodGet, "/console-log?"+query.Encode(), nil, &text); err != nil {
				return err
			}
			return printConsoleLog(l.out, text)
		})
	cmd.Flags().IntVar(&lines, "lines", 0, "print only this many lines from the end; 0 prints the whole log")
	return cmd
}

func newGuestConsoleCommand() *cobra.Command {
	var vnc bool
	cmd := guestCommand("console GUEST", "Connect to the serial console of a guest of this host (exit with ctrl-])", cobra.ExactArgs(1),
		func(cmd *cobra.Command, l *clusterClient, args []string) error {
			session := consoleSession{l.HTTP, l.out.to, cmd.ErrOrStderr()}
			at := l.Base + "/console?guest=" + url.QueryEscape(args[0]) + "&kind="
			if vnc {
				return l.Explain(session.serveVNC(cmd.Context(), args[0], at+string(cluster.ConsoleNoVNC)))
			}
			return l.Explain(session.attach(cmd.Context(), args[0], at+string(cluster.ConsoleSerial), cmd.InOrStdin()))
		})
	cmd.Flags().BoolVar(&vnc, "vnc", false, "offer the graphical console to one VNC viewer, on a private socket that SSH can forward")
	return cmd
}

func newGuestStopCommand() *cobra.Command {
	var force bool
	var timeout time.Duration
	cmd := guestCommand("stop GUEST...", "Stop guests of this host", cobra.MinimumNArgs(1), func(cmd *cobra.Command, l *clusterClient, args []string) error {
		guests, errs := make([]localGuest, len(args)), make([]error, len(args))
		var wg sync.WaitGroup
		for i, ref := range args {
			query := url.Values{"guest": {ref}, "force": {strconv.FormatBool(force)}, "timeout": {timeout.String()}}
			wg.Go(func() {
				errs[i] = doing("stop guest "+ref, l.Call(cmd.Context(), http.MethodPost, "/stop?"+query.Encode(), nil, &guests[i]))
			})
		}
		wg.Wait()
		stopped := []localGuest{}
		for i, ref := range args {
			if errs[i] == nil {
				stopped = append(stopped, guests[i])
				printLine(l.text, "Guest %s is off.", ref)
			}
			if warning := guests[i].Warning; warning != "" {
				printLine(cmd.ErrOrStderr(), "%s", warning)
			}
		}
		return errors.Join(append(errs, l.out.result(stopped))...)
	})
	cmd.Long = `Shuts guests down in parallel, and waits until they are off. They stay off until "kilonova server start",
which needs a quorum. A frozen, paused or suspended guest cannot shut down, and needs --force.

If the other hosts have a quorum without this one, they do not know of the stop, and still restart
its HA-protected servers elsewhere.`
	cmd.Flags().BoolVar(&force, "force", false, "cut the power instead of shutting down")
	cmd.Flags().DurationVar(&timeout, "timeout", 2*time.Minute, "fail if a guest is still running after this long")
	return cmd
}

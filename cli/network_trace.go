package cli

import (
	"errors"
	"fmt"
	"net/url"
	"strconv"

	"github.com/spf13/cobra"
)

// errPacketDropped gives "network trace" its exit status.
var errPacketDropped = errors.New("the packet is dropped")

// packetTrace is the answer of the networking API's trace.
type packetTrace struct {
	Steps   []string `json:"steps"`
	Verdict string   `json:"verdict"`
	Reason  string   `json:"reason"`
}

func newNetworkTraceCommand(f *cloudFlags) *cobra.Command {
	var port int
	var protocol string
	cmd := f.command("trace SERVER ADDRESS", "Show the path of a packet from a server, and what stops it", cobra.ExactArgs(2),
		func(cmd *cobra.Command, c *cloud, args []string) error {
			server, err := serverResource.find(cmd.Context(), c, args[0])
			if err != nil {
				return err
			}
			s, err := c.Network().Client()
			if err != nil {
				return err
			}
			query := url.Values{"address": {args[1]}, "protocol": {protocol}}
			if cmd.Flags().Changed("port") {
				query.Set("port", strconv.Itoa(port))
			}
			var answer struct{ Trace packetTrace }
			if _, err := s.Get(cmd.Context(), s.ServiceURL("servers", server.ID, "trace")+"?"+query.Encode(), &answer, nil); err != nil {
				return doing("trace a packet from server "+args[0], err)
			}
			return printTrace(c.out, answer.Trace)
		})
	cmd.Long = `Follows the first packet of a connection through ports, security groups, routers, floating IPs and
load balancers. Without --port it follows a ping. No packet is sent, so the guests' own firewalls and
the physical network are not covered.

The exit status is 1 if the packet is dropped.`
	cmd.Flags().IntVar(&port, "port", 0, "destination port")
	cmd.Flags().StringVar(&protocol, "protocol", "", "tcp, udp or icmp (default: tcp with --port, else icmp)")
	return cmd
}

func printTrace(out printer, trace packetTrace) (err error) {
	if out.json {
		err = printJSON(out.to, trace)
	} else {
		for i, step := range trace.Steps {
			fmt.Fprintf(out.to, "%d. %s\n", i+1, step)
		}
		_, err = fmt.Fprintln(out.to, trace.Reason)
	}
	if err == nil && (trace.Verdict == "dropped" || trace.Verdict == "partial") {
		return errPacketDropped
	}
	return err
}

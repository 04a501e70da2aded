package cli

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/client"
	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

const (
	// defaultKeep gives whoever copied the authority's certificate a day to copy it again.
	defaultKeep = 24 * time.Hour

	// keysPoll is how often a rotation is looked at.
	keysPoll = 500 * time.Millisecond

	// downPolls is how often in a row only silent nodes must be missing until a command stops watching.
	downPolls = 10
)

func newRotateGossipCommand() *cobra.Command {
	var force bool
	cmd := clusterCommand("rotate-gossip-key", "Rotate the gossip encryption key", cobra.NoArgs, func(cmd *cobra.Command, l *clusterClient, _ []string) error {
		return l.rotate(cmd, cluster.KeysGossip, clusterapi.RotateRequest{Force: force})
	})
	cmd.Long = `Rotates the gossip encryption key. First every node installs the new key, then every node starts to
use it, and finally the old key is removed.

The rotation waits for nodes that are down, and continues when they return or are removed. With
--force it continues without them; they receive the new key over the peer port when they return.

You can safely interrupt this command. Run it again to follow the rotation in progress.`
	cmd.Flags().BoolVar(&force, "force", false, "do not wait for nodes that have not confirmed the current step")
	cmd.Flags().Bool("no-wait", false, "return when the rotation has begun")
	return cmd
}

func newRotateCACommand() *cobra.Command {
	var keep time.Duration
	cmd := clusterCommand("rotate-ca", "Rotate the certificate authority (CA) that signs node certificates", cobra.NoArgs, func(cmd *cobra.Command, l *clusterClient, _ []string) error {
		return l.rotate(cmd, cluster.KeysAuthority, clusterapi.RotateRequest{Keep: keep.String()})
	})
	cmd.Long = `Rotates the CA that signs node certificates. First every node trusts both CAs. Then each node gets a
certificate from the new CA. When all nodes have one and the --keep period has passed, the old CA is
removed.

The rotation waits for nodes that are down, because they could not reconnect afterwards. Remove any
node that will not return.

During the rotation, ca.pem in each node's data directory contains both CAs, and the API uses a
certificate from the old one. Copy ca.pem to all clients before the --keep period ends. Existing
join tokens stay valid until the old CA is removed.

You can safely interrupt this command. Run it again to follow the rotation in progress.`
	cmd.Flags().DurationVar(&keep, "keep", defaultKeep, "minimum time that the old CA stays trusted; use 0s if its key was compromised")
	cmd.Flags().Bool("no-wait", false, "return when the rotation has begun")
	return cmd
}

// rotate begins a rotation, or watches the one that is under way, until it is done or only time or silent nodes are missing.
func (l *clusterClient) rotate(cmd *cobra.Command, which cluster.Keyset, request clusterapi.RotateRequest) error {
	ctx, out := cmd.Context(), l.text
	before, err := l.keys(ctx, which)
	if err != nil {
		return err
	}
	if request.Force || before.Step == "" || before.Step == cluster.KeysDone {
		if _, err := callWith(ctx, l, clusterapi.RotateKeys.At(string(which)), request); err != nil {
			return err
		}
	}
	noWait, _ := cmd.Flags().GetBool("no-wait")
	var r clusterapi.Rotation
	closing, down := "", 0
	w := client.Wait{For: "the rotation", Every: keysPoll, Changed: func(line string) { printLine(out, "%s", line) }}
	err = w.Until(ctx, func(ctx context.Context) (_ string, _ bool, err error) {
		if r, err = l.keys(ctx, which); err != nil {
			return "", false, err
		}
		silent := !slices.ContainsFunc(r.Waiting, func(w clusterapi.Awaited) bool { return w.State == "up" })
		switch {
		case r.Step == cluster.KeysDone, noWait:
			return rotationLine(r), true, nil
		case r.Step == cluster.KeysUsed && len(r.Waiting) == 0 && r.KeepUntil != nil && time.Until(*r.KeepUntil) > 0:
			closing = "The rotation will finish automatically. `kilonova cluster show` shows its progress.\n"
		case len(r.Waiting) > 0 && silent:
			down++
			if down == downPolls {
				closing = advice(which) + "\n"
			}
		default:
			down = 0
		}
		return rotationLine(r), closing != "", nil
	})
	if err != nil {
		return err
	}
	fmt.Fprint(out, closing)
	return l.out.result(r)
}

// advice is what to do about nodes that do not answer.
func advice(which cluster.Keyset) string {
	const continues = "The rotation continues when these nodes return. Remove any that will not (kilonova node remove)"
	if which == cluster.KeysGossip {
		return continues + ", or continue without them with --force."
	}
	return continues + "."
}

func (l *clusterClient) keys(ctx context.Context, which cluster.Keyset) (clusterapi.Rotation, error) {
	keys, err := call(ctx, l, clusterapi.ListKeys)
	if err != nil {
		return clusterapi.Rotation{}, err
	}
	for _, r := range keys {
		if r.Keys == which {
			return r, nil
		}
	}
	return clusterapi.Rotation{}, fmt.Errorf("this node has no %s key", keysetName(which))
}

// printRotations prints the key rotations in progress, if any, and the nodes that they wait for.
func (l *clusterClient) printRotations(ctx context.Context, to io.Writer) error {
	keys, err := call(ctx, staleReader{l, io.Discard}, clusterapi.ListKeys)
	if err != nil {
		return err
	}
	for _, r := range keys {
		if r.Step != "" && r.Step != cluster.KeysDone {
			printLine(to, "The %s key is being rotated: %s.", keysetName(r.Keys), rotationLine(r))
		}
	}
	return nil
}

// keysetName is the name of a keyset in messages.
func keysetName(which cluster.Keyset) string {
	if which == cluster.KeysAuthority {
		return "CA"
	}
	return string(which)
}

// rotationLine tells in a line how far a rotation is.
func rotationLine(r clusterapi.Rotation) string {
	switch r.Step {
	case "":
		return "never rotated"
	case cluster.KeysDone:
		return "rotated " + stamp(r.Ended)
	}
	line := "step 1/2, installing the new key"
	if r.Step == cluster.KeysUsed {
		line = "step 2/2, switching to the new key"
	}
	line += fmt.Sprintf(": %d of %d nodes", r.Confirmed, r.Nodes-r.Skipped)
	var names []string
	for _, w := range r.Waiting {
		names = append(names, w.Node+" ("+w.State+")")
	}
	if len(names) > 0 {
		line += "; waiting for " + strings.Join(names, ", ")
	} else if r.KeepUntil != nil {
		line += "; the old key is kept until " + stamp(r.KeepUntil)
	}
	return line
}

func stamp(t *time.Time) string {
	if t == nil {
		return ""
	}
	return t.Local().Format(time.DateTime)
}

func newShowCommand() *cobra.Command {
	return clusterCommand("show", "Show cluster status and key rotation progress", cobra.NoArgs, func(cmd *cobra.Command, l *clusterClient, _ []string) error {
		o, err := call(cmd.Context(), l.orStale(cmd), clusterapi.ShowOverview)
		if err != nil {
			return err
		}
		keys, err := call(cmd.Context(), staleReader{l, io.Discard}, clusterapi.ListKeys)
		if err != nil {
			return err
		}
		if l.out.json {
			return printJSON(l.out.to, struct {
				clusterapi.Overview
				Keys []clusterapi.Rotation `json:"keys"`
			}{o, keys})
		}
		return table(cmd.OutOrStdout(), "PROPERTY\tVALUE", func(w io.Writer) {
			fmt.Fprintf(w, "cluster\t%s\nnodes\t%d\ninstances\t%d\nleader\t%s\nindex\t%d\nversion\t%s\n",
				o.ClusterID, o.Nodes, o.Instances, orNone(string(o.Leader)), o.Index, o.Version)
			for _, r := range keys {
				printRow(w, keysetName(r.Keys)+" key", rotationLine(r))
			}
			printRow(w, "led-by", orNone(o.LeaderName))
			if o.APIAddress != "" {
				printRow(w, "api-address", apiAddressLine(o))
			}
		})
	})
}

func orNone(s string) string {
	if s == "" {
		return "unknown"
	}
	return s
}

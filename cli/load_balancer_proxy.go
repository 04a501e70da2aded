package cli

import (
	"context"
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/usertext"
)

// withCertificate stores a certificate and its key as a secret, names that in listener, and calls
// send. The listener keeps a copy, so the secret is deleted afterwards. Without a certificate it
// only calls send.
func (c *cloud) withCertificate(ctx context.Context, certificate, key string, listener attributes, send func() error) error {
	if certificate == "" {
		return send()
	}
	payload, err := certificatePayload(certificate, key)
	if err != nil {
		return err
	}
	var ref string
	secret := attributes{
		"name": filepath.Base(certificate), "payload": base64.StdEncoding.EncodeToString(payload),
		"payload_content_type": "application/octet-stream", "payload_content_encoding": "base64",
	}
	if err := c.KeyManager().Call(ctx, http.MethodPost, "secrets", secret, "secret_ref", &ref); err != nil {
		return doing("store the certificate", err)
	}
	listener["default_tls_container_ref"] = ref
	sendErr := send()
	if err := c.KeyManager().Call(ctx, http.MethodDelete, "secrets/"+path.Base(ref), nil, "", nil); err != nil {
		c.Note("Failed to delete the secret %s, which is no longer needed: %v", ref, err)
	}
	return sendErr
}

// certificatePayload returns a single file unchanged, because it may be PKCS #12, and joins two as PEM.
func certificatePayload(certificate, key string) (payload []byte, _ error) {
	if key == "" || key == certificate {
		return readSecretPayload(certificate)
	}
	for _, name := range []string{key, certificate} { // The first key in a secret counts.
		data, err := readSecretPayload(name)
		if err != nil {
			return nil, err
		}
		if data, err = usertext.PEM(data); err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		payload = append(payload, data...)
	}
	return payload, nil
}

func readSecretPayload(name string) ([]byte, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	data, err := io.ReadAll(io.LimitReader(f, cluster.MaxSecretBytes+1))
	if len(data) > cluster.MaxSecretBytes {
		return nil, fmt.Errorf("%s is larger than %d KiB, the limit for a certificate chain and its key", name, cluster.MaxSecretBytes>>10)
	}
	return data, err
}

func newSetCertificateCommand(f *cloudFlags) *cobra.Command {
	var q listenerChoice
	var certificate, key string
	cmd := balancerResource.command(f, "set-certificate BALANCER", "Replace the certificate of listeners that terminate HTTPS",
		func(ctx context.Context, c *cloud, b loadBalancer, _ []string) error {
			all, err := c.listenersOf(ctx, b)
			if err != nil {
				return err
			}
			all = slices.DeleteFunc(all, func(l balancerListener) bool {
				return l.Protocol != "TERMINATED_HTTPS" || q.port != 0 && l.Port != q.port
			})
			if len(all) == 0 {
				return fmt.Errorf("load balancer %s has no such listener that terminates HTTPS", b.Name)
			}
			change := attributes{}
			return c.withCertificate(ctx, certificate, key, change, func() error {
				for _, l := range all {
					if err := c.lbaas(ctx, http.MethodPut, "listeners/"+l.ID, attributes{"listener": change}, "", nil); err != nil {
						return doing("change listener "+l.String(), err)
					}
					c.out.say("Listener %s of load balancer %s has the new certificate.", l, b.Name)
				}
				return nil
			})
		})
	cmd.Flags().IntVar(&q.port, "port", 0, memberListenerUsage)
	cmd.Flags().StringVar(&certificate, "certificate", "", "PEM, DER, PKCS #7 or PKCS #12 file with the certificate chain")
	cmd.Flags().StringVar(&key, "key", "", "PEM or DER file with its private key (default: the same file)")
	required(cmd, "certificate")
	return cmd
}

func showBalancerStats(ctx context.Context, c *cloud, b loadBalancer, _ []string) error {
	var stats map[string]int64
	if err := c.lbaas(ctx, http.MethodGet, "loadbalancers/"+b.ID+"/stats", nil, "stats", &stats); err != nil {
		return doing("get the statistics of load balancer "+b.Name, err)
	}
	var columns []column[loadBalancer]
	for _, x := range [][2]string{
		{"Active connections", "active_connections"}, {"Total connections", "total_connections"},
		{"Bytes in", "bytes_in"}, {"Bytes out", "bytes_out"}, {"Request errors", "request_errors"},
	} {
		columns = append(columns, column[loadBalancer]{x[0], x[1], func(loadBalancer) any { return stats[x[1]] }})
	}
	return printOne(c.out, columns, b)
}

func failOverBalancer(ctx context.Context, c *cloud, b loadBalancer, _ []string) error {
	err := c.lbaas(ctx, http.MethodPut, "loadbalancers/"+b.ID+"/failover", nil, "", nil)
	return c.out.done(doing("move load balancer "+b.Name, err), "Load balancer %s is moving to another node.", b.Name)
}

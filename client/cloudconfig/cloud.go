package cloudconfig

import (
	"cmp"
	"crypto/tls"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/gophercloud/gophercloud/v2"

	"github.com/kilonova/kilonova/internal/usertext"
)

// Cloud is what a client needs to log in to a cloud and to reach its services.
type Cloud struct {
	Auth    gophercloud.AuthOptions
	TLS     *tls.Config
	Timeout time.Duration // for the start of each response; 0 means none
	Warning string        // what is wrong with the settings without preventing their use

	settings settings
}

func newCloud(s settings) (*Cloud, error) {
	c := &Cloud{settings: s}
	var err error
	if c.Auth, err = s.authOptions(); err != nil {
		return nil, err
	}
	if c.TLS, err = c.tlsConfig(); err != nil {
		return nil, err
	}
	seconds, err := usertext.Float(cmp.Or(s.get("api_timeout"), "0"))
	if err != nil {
		return nil, fmt.Errorf("api_timeout: %w", err)
	}
	c.Timeout = time.Duration(seconds * float64(time.Second))
	return c, nil
}

func (c *Cloud) tlsConfig() (*tls.Config, error) {
	s := c.settings
	verify, err := usertext.Bool(cmp.Or(s.get("verify"), "true"))
	if err != nil {
		return nil, fmt.Errorf("verify: %w", err)
	}
	insecure, err := usertext.Bool(cmp.Or(s.get("insecure"), "false"))
	if err != nil {
		return nil, fmt.Errorf("insecure: %w", err)
	}
	config := &tls.Config{InsecureSkipVerify: insecure || !verify}
	if path := expandHome(s.get("cacert")); path != "" && !config.InsecureSkipVerify {
		pem, err := os.ReadFile(path)
		if err != nil {
			return nil, fmt.Errorf("cacert: %w", err)
		}
		if config.RootCAs, err = usertext.CertPool(pem); config.RootCAs == nil {
			return nil, fmt.Errorf("cacert: %s: %w", path, err)
		} else if err != nil {
			c.Warning = fmt.Sprintf("only a part of cacert %s is used: %v.", path, err)
		}
	}
	if cert := expandHome(s.get("cert")); cert != "" {
		pair, err := loadKeyPair(cert, cmp.Or(expandHome(s.get("key")), cert))
		if err != nil {
			return nil, fmt.Errorf("cert and key: %w", err)
		}
		config.Certificates = []tls.Certificate{*pair}
	}
	return config, nil
}

func loadKeyPair(certFile, keyFile string) (*tls.Certificate, error) {
	certText, certErr := os.ReadFile(certFile)
	keyText, keyErr := os.ReadFile(keyFile)
	if err := cmp.Or(certErr, keyErr); err != nil {
		return nil, err
	}
	chain, err := usertext.Certificates(certText)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", certFile, err)
	}
	key, err := usertext.PrivateKey(keyText)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", keyFile, err)
	}
	if pair := usertext.KeyPair(chain, key, time.Now()); pair != nil {
		return pair, nil
	}
	return nil, fmt.Errorf("the certificate in %s does not match the key in %s", certFile, keyFile)
}

// Locator wraps a lookup in the catalog with the cloud's region and interface, and with settings
// for single services such as compute_endpoint_override.
func (c *Cloud) Locator(catalog gophercloud.EndpointLocator) gophercloud.EndpointLocator {
	return func(o gophercloud.EndpointOpts) (string, error) {
		own := func(suffixes ...string) string {
			for _, service := range append([]string{o.Type}, gophercloud.ServiceTypeAliases[o.Type]...) {
				for _, suffix := range suffixes {
					if v := c.settings.get(strings.ReplaceAll(service, "-", "_") + "_" + suffix); v != "" {
						return v
					}
				}
			}
			return ""
		}
		if url := own("endpoint_override", "endpoint"); url != "" {
			u, err := usertext.URL(c.settings.expand(url))
			if err != nil {
				return "", fmt.Errorf("the endpoint override for %s cannot be used: %w", o.Type, err)
			}
			// Gophercloud appends the version for images and networks.
			url = strings.TrimRight(u.String(), "/")
			url = strings.TrimSuffix(url, map[string]string{"image": "/v2", "network": "/v2.0"}[o.Type])
			return url + "/", nil
		}
		chosen := cmp.Or(own("interface", "endpoint_type"), c.settings.get("endpoint_type", "interface"), "public")
		o.Availability = gophercloud.Availability(strings.TrimSuffix(strings.ToLower(chosen), "url"))
		o.Region, o.Name = cmp.Or(own("region_name"), c.settings.get("region_name")), own("service_name")
		if kind := own("service_type"); kind != "" {
			o.Type, o.Aliases = kind, nil
		}
		return catalog(o)
	}
}

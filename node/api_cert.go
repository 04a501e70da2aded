package node

import (
	"cmp"
	"crypto/tls"
	"fmt"
	"net/netip"
	"sync"
	"time"

	"github.com/kilonova/kilonova/node/apicert"
)

// certCheckEvery is how often the API's certificate is looked at on disk.
const certCheckEvery = time.Minute

// certCache holds the API's certificate as it was last read from disk.
type certCache struct {
	mu   sync.Mutex
	leaf tls.Certificate
	read time.Time
}

// forget has the certificate read again by the next who needs it.
func (c *certCache) forget() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.read = time.Time{}
}

// get reads the certificate again now and then. When that fails, the old one serves on.
func (c *certCache) get(d *dataDir) (tls.Certificate, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if time.Since(c.read) < certCheckEvery {
		return c.leaf, nil
	}
	leaf, err := d.leaf(apiPEM)
	if err == nil {
		c.leaf, c.read = leaf, time.Now()
	} else if c.leaf.Certificate != nil {
		err = nil
	}
	return c.leaf, err
}

// openCustomCert loads the operator's certificate, if there is one.
func (n *node) openCustomCert() (err error) {
	if n.cfg.API.CertFile == "" {
		return nil
	}
	if n.customCert, err = apicert.Open(n.cfg.API.files(), n.cfg.Log); err != nil {
		return fmt.Errorf("--api-cert: %w", err)
	}
	if n.customCert.Certificate().Leaf.VerifyHostname(n.cfg.Bind) == nil {
		n.cfg.Log.Warn("--api-cert is not used for this node's own address, clients that connect to it get the cluster's certificate",
			"address", n.cfg.Bind)
	}
	return nil
}

// apiCertificate chooses between the operator's certificate and the one that the cluster issued.
func (n *node) apiCertificate(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
	issued, err := n.apiCert.get(n.dir)
	local, _ := netip.ParseAddrPort(hello.Conn.LocalAddr().String())
	asked := cmp.Or(hello.ServerName, local.Addr().Unmap().String())
	if custom := apicert.ChooseCustom(n.storedCert.In(n.state.Local()), n.customCert.Certificate(), asked); custom != nil {
		if apicert.PreferCustom(custom.Leaf, issued.Leaf, hello.ServerName, local.Addr().Unmap(), n.cfg.bindInterface().bind) {
			return custom, nil
		}
	}
	return &issued, err
}

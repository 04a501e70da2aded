package cli

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/gophercloud/gophercloud/v2"

	"github.com/kilonova/kilonova/client/cloudconfig"
	"github.com/kilonova/kilonova/internal/durable"
	"github.com/kilonova/kilonova/internal/usertext"
)

// savedLogin is what "kilonova login" stores for later commands. It has a token, but no password.
type savedLogin struct {
	AuthURL string    `json:"auth_url"`
	CA      string    `json:"ca,omitempty"` // PEM; empty: the system's CAs
	User    string    `json:"user"`
	Domain  string    `json:"domain"`
	Project string    `json:"project_id"`
	Token   string    `json:"token"`
	Expires time.Time `json:"expires"`
}

func loginPath() (string, error) {
	dir, err := os.UserConfigDir()
	return filepath.Join(dir, "kilonova", "login.json"), err
}

// isNoLoginFile reports whether an error says that the file does not exist. That includes a home that
// is no directory, such as the /dev/null of service accounts.
func isNoLoginFile(err error) bool {
	return errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR)
}

// readLogin returns the zero value if nobody has logged in.
func readLogin() (s savedLogin, _ error) {
	path, err := loginPath()
	if err != nil {
		return s, nil // Without a home directory, nothing can have been saved.
	}
	data, err := os.ReadFile(path)
	if isNoLoginFile(err) || errors.Is(err, fs.ErrPermission) {
		return s, nil
	}
	if err == nil {
		err = json.Unmarshal(data, &s)
	}
	if err != nil {
		return savedLogin{}, fmt.Errorf("read the saved login %s: %w: run `kilonova login` or `kilonova logout`", path, err)
	}
	return s, nil
}

// write makes a file that only its owner can read.
func (s savedLogin) write() error {
	path, err := loginPath()
	if err != nil {
		return err
	}
	data, err := json.MarshalIndent(s, "", "  ")
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	return durable.Replace(path, append(data, '\n'))
}

// credentials returns the login's address and CA with a way to authenticate.
func (s savedLogin) credentials(auth gophercloud.AuthOptions) (credentials, error) {
	auth.IdentityEndpoint = s.AuthURL
	c := &cloudconfig.Cloud{Auth: auth, TLS: &tls.Config{}}
	if s.CA != "" {
		var err error
		if c.TLS.RootCAs, err = usertext.CertPool([]byte(s.CA)); err != nil {
			return credentials{}, fmt.Errorf("read the CA of the login: %w", err)
		}
	}
	return credentials{c, "`kilonova login` as " + s.User}, nil
}

// tokenCredentials fails once the token has expired. Other credentials do not take over then, since
// they may be for another cloud.
func (s savedLogin) tokenCredentials() (credentials, error) {
	if time.Now().After(s.Expires) {
		return credentials{}, fmt.Errorf("the login of %s at %s has expired: run `kilonova login`, or `kilonova logout` to use other credentials", s.User, s.AuthURL)
	}
	return s.credentials(gophercloud.AuthOptions{TokenID: s.Token})
}

// renewLogin gives the saved login a full life again if the connection uses it. If that fails, as it
// does with an older cluster, the login keeps its expiry.
func (c *cloud) renewLogin(ctx context.Context) {
	s, _ := readLogin()
	identity, err := c.Identity().Client()
	if err != nil || s.Token != c.Provider.Token() {
		return
	}
	var answer struct {
		Token struct {
			Expires time.Time `json:"expires_at"`
		}
	}
	res, err := identity.Post(ctx, identity.ServiceURL("auth/tokens/renew?nocatalog"), nil, &answer, &gophercloud.RequestOpts{OkCodes: []int{http.StatusCreated}})
	if latest, _ := readLogin(); err == nil && latest.Token == s.Token { // Another command may have logged in or out meanwhile.
		s.Token, s.Expires = res.Header.Get("X-Subject-Token"), answer.Token.Expires
		_ = s.write()
	}
}

// revokeExpired ends the consoles of a login whose token can no longer open a connection.
func (s savedLogin) revokeExpired(ctx context.Context) error {
	creds, err := s.credentials(gophercloud.AuthOptions{})
	if err != nil || s.Token == "" {
		return err
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodDelete, gophercloud.NormalizeURL(s.AuthURL)+"auth/tokens?allow_expired=true", nil)
	if err != nil {
		return err
	}
	req.Header.Set("X-Auth-Token", s.Token)
	req.Header.Set("X-Subject-Token", s.Token)
	transport := http.DefaultTransport.(*http.Transport).Clone()
	transport.TLSClientConfig, transport.DisableKeepAlives = creds.TLS, true
	res, err := (&http.Client{Transport: transport, Timeout: 5 * time.Second}).Do(req)
	if err != nil {
		return err
	}
	defer res.Body.Close()
	if res.StatusCode >= http.StatusInternalServerError { // A refusal means that the login has ended already.
		return fmt.Errorf("the cluster answered %s", res.Status)
	}
	return nil
}

package identity_test

import (
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kilonova/kilonova/httpapi/identity"
)

const (
	totpSecret    = "GEZDGNBVGY3TQOJQGEZDGNBVGY3TQOJQ"
	receiptHeader = "Openstack-Auth-Receipt"
	tokensPath    = "/v3/auth/tokens"
	demoUser      = `"name":"demo","domain":{"id":"default"}`
)

func passcode() string {
	return identity.PasscodeAt([]byte("12345678901234567890"), time.Now().Unix()/30)
}

func nextPasscode() string {
	time.Sleep(30 * time.Second)
	return passcode()
}

func passcodeOnly(code string) string {
	return fmt.Sprintf(`{"auth":{"identity":{"methods":["totp"],"totp":{"user":{%s,"passcode":%q}}}}}`, demoUser, code)
}

func bothFactors(pass, code string) string {
	return fmt.Sprintf(`{"auth":{"identity":{"methods":["totp","password"],"password":{"user":{%s,"password":%q}},`+
		`"totp":{"user":{%[1]s,"passcode":%[3]q}}},"scope":%s}}`, demoUser, pass, code, projectScope("demo"))
}

func totpBody(pass, code string) string {
	return fmt.Sprintf(`{"totp":{"password":%q,"passcode":%q,"secret":%q}}`, pass, code, totpSecret)
}

func (a *api) demoPath() string { return "/v3/users/" + string(a.Users["demo"]) }

func (a *api) totpCredential(blob string) string {
	return fmt.Sprintf(`{"credential":{"type":"totp","user_id":%q,"blob":%q}}`, a.Users["demo"], blob)
}

// receipt sends demo's password alone.
func (a *api) receipt() string {
	return a.call("POST", tokensPath, "", loginBody("demo", password, "")).Header.Get(receiptHeader)
}

// enrolled runs a test in virtual time, after demo has turned the second factor on and logged in.
func enrolled(t *testing.T, test func(t *testing.T, a *api, token string)) {
	synctest.Test(t, func(t *testing.T) {
		a := newAPI(t)
		before, path := a.demo(), a.demoPath()+"/enable_totp"
		a.refused(http.StatusForbidden, "password is wrong", "POST", path, before, totpBody("wrong", passcode()))
		a.refused(http.StatusBadRequest, "passcode is wrong", "POST", path, before, totpBody(password, "000000"))
		a.refused(http.StatusForbidden, "their own", "POST", path, a.admin(), totpBody(password, passcode()))
		a.want(http.StatusNoContent, "POST", path, before, totpBody(password, passcode()))
		a.want(http.StatusUnauthorized, "GET", a.demoPath(), before, "")
		test(t, a, a.tokenFor(bothFactors(password, passcode())))
	})
}

func TestTOTP_NeedsBothFactorsAndANewPasscode(t *testing.T) {
	enrolled(t, func(t *testing.T, a *api, token string) {
		a.want(http.StatusUnauthorized, "POST", tokensPath, "", bothFactors(password, passcode()))
		code := nextPasscode()
		withToken := strings.Replace(passcodeOnly(code), `["totp"],`, `["token","totp"],"token":{"id":"`+token+`"},`, 1)
		for _, body := range []string{passcodeOnly(code), bothFactors("wrong", code), bothFactors(password, ""), withToken} {
			a.want(http.StatusUnauthorized, "POST", tokensPath, "", body)
		}
		for _, status := range []int{http.StatusCreated, http.StatusUnauthorized} {
			a.want(status, "POST", tokensPath, "", bothFactors(password, code), "Idempotency-Key", "same")
		}
		a.tokenFor(`{"auth":{"identity":{"methods":["token"],"token":{"id":"` + token + `"}}}}`)
	})
}

func TestReceipt_CarriesThePasswordForFiveMinutes(t *testing.T) {
	enrolled(t, func(t *testing.T, a *api, token string) {
		body := a.want(http.StatusUnauthorized, "POST", tokensPath, "", loginBody("demo", password, ""))
		if got := fmt.Sprint(at(t, body, "receipt/methods"), body["required_auth_methods"]); got != "[password] [[password totp] [application_credential]]" {
			t.Errorf("the reply is %v", body)
		}
		receipt := a.receipt()
		a.want(http.StatusUnauthorized, "GET", a.demoPath(), receipt, "")
		a.want(http.StatusUnauthorized, "GET", a.demoPath(), "kt1"+receipt[3:], "")
		a.want(http.StatusUnauthorized, "POST", tokensPath, "", passcodeOnly(nextPasscode()), receiptHeader, token)
		a.want(http.StatusUnauthorized, "POST", tokensPath, "", loginBody("other", password, ""), receiptHeader, receipt)
		body = a.want(http.StatusCreated, "POST", tokensPath, "", passcodeOnly(passcode()), receiptHeader, receipt)
		if got := fmt.Sprint(at(t, body, "token/methods")); got != "[password totp]" {
			t.Errorf("the methods are %s", got)
		}
		time.Sleep(5 * time.Minute)
		a.want(http.StatusUnauthorized, "POST", tokensPath, "", passcodeOnly(passcode()), receiptHeader, receipt)

		receipt, change := a.receipt(), `{"user":{"original_password":"`+password+`","password":"another"}}`
		a.refused(http.StatusForbidden, "second factor", "POST", a.demoPath()+"/password", "", change)
		a.want(http.StatusNoContent, "POST", a.demoPath()+"/password", token, change)
		a.want(http.StatusUnauthorized, "POST", tokensPath, "", passcodeOnly(passcode()), receiptHeader, receipt)
	})
}

// Guesses without the password lock nobody out. Of many concurrent ones with it, five are checked.
func TestTOTP_GuessesAreLimited(t *testing.T) {
	enrolled(t, func(t *testing.T, a *api, _ string) {
		for range 20 {
			a.want(http.StatusUnauthorized, "POST", tokensPath, "", passcodeOnly("000000"))
		}
		receipt, statuses := a.receipt(), make([]int, 30)
		var wg sync.WaitGroup
		for i := range statuses {
			wg.Go(func() {
				statuses[i] = a.call("POST", tokensPath, "", passcodeOnly("000000"), receiptHeader, receipt).StatusCode
			})
		}
		wg.Wait()
		if text := fmt.Sprint(statuses); strings.Count(text, "401") != 5 || strings.Count(text, "429") != 25 {
			t.Errorf("the statuses are %s", text)
		}
		a.refused(http.StatusTooManyRequests, "in 1 min", "POST", tokensPath, "", bothFactors(password, nextPasscode()))
		time.Sleep(time.Minute)
		a.tokenFor(bothFactors(password, passcode()))
	})
}

// A token alone neither reads, replaces nor removes the secret.
func TestTOTP_SecretIsOutOfReachOfTokens(t *testing.T) {
	enrolled(t, func(t *testing.T, a *api, token string) {
		admin := a.admin()
		list := a.list("/v3/credentials?type=totp", "credentials", admin)
		path := "/v3/credentials/" + at(t, list[0], "id").(string)
		if text := fmt.Sprint(list, a.want(http.StatusOK, "GET", path, token, ""), a.want(http.StatusOK, "PATCH", path, admin, `{"credential":{"x":1}}`)); strings.Contains(text, totpSecret) {
			t.Errorf("the secret is in %s", text)
		}
		a.want(http.StatusBadRequest, "PATCH", path, admin, `{"credential":{"type":"cert"}}`)
		a.want(http.StatusForbidden, "PATCH", path, token, `{"credential":{"blob":"AAAAAAAAAAAAAAAA"}}`)
		a.want(http.StatusForbidden, "POST", "/v3/credentials", token, a.totpCredential("AAAAAAAAAAAAAAAA"))
		a.want(http.StatusForbidden, "DELETE", path, token, "")
		a.want(http.StatusConflict, "POST", a.demoPath()+"/enable_totp", token, totpBody(password, passcode()))

		made := a.want(http.StatusCreated, "POST", a.demoPath()+"/application_credentials", token, `{"application_credential":{"name":"ci"}}`)
		delegated := a.tokenFor(fmt.Sprintf(`{"auth":{"identity":{"methods":["application_credential"],"application_credential":{"id":%q,"secret":%q}}}}`,
			at(t, made, "application_credential/id"), at(t, made, "application_credential/secret")))
		off := a.demoPath() + "/disable_totp"
		a.refused(http.StatusForbidden, "delegated", "POST", off, delegated, totpBody(password, nextPasscode()))
		a.refused(http.StatusForbidden, "passcode is wrong", "POST", off, token, totpBody(password, "000000"))
		a.want(http.StatusNoContent, "POST", off, token, totpBody(password, passcode()))
		if left := a.list("/v3/credentials", "credentials", a.demo()); len(left) != 0 {
			t.Errorf("these credentials are left: %v", left)
		}
	})
}

// This is Keystone's procedure: the user stores a secret, and an administrator sets the rules.
func TestAuthRules_AreSetByAnAdministrator(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newAPI(t)
		admin := a.admin()
		set := func(status int, options string) {
			a.want(status, "PATCH", a.demoPath(), admin, `{"user":{"options":{`+options+`}}}`)
		}
		a.refused(http.StatusBadRequest, "base32", "POST", "/v3/credentials", a.demo(), a.totpCredential("not base32!"))
		a.want(http.StatusCreated, "POST", "/v3/credentials", a.demo(), a.totpCredential(totpSecret))
		a.want(http.StatusUnauthorized, "POST", tokensPath, "", passcodeOnly(passcode()))
		for _, rules := range []string{`[["totp"]]`, `[["password","topt"]]`, `[[]]`, `["password"]`, `[["password",{}]]`} {
			set(http.StatusBadRequest, `"multi_factor_auth_rules":`+rules)
		}
		const rules = `"multi_factor_auth_rules":[["password","totp"]]`
		set(http.StatusOK, rules)
		a.want(http.StatusUnauthorized, "POST", tokensPath, "", loginBody("demo", password, ""))
		token := a.tokenFor(bothFactors(password, passcode()))
		a.refused(http.StatusForbidden, "administrator", "POST", a.demoPath()+"/disable_totp", token, totpBody(password, nextPasscode()))
		set(http.StatusOK, `"multi_factor_auth_enabled":false`)
		a.demo()

		set(http.StatusOK, `"multi_factor_auth_rules":null`)
	})
}

package client

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"unicode"

	"github.com/gophercloud/gophercloud/v2"
)

// TestErrorMessage_FindsTheSentence reads a refusal in the shape of each service.
func TestErrorMessage_FindsTheSentence(t *testing.T) {
	for body, want := range map[string]string{
		`{"itemNotFound":{"code":404,"message":"Instance x could not be found."}}`:             "Instance x could not be found",
		`{"error":{"code":401,"message":"Log in.","title":"Unauthorized"}}`:                    "Log in",
		`{"NeutronError":{"type":"NetworkInUse","message":"It is in use.","detail":""}}`:       "It is in use",
		`{"message":"No image found.<br /><br />\n\n\n","code":"404 Not Found","title":"..."}`: "No image found",
		`<html><body>oops</body></html>`:                                                       "the API returned 404 Not Found",
		``:                                                                                     "the API returned 404 Not Found",
		`[]`:                                                                                   "the API returned 404 Not Found",
		`{"a":1,"b":"c"}`:                                                                      "the API returned 404 Not Found",
		`{"message":7}`:                                                                        "the API returned 404 Not Found",
		`{"x":{"message":"\u001b[2Jgone"}}`:                                                    "[2Jgone",
		`{"x":{"message":"two\nlines\tin"}}`:                                                   "two lines in",
	} {
		if got := errorMessage([]byte(body), 404); got != want {
			t.Errorf("%s: %q instead of %q", body, got, want)
		}
	}
}

// FuzzErrorMessage reads any body. What is printed moves no cursor.
func FuzzErrorMessage(f *testing.F) {
	f.Add([]byte(`{"x":{"message":"\u001b"}}`), 500)
	f.Add([]byte(`{"message":"a<br />b"}`), 0)
	f.Fuzz(func(t *testing.T, body []byte, status int) {
		got := errorMessage(body, status)
		if got == "" || strings.ContainsFunc(got, unicode.IsControl) {
			t.Errorf("%q gives %q", body, got)
		}
	})
}

// TestExplain_SaysWhatToDo looks at refusals that people meet first.
func TestExplain_SaysWhatToDo(t *testing.T) {
	answer := func(status int) error {
		return gophercloud.ErrUnexpectedResponseCode{Actual: status, Body: []byte(`{"error":{"message":"No."}}`)}
	}
	for want, err := range map[string]error{
		"create server web: No (the user, the password or the project is wrong":  Doing("create server web", answer(401)),
		"create server web: No (the outcome is unknown; run `kilonova node list": Doing("create server web", answer(503)),
		"log in: the user has a second factor": Doing("log in", gophercloud.ErrUnexpectedResponseCode{
			Actual: 401, ResponseHeader: map[string][]string{"Openstack-Auth-Receipt": {"kr1"}},
		}),
		"create server web: No": Doing("create server web", answer(409)),
		"stop it: interrupted":  Doing("stop it", fmt.Errorf("send: %w", context.Canceled)),
	} {
		if !strings.HasPrefix(err.Error(), want) {
			t.Errorf("%q does not begin with %q", err, want)
		}
	}
	if !IsMissing(Doing("x", answer(404))) || IsMissing(Doing("x", answer(403))) || IsMissing(nil) {
		t.Error("IsMissing takes something else for a 404, or not a 404 for one")
	}
	if Doing("x", nil) != nil {
		t.Error("nothing went wrong, and is an error")
	}
}

func TestPlainQuotaError_PutsEachFigureBesideItsUnit(t *testing.T) {
	got := plainQuotaError("Quota exceeded for cores, instances, ram: Requested 32, 4, 65536, but already used 10, 10, 20480 of 20, 10, 51200 cores, instances, ram")
	const want = "Quota exceeded for cores, instances, ram (vCPUs: 32 needed, 10 of 20 free; servers: 4 needed, 0 of 10 free; " +
		"memory: 64.0 GiB needed, 30.0 GiB of 50.0 GiB free)"
	if got != want {
		t.Errorf("got %q", got)
	}
}

package cephtest

import (
	"net/http"
	"testing"
)

// A new cluster serves RBD and S3, and its data outlives a killed OSD.
func TestLocal_ServesRBDAndS3(t *testing.T) {
	c, ctx := Local(t, 1), t.Context()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	must(c.CreateRBDPool(ctx, "vols"))
	key, err := c.AddRBDUser(ctx, "a", "vols")
	must(err)
	_, err = c.Run(ctx, "rbd", "--id", "a", "--key", key, "create", "--size", "8", "vols/one")
	must(err)
	must(c.OSDs()[0].Restart())
	if got, err := c.Run(ctx, "rbd", "ls", "vols"); got != "one\n" {
		t.Fatalf("the pool holds %q (%v), want the image one", got, err)
	}

	g, err := c.StartGateway(ctx)
	must(err)
	user, err := g.AddUser(ctx, "u")
	must(err)
	must(g.CreateBucket(ctx, user, "bucket"))
	must(g.request(ctx, http.MethodGet, "/bucket", &user))
	if g.request(ctx, http.MethodGet, "/bucket", nil) == nil {
		t.Error("the bucket can be listed without a key")
	}
}

package storage

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/harness"
)

// A volume that a guest has written to goes from a local disk to CephFS, is encrypted, comes back and
// is decrypted. The disk that a stopped server boots from goes to CephFS too. No data changes, and no
// old file is left.
func TestRetype_KeepsTheData(t *testing.T) {
	s, _ := newCluster(t, 2, 2)
	root := s.MakeVolume("root", harness.Object{"imageRef": s.ImageID(harness.GuestImage)})
	server := s.PlainServer("retyped")
	server["imageRef"], server["block_device_mapping_v2"] = "", []harness.Disk{harness.Root("volume", root, false)}
	l := boot(s, server)
	data := s.MakeVolume("data", nil)
	l.Attach(data)
	write(l, data, "precious")
	s.Run("a running server's volume cannot be encrypted", func(s *harness.Cluster) {
		a, err := s.Ask(s.Ctx, l.Via, retypeRequest(data, "shared-encrypted"))
		if err != nil || a.Want(http.StatusBadRequest) != nil || !strings.Contains(string(a.Body), "stop the server or detach the volume") {
			s.T.Errorf("the answer is %s, %v", a.Body, err)
		}
	})
	s.AllowPlainVolumeKeys()
	for _, kind := range []string{"shared", "local-encrypted", "local"} {
		s.Run("a detached volume becomes "+kind, func(s *harness.Cluster) {
			detach(l.On(s), data)
			retype(s, data, kind, "available")
			l.On(s).Attach(data)
			expect(l.On(s), data, "precious")
		})
	}
	s.Run("a stopped server's boot volume becomes shared", func(s *harness.Cluster) {
		l := l.On(s)
		before := l.Report()
		l.Action("os-stop", nil)
		l.AwaitStatus("SHUTOFF")
		retype(s, root, "shared", "in-use")
		l.Action("os-start", nil)
		l.AwaitStatus("ACTIVE")
		l.Reboots(before)
	})
	s.Run("only the two current files are left", func(s *harness.Cluster) {
		n := s.Node(l.Refresh().Host)
		s.Eventually("the old files are gone", harness.ActLimit, func() error {
			local, err := n.Host.Run(s.Ctx, "find", n.Host.DataDir(), "-path", "*/volumes/*", "-type", "f")
			if err != nil {
				return err
			}
			shared, err := n.Host.Run(s.Ctx, "find", sharedDir+"/volumes", "-type", "f")
			if err == nil && (len(strings.Fields(local+shared)) != 2 || !strings.Contains(local, data) || !strings.Contains(shared, root)) {
				err = fmt.Errorf("the files are %s%s", local, shared)
			}
			return err
		})
	})
}

func retypeRequest(volume, kind string) cloud.Request {
	return cloud.Request{Method: http.MethodPost, Path: "/volume/v3/volumes/" + volume + "/action",
		Body: harness.Object{"os-retype": harness.Object{"new_type": kind, "migration_policy": "on-demand"}}}
}

// retype changes a volume's type, and waits until it has the given status again.
func retype(s *harness.Cluster, volume, kind, status string) {
	s.T.Helper()
	s.Must(s.Do(s.Ctx, s.Nodes[0], retypeRequest(volume, kind), nil, http.StatusAccepted))
	s.AwaitVolume(volume, status)
	var got struct {
		Volume struct {
			Type      string `json:"volume_type"`
			Migration string `json:"migration_status"`
			Encrypted bool
		}
	}
	s.Must(s.Get(s.Ctx, s.Nodes[0], "/volume/v3/volumes/"+volume, &got))
	if v := got.Volume; v.Type != kind || v.Migration != "success" || v.Encrypted != strings.HasSuffix(kind, "encrypted") {
		s.T.Fatalf("after the retype to %s the volume is %+v", kind, v)
	}
}

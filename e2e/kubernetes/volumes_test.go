package kubernetes

import (
	"bytes"
	"fmt"
	"net/http"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"testing"

	"github.com/kilonova/kilonova/e2e/internal/simnet"
)

// startCinderController starts the driver's controller service, and returns its endpoint.
func (s *site) startCinderController() string {
	endpoint := "unix://" + filepath.Join(s.dir, "csi.sock")
	s.run(s.drivers+"/cinder-csi-plugin", "--endpoint="+endpoint, "--cloud-config="+s.cloudConfig(), "--cluster=kubernetes",
		"--provide-node-service=false")
	return endpoint
}

// startCSI starts the driver's controller with the sidecars of its own manifest, and adds the guide's classes.
func (s *site) startCSI() {
	snapshots := s.source("github.com/kubernetes-csi/external-snapshotter/client/v8")
	s.addTypes("--kustomize", snapshots+"/config/crd")
	s.kubectl("create", "--filename", s.source("k8s.io/cloud-provider-openstack")+"/manifests/cinder-csi-plugin/csi-cinder-driver.yaml")
	s.apply(s.fromGuide("apiVersion: storage.k8s.io/v1"))
	endpoint := s.startCinderController()
	for sidecar, args := range map[string][]string{
		"csi-attacher":    {"--default-fstype=ext4"},
		"csi-provisioner": {"--default-fstype=ext4", "--extra-create-metadata"},
		"csi-snapshotter": {"--extra-create-metadata"},
		"csi-resizer":     {"--handle-volume-inuse-error=false"},
	} {
		s.runController(s.drivers+"/"+sidecar, append(args, "--csi-address="+endpoint, "--timeout=3m")...)
	}
	s.runController(s.drivers + "/snapshot-controller")
}

// volume is a volume of Cinder.
type volume struct {
	Status      string
	Size        int
	Type        string `json:"volume_type"`
	Snapshot    string `json:"snapshot_id"`
	Source      string `json:"source_volid"`
	Attachments []struct {
		Server string `json:"server_id"`
	}
}

// volumeID waits until a claim is bound, and returns the ID of its volume.
func (s *site) volumeID(claim string) string {
	s.T.Helper()
	return s.field("pv/"+s.await("pvc/"+claim, ".spec.volumeName", ""), ".spec.csi.volumeHandle")
}

// awaitVolume waits until a claim's volume has a size and is attached to a server alone.
func (s *site) awaitVolume(claim string, gib int, server string) volume {
	s.T.Helper()
	path := "/volume/v3/volumes/" + s.volumeID(claim)
	var shown struct{ Volume volume }
	s.Eventually(fmt.Sprintf("the volume of %s has %d GiB and is attached to %s", claim, gib, server), effectLimit, func() error {
		s.project.Do(http.MethodGet, path, nil, &shown)
		if v := shown.Volume; v.Status != "in-use" || v.Size != gib || len(v.Attachments) != 1 || v.Attachments[0].Server != server {
			return fmt.Errorf("it is %+v", v)
		}
		return nil
	})
	return shown.Volume
}

// mount creates a pod that uses a claim on a node. No kubelet starts it.
func (s *site) mount(claim string, node *simnet.Guest) {
	s.apply(s.manifest("pod.yaml", "CLAIM", claim, "NODE", node.Name))
}

// A claim gets a volume, which grows while it is attached, is copied through a snapshot and as a clone, and follows
// its pod to a node on another host. That holds for the guide's class, and for local volumes, which must be copied.
func TestVolumes_FollowTheirClaims(t *testing.T) {
	s := newSimulatedSite(t)
	s.createNetwork()
	s.startCloudController()
	s.startCSI()
	first, second := s.newNode("node-1", 0), s.newNode("node-2", 1)
	s.apply(s.manifest("local-class.yaml"))
	before := s.resources()
	for _, c := range []struct{ class, volumeType string }{{"durable", "shared"}, {"local", "local"}} {
		claim := func(name, size, source string) {
			s.apply(s.manifest("claim.yaml", "NAME", name, "CLASS", c.class, "SIZE", size, "SOURCE", source))
		}
		s.step(c.class+": a claim gets a volume", func() {
			claim("data", "1Gi", "null")
			s.mount("data", first)
			if v := s.awaitVolume("data", 1, first.Server); v.Type != c.volumeType {
				s.T.Errorf("the volume's type is %q", v.Type)
			}
		})
		s.step(c.class+": it grows", func() {
			claim("data", "2Gi", "null")
			s.await("pv/"+s.field("pvc/data", ".spec.volumeName"), ".spec.capacity.storage", "2Gi")
			s.awaitVolume("data", 2, first.Server)
		})
		s.step(c.class+": a snapshot becomes a larger volume", func() {
			s.apply(s.manifest("snapshot.yaml"))
			s.await("volumesnapshot/data", ".status.readyToUse", "true")
			snapshot := s.field("volumesnapshotcontent/"+s.field("volumesnapshot/data", ".status.boundVolumeSnapshotContentName"), ".status.snapshotHandle")
			claim("restored", "3Gi", "{apiGroup: snapshot.storage.k8s.io, kind: VolumeSnapshot, name: data}")
			s.mount("restored", second)
			if v := s.awaitVolume("restored", 3, second.Server); v.Snapshot != snapshot {
				s.T.Errorf("the volume was made from %q, want the snapshot %s", v.Snapshot, snapshot)
			}
		})
		s.step(c.class+": a claim is cloned", func() {
			claim("clone", "2Gi", "{kind: PersistentVolumeClaim, name: data}")
			s.mount("clone", second)
			if v := s.awaitVolume("clone", 2, second.Server); v.Source != s.volumeID("data") {
				s.T.Errorf("the volume was made from %q", v.Source)
			}
		})
		s.step(c.class+": the volume follows its pod", func() {
			s.remove("pod/data", "--force")
			s.mount("data", second)
			s.awaitVolume("data", 2, second.Server)
		})
		s.step(c.class+": the deletion leaves nothing", func() {
			s.remove("pods", "--all", "--force")
			s.remove("volumesnapshots,pvc", "--all")
			s.awaitResources(before)
		})
	}
}

// failsWithAnyCloud is a case that never reaches Cinder: the driver ignores the token of a list without a limit.
const failsWithAnyCloud = "should fail when an invalid starting_token is passed"

// The controller cases of the CSI specification's own test suite pass. The driver's node service runs in a
// simulated guest, and learns its identity from Kilonova's metadata service.
func TestVolumes_PassCSISanity(t *testing.T) {
	s := newSimulatedSite(t)
	s.createNetwork()
	node := s.newNode("node-1", 0)
	before := s.resources()

	var log bytes.Buffer
	endpoint := "unix://" + filepath.Join(s.dir, "node.sock")
	plugin := exec.CommandContext(s.Ctx, s.drivers+"/cinder-csi-plugin", "--endpoint="+endpoint, "--provide-controller-service=false",
		"--cloud-config="+s.cloudConfig(), "--cloud-config="+s.write("metadata.conf", "[Metadata]\nsearch-order = metadataService\n"))
	plugin.Env, plugin.Stdout, plugin.Stderr = []string{}, &log, &log
	s.Must(node.Do(plugin.Start))
	defer func() {
		plugin.Process.Kill()
		plugin.Wait()
		if t.Failed() {
			t.Logf("the log of the node service is:\n%s", &log)
		}
	}()

	out, err := s.host.Run(s.Ctx, s.drivers+"/csi-sanity", "--csi.endpoint="+endpoint, "--csi.controllerendpoint="+s.startCinderController(),
		"--csi.mountdir="+s.dir+"/mount", "--csi.stagingdir="+s.dir+"/staging", "--csi.testvolumesize=1073741824",
		"--csi.testvolumeparameters="+s.write("parameters.yaml", "type: shared\n"),
		"--ginkgo.focus=Controller Server|Identity Service", "--ginkgo.skip="+failsWithAnyCloud, "--ginkgo.no-color")
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	summary := regexp.MustCompile(`Ran (\d+) of \d+ Specs.*`).FindStringSubmatch(out)
	if summary == nil || slices.Contains(summary, "0") {
		t.Fatalf("no case ran:\n%s", out)
	}
	t.Log(summary[0])
	s.awaitResources(before)
}

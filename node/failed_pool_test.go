package node

import (
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/internal/testenv"
)

// pooledServer is a stopped HA server on the first of three nodes, with a current replica and a data volume
// in the pool fast.
type pooledServer struct {
	*customer
	id, volume string
}

func (l *lan) poolOf(node string) string { return filepath.Join(l.dirs, "fast-"+node) }

func (l *lan) trioWithPool() *customer {
	short, err := os.MkdirTemp("/tmp", "kn") // The sockets of mirrors have long names.
	l.must(err)
	l.t.Cleanup(func() { os.RemoveAll(short) })
	l.dirs = short
	l.must(os.Chmod(short, 0o755))
	n1, _, _ := l.trio()
	for _, name := range []string{"n1", "n2", "n3"} {
		l.must(os.Mkdir(l.poolOf(name), 0o755))
		pool := map[string]any{"name": "fast", "dir": l.poolOf(name), "nodes": []string{name}}
		l.must(n1.ask(http.MethodPost, "/storage-pools", map[string]any{"storage_pool": pool}, nil))
	}
	return l.customer(n1)
}

func (l *lan) must(err error) {
	l.t.Helper()
	if err != nil {
		l.t.Fatal(err)
	}
}

func (c *customer) pooledServer(volumeMetadata string) *pooledServer {
	p := &pooledServer{customer: c, id: c.server(`"availability_zone":"nova:n1","metadata":{"kilonova:replicas":"2","kilonova:ha":"true"}`)}
	var made struct{ Volume struct{ ID string } }
	c.call(c.at, "POST", "/volume/v3/volumes", "application/json", []byte(`{"volume":{"size":1,"volume_type":"fast","metadata":{`+volumeMetadata+`}}}`), &made)
	p.volume = made.Volume.ID
	p.attach()
	c.lan.until("the replica has the volume, and the server is protected", func() bool {
		var got clusterapi.Protection
		return c.at.ask(http.MethodGet, "/instances/"+p.id+"/protection", nil, &got) == nil && got.HA == "protected" &&
			got.Replica == string(cluster.ReplicaCurrent) && len(p.files("*")) == 2
	})
	for _, path := range p.files("*") { // The simulated guest writes nothing to it.
		f, err := os.OpenFile(path, os.O_WRONLY, 0)
		c.lan.must(err)
		_, err = f.WriteString(p.id)
		c.lan.must(errors.Join(err, f.Close()))
	}
	c.act(p.id, `{"os-stop":null}`, 202)
	c.becomes(p.id, "SHUTOFF")
	return p
}

func (p *pooledServer) files(node string) []string {
	all, _ := filepath.Glob(filepath.Join(p.lan.poolOf(node), "volumes", p.volume+"*", "disk"))
	return all
}

// eventually repeats a request that is refused while a failover is under way.
func (p *pooledServer) eventually(method, path, body string) {
	p.lan.t.Helper()
	p.lan.until(method+" "+path+" is accepted", func() bool {
		return p.call(p.at, method, "/compute/v2.1/servers/"+p.id+path, "application/json", []byte(body), nil)/100 == 2
	})
}

func (p *pooledServer) attach() {
	p.eventually("POST", "/os-volume_attachments", `{"volumeAttachment":{"volumeId":"`+p.volume+`"}}`)
	p.volumeBecomes("in-use")
}

func (p *pooledServer) volumeBecomes(status string) {
	p.lan.t.Helper()
	p.lan.until("the volume is "+status, func() bool {
		var got struct{ Volume struct{ Status string } }
		p.call(p.at, "GET", "/volume/v3/volumes/"+p.volume, "", nil, &got)
		return got.Volume.Status == status
	})
}

// isWhole checks that the file which the state names has the volume's data.
func (p *pooledServer) isWhole() {
	p.lan.t.Helper()
	var got clusterapi.DiskCopies
	p.lan.must(p.at.ask(http.MethodGet, "/volumes/"+p.volume+"/copies", nil, &got))
	files := p.files(got.Copies[0].Node)
	if len(files) == 0 {
		p.lan.t.Fatalf("the volume has no file; its copies are %+v", got)
	}
	if _, head := beginning(p.lan.t, files[0], len(p.id)); string(head) != p.id {
		p.lan.t.Errorf("%s begins with %q", files[0], head)
	}
}

// The files in a pool are gone, and the pool still looks ready. Whatever the owners of its stopped servers
// do at that very moment, each volume keeps its data.
func TestFailedPool_NoOperationLosesTheSurvivingCopy(t *testing.T) {
	testenv.Slow(t)
	testenv.NeedPrograms(t, "qemu-img")
	l := newLAN(t)
	c := l.trioWithPool()
	cases := map[string]func(p *pooledServer){
		"detach": func(p *pooledServer) {
			p.eventually("DELETE", "/os-volume_attachments/"+p.volume, "")
			p.volumeBecomes("available")
		},
		"delete": func(p *pooledServer) {
			p.eventually("DELETE", "", "")
			p.volumeBecomes("available")
		},
		"shelve": func(p *pooledServer) {
			p.eventually("POST", "/action", `{"shelve":null}`)
			p.becomes(p.id, "SHELVED_OFFLOADED")
		},
		"start": func(p *pooledServer) {
			p.eventually("POST", "/action", `{"os-start":null}`)
			p.becomes(p.id, "ACTIVE")
		},
		"attach with two copies": (*pooledServer).attach,
	}
	for name, do := range cases {
		t.Log(name)
		metadata := ""
		if strings.HasSuffix(name, "two copies") {
			metadata = `"kilonova:replicas":"2"`
		}
		p := c.pooledServer(metadata)
		if metadata != "" {
			cases["detach"](p)
		}
		l.must(os.RemoveAll(filepath.Dir(p.files("n1")[0])))
		do(p)
		p.isWhole()
	}
}

// A host's pool does not return. Its stopped HA server waits for the pool when it is started, and then
// starts from its replica.
func TestFailedPool_AStartWaitsAndFailsOver(t *testing.T) {
	testenv.Slow(t)
	testenv.NeedPrograms(t, "qemu-img")
	l := newLAN(t)
	p := l.trioWithPool().pooledServer("")
	l.must(os.Rename(l.poolOf("n1"), l.poolOf("n1")+"-gone"))
	l.until("the primary is listed as unavailable", func() bool {
		var got clusterapi.DiskCopies
		return p.at.ask(http.MethodGet, "/instances/"+p.id+"/copies", nil, &got) == nil && got.Copies[0].State == "unavailable"
	})
	p.act(p.id, `{"os-start":null}`, 202)
	p.becomes(p.id, "ACTIVE")
	p.isWhole()
}

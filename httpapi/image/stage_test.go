package image

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/cluster"
)

const direct = `{"method":{"name":"glance-direct"}}`

// shows checks some attributes of an image, given as names and values in turn.
func (c *cloud) shows(id string, want ...any) {
	c.t.Helper()
	got := c.want(200, "GET", "/v2/images/"+id, "demo", "")
	for ; len(want) > 0; want = want[2:] {
		if name := want[0].(string); got[name] != want[1] {
			c.t.Errorf("%s is %v, want %v", name, got[name], want[1])
		}
	}
}

func (c *cloud) tasks(token, path string) (all []map[string]any) {
	c.t.Helper()
	for _, t := range c.want(200, "GET", path, token, "")["tasks"].([]any) {
		all = append(all, t.(map[string]any))
	}
	return all
}

func (c *cloud) says(text string, body map[string]any) {
	c.t.Helper()
	if !strings.Contains(fmt.Sprint(body), text) {
		c.t.Errorf("got %v, want it to say %q", body, text)
	}
}

// Data is staged before the record has its formats. It is not the image's data until it is imported.
func TestStage_DataIsImportedLater(t *testing.T) {
	c := newCloud(t)
	wait := c.imports()
	c.says("glance-direct", c.want(200, "GET", "/v2/info/import", "demo", ""))
	id := c.queued("demo", `{"name":"staged","visibility":"community"}`)
	at := "/v2/images/" + id
	c.want(409, "POST", at+"/import", "demo", direct)
	c.want(403, "PUT", at+"/stage", "other", "kilonova", octets...)
	c.want(204, "PUT", at+"/stage", "demo", "kilonova", octets...)
	c.shows(id, "status", "uploading", "size", 8.0, "checksum", nil)
	if c.image(id).Data != nil || c.names("demo", "?status=uploading") != "staged" {
		t.Errorf("the staged image is %+v", c.image(id))
	}
	c.want(204, "GET", at+"/file", "demo", "")
	c.want(409, "PUT", at+"/stage", "demo", "other", octets...)
	c.want(409, "PUT", at+"/file", "demo", "other", octets...)
	c.want(400, "POST", at+"/import", "demo", direct)
	c.want(200, "PATCH", at, "demo", `[{"op":"add","path":"/disk_format","value":"raw"},{"op":"add","path":"/container_format","value":"bare"}]`, patchType...)
	c.says("nowhere", c.want(409, "POST", at+"/import", "demo", `{"method":{"name":"glance-direct"},"stores":["nowhere"]}`))
	request := c.call("POST", at+"/import", "demo", direct).Header.Get("X-Openstack-Request-Id")
	wait()
	c.shows(id, "status", "active", "virtual_size", 8.0, "stores", storeID)
	if b, _ := io.ReadAll(c.call("GET", at+"/file", "demo", "").Body); string(b) != "kilonova" || c.image(id).Staged != nil {
		t.Errorf("the image holds %q: %+v", b, c.image(id))
	}
	tasks := c.tasks("demo", at+"/tasks")
	if len(tasks) != 1 || tasks[0]["status"] != "success" || tasks[0]["request_id"] != request || len(c.tasks("other", at+"/tasks")) != 0 {
		t.Fatalf("the tasks are %v", tasks)
	}
	c.says("glance-direct", c.want(200, "GET", "/v2/tasks/"+tasks[0]["id"].(string), "admin", ""))
	c.want(403, "GET", "/v2/tasks", "demo", "")
	c.want(409, "POST", at+"/import", "demo", direct)
}

// The import refuses the staged data and drops it. The record keeps only the latest tasks.
func TestStage_BadDataFailsTheImport(t *testing.T) {
	c := newCloud(t)
	wait := c.imports()
	id := c.queued("demo", rawImage)
	for range cluster.MaxImageTasks + 1 {
		c.want(204, "PUT", "/v2/images/"+id+"/stage", "demo", "<html>Not Found</html>", octets...)
		c.want(202, "POST", "/v2/images/"+id+"/import", "demo", direct)
		wait()
	}
	c.shows(id, "status", "queued", "size", nil)
	c.says("an HTML page", c.want(200, "GET", "/v2/images/"+id, "demo", ""))
	tasks := c.tasks("admin", "/v2/tasks?status=failure")
	if len(tasks) != cluster.MaxImageTasks || len(c.tasks("admin", "/v2/tasks?status=success")) != 0 {
		t.Fatalf("the tasks are %v", tasks)
	}
	next := c.want(200, "GET", "/v2/tasks?limit=5", "admin", "")["next"].(string)
	if rest := c.tasks("admin", next); len(rest) != 3 || rest[0]["id"] != tasks[5]["id"] {
		t.Errorf("the second page is %v", rest)
	}
	c.says("an HTML page", c.tasks("demo", "/v2/images/"+id+"/tasks")[0])
}

// glance-download copies an image that the caller can see, and no other.
func TestImport_CopiesAnotherImage(t *testing.T) {
	c := newCloud(t)
	wait := c.imports()
	own := c.active("demo", `{"disk_format":"raw","container_format":"bare","hw_disk_bus":"scsi","speed":"88"}`, "kilonova")
	foreign := c.active("other", rawImage, "secret")
	copyOf := func(source, region string) string {
		id := c.queued("demo", `{}`)
		c.want(202, "POST", "/v2/images/"+id+"/import", "demo",
			fmt.Sprintf(`{"method":{"name":"glance-download","glance_image_id":%q,"glance_region":%q}}`, source, region))
		wait()
		return id
	}
	c.shows(copyOf(own, localRegion), "status", "active", "size", 8.0, "disk_format", "raw", "hw_disk_bus", "scsi", "speed", nil)
	c.shows(copyOf(foreign, localRegion), "status", "queued", failedImport, "No image found with ID "+foreign)
	c.says("glance_region 'far' is not supported", c.want(200, "GET", "/v2/images/"+copyOf(own, "far"), "demo", ""))
}

// POST /tasks creates an image from a URL. The task does not reveal the URL's query.
func TestTasks_ImportCreatesAnImage(t *testing.T) {
	c := newCloud(t)
	wait := c.imports()
	web := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { io.WriteString(w, r.URL.RawQuery) }))
	defer web.Close()
	body := `{"type":"import","input":{"import_from":"` + web.URL + `/x?secret","image_properties":%s}}`
	c.want(403, "POST", "/v2/tasks", "demo", fmt.Sprintf(body, rawImage))
	c.says("disk_format", c.want(400, "POST", "/v2/tasks", "admin", fmt.Sprintf(body, `{"name":"x"}`)))
	id := c.want(201, "POST", "/v2/tasks", "admin", fmt.Sprintf(body, rawImage))["id"].(string)
	wait()
	task := c.want(200, "GET", "/v2/tasks/"+id, "admin", "")
	if task["status"] != "success" || strings.Contains(fmt.Sprint(task), "secret") || c.names("admin", "") != "labimg" {
		t.Fatalf("the task is %v", task)
	}
	if i := c.image(task["result"].(map[string]any)["image_id"].(string)); i.Status != cluster.ImageActive || i.Data.Size != 6 {
		t.Errorf("the image is %+v", i)
	}
}

// An archive is accepted where the container format asks for it. Its virtual size is that of the disk.
func TestUpload_LooksIntoDeclaredArchives(t *testing.T) {
	c := newCloud(t)
	var archive bytes.Buffer
	w := gzip.NewWriter(&archive)
	w.Write(make([]byte, 2<<20))
	w.Close()
	id := c.active("demo", `{"disk_format":"raw","container_format":"compressed"}`, archive.String())
	c.shows(id, "size", float64(archive.Len()), "virtual_size", float64(2<<20))
	for record, says := range map[string]string{
		rawImage: "is a gzip archive", `{"disk_format":"qcow2","container_format":"compressed"}`: "claims to be qcow2",
	} {
		c.says(says, c.want(400, "PUT", "/v2/images/"+c.queued("demo", record)+"/file", "demo", archive.String(), octets...))
	}
	cut := c.queued("demo", `{"disk_format":"raw","container_format":"compressed"}`)
	c.says("truncated", c.want(400, "PUT", "/v2/images/"+cut+"/file", "demo", archive.String()[:100], octets...))
	c.shows(cut, "status", "queued")
}

// Each of these fields takes effect or is refused by name.
func TestFields_AreNotDropped(t *testing.T) {
	c := newCloud(t)
	const nobody = "0123456789abcdef0123456789abcdef"
	if i := c.want(201, "POST", "/v2/images", "admin", `{"owner":"`+nobody+`"}`); i["owner"] != nobody {
		t.Errorf("the owner is %v", i["owner"])
	}
	file := "/v2/images/" + c.queued("demo", rawImage) + "/file"
	c.says("ceph", c.want(400, "PUT", file, "demo", "data", append(octets, storeHeader, "ceph")...))
	c.says("X-OpenStack-Image-Size", c.want(400, "PUT", file, "demo", "data", append(octets, "X-OpenStack-Image-Size", "5")...))
	c.want(204, "PUT", file, "demo", "data", append(octets, "X-OpenStack-Image-Size", "4", storeHeader, storeID)...)
	signed := c.queued("demo", `{"disk_format":"raw","container_format":"bare","img_signature":"x","img_signature_hash_method":"SHA-256",`+
		`"img_signature_key_type":"RSA-PSS","img_signature_certificate_uuid":"x"}`)
	c.says("img_signature", c.want(400, "PUT", "/v2/images/"+signed+"/file", "demo", "data", octets...))
}

// What the announced versions added is served.
func TestDiscovery_StoresAndUsage(t *testing.T) {
	c := newCloud(t)
	id := c.active("demo", rawImage, strings.Repeat("x", 1<<20))
	c.active("other", rawImage, strings.Repeat("y", 1<<20))
	c.want(204, "PUT", "/v2/images/"+c.queued("demo", `{}`)+"/stage", "demo", strings.Repeat("z", 1<<20), octets...)
	usage := c.want(200, "GET", "/v2/info/usage", "demo", "")["usage"].(map[string]any)
	for name, want := range map[string]float64{"image_size_total": 1, "image_stage_total": 1, "image_count_total": 2, "image_count_uploading": 1} {
		if got := usage[name].(map[string]any)["usage"]; got != want {
			t.Errorf("%s is %v, want %v", name, got, want)
		}
	}
	c.says(storeID, c.want(200, "GET", "/v2/info/stores", "demo", ""))
	c.want(403, "GET", "/v2/info/stores/detail", "demo", "")
	c.want(200, "GET", "/v2/info/stores/detail", "admin", "")
	c.says("only store", c.want(403, "DELETE", "/v2/stores/"+storeID+"/"+id, "demo", ""))
	c.want(404, "DELETE", "/v2/stores/other/"+id, "demo", "")
	c.want(200, "GET", "/v2/schemas/task", "demo", "")
	c.want(200, "GET", "/v2/schemas/tasks", "demo", "")
}

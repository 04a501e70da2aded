package image

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
)

// failTask runs a task that cannot download its image for the project demo, and returns the image's ID.
func (c *cloud) failTask(attribute string) string {
	c.t.Helper()
	wait := c.imports()
	web := httptest.NewServer(http.NotFoundHandler())
	defer web.Close()
	body := fmt.Sprintf(`{"type":"import","input":{"import_from":%q,"image_properties":
		{"name":"x","disk_format":"raw","container_format":"bare","owner":%q,%s}}}`, web.URL, c.Projs["demo"], attribute)
	task := c.want(201, "POST", "/v2/tasks", "admin", body)
	wait()
	c.says("could not be downloaded", c.want(200, "GET", task["self"].(string), "admin", ""))
	return task["image_id"].(string)
}

// A failed task leaves nothing in its project or in listings. A client can still delete the image.
func TestTasks_FailureWithdrawsTheImage(t *testing.T) {
	c := newCloud(t)
	id := c.failTask(`"visibility":"public"`)
	if listed, owned := c.names("admin", ""), c.Local().Usage(c.Projs["demo"]).Images; listed != "" || owned != 0 {
		t.Errorf("the list has %q, and the project owns %d images", listed, owned)
	}
	c.want(204, "DELETE", "/v2/images/"+id, "admin", "")
}

// A client uploads the data after the task has failed. It gets the image that the task described.
func TestTasks_RetryReinstatesTheImage(t *testing.T) {
	for _, hidden := range []bool{false, true} {
		c := newCloud(t)
		id := c.failTask(fmt.Sprintf(`"os_hidden":%t`, hidden))
		c.want(204, "PUT", "/v2/images/"+id+"/file", "admin", "data", octets...)
		c.shows(id, "status", "active", "owner", string(c.Projs["demo"]), "os_hidden", hidden)
	}
}

// As in Glance, a protected image outlasts its failed task.
func TestTasks_FailureKeepsAProtectedImage(t *testing.T) {
	c := newCloud(t)
	c.shows(c.failTask(`"protected":true`), "status", "queued", "os_hidden", false)
}

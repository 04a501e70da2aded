package openstacktest

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/google/uuid"
)

// Server describes a running server with one port on its project's network.
type Server struct {
	Name       string
	Image      string   // its ID; without one, the server boots from its first volume
	Root       Disk     // if it has an image
	Volumes    []string // IDs
	Groups     []string // IDs; nil is the default group
	ExtraSpecs Object   // of its flavor, which is named after the server

	// IgnoresACPI makes a stop last until Nova's timeout, of 60 seconds or the image's
	// os_shutdown_timeout.
	IgnoresACPI bool
}

// server is the state of a server that its body does not show.
type server struct {
	Server
	body       Object
	properties Object // the system metadata from the image, without the prefix image_
	lockedBy   string
	actions    []Object // the newest first
}

// maxMinorVersions follows nova/api/openstack/api_version_request.py, _MAX_API_VERSION.
var maxMinorVersions = map[Release]int{Zed: 93, Antelope: 95, Bobcat: 95, Caracal: 96, Dalmatian: 96, Epoxy: 100, Flamingo: 100}

// now has the format of most times outside Cinder.
func now() string { return time.Now().UTC().Format(time.RFC3339) }

// AddServer boots a server, and returns its ID and that of its port.
func (p *Project) AddServer(spec Server) (id, port string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	s := &server{Server: spec, body: p.add("servers", Object{
		"name": spec.Name, "tenant_id": p.ID, "user_id": "u5e7", "status": "ACTIVE", "created": now(), "updated": now(),
		"metadata": Object{}, "tags": []string{}, "key_name": nil, "config_drive": "", "locked": false, "locked_reason": nil,
		"OS-DCF:diskConfig": "MANUAL", "OS-EXT-AZ:availability_zone": "nova", "OS-EXT-STS:task_state": nil,
		"OS-EXT-SRV-ATTR:hostname": spec.Name, "OS-EXT-SRV-ATTR:root_device_name": "/dev/vda",
	})}
	id = text(s.body, "id")
	p.servers[id] = s
	if spec.Groups == nil {
		spec.Groups = []string{p.DefaultGroup}
	}
	nic := p.addPort(Object{"device_id": id, "device_owner": "compute:nova", "security_groups": spec.Groups})
	s.body["addresses"] = Object{"inside": []Object{{
		"addr": addressOf(nic), "version": 4, "OS-EXT-IPS:type": "fixed", "OS-EXT-IPS-MAC:mac_addr": nic["mac_address"],
	}}}
	for i, volume := range spec.Volumes {
		if spec.Image != "" {
			i++
		}
		attach(p.find("volumes", volume), Object{"server_id": id, "device": fmt.Sprintf("/dev/vd%c", 'a'+i)})
	}
	s.properties = p.bootProperties(spec)
	s.record("create", "compute__do_build_and_run_instance")()
	return id, text(nic, "id")
}

// bootProperties follows nova/utils.py, get_system_metadata_from_image, and
// nova/virt/libvirt/driver.py, _register_undefined_instance_details, which adds what Nova has
// chosen in every release from Zed on.
func (c *Cloud) bootProperties(spec Server) Object {
	properties := Object{
		"hw_machine_type": cmp.Or(c.config.MachineType, "pc"), "hw_disk_bus": "virtio", "hw_cdrom_bus": "ide",
		"hw_input_bus": "usb", "hw_pointer_model": "usbtablet", "hw_video_model": "virtio", "hw_vif_model": "virtio",
		"base_image_ref": spec.Image,
	}
	from := c.find("images", spec.Image)
	if from == nil {
		from, _ = c.find("volumes", spec.Volumes[0])["volume_image_metadata"].(Object)
	}
	for key, value := range from {
		if isHardwareProperty(key) || key == "os_shutdown_timeout" {
			properties[key] = value
		}
	}
	if from["hw_cdrom_bus"] == nil && strings.Contains(text(properties, "hw_machine_type"), "q35") {
		properties["hw_cdrom_bus"] = "sata"
	}
	return properties
}

// isHardwareProperty stands for the fields of nova/objects/image_meta.py, ImageMetaProps.
func isHardwareProperty(key string) bool {
	return strings.HasPrefix(key, "hw_") || slices.Contains([]string{"os_type", "os_distro", "os_secure_boot"}, key)
}

// RunAgain unlocks and starts a server, whose guest then writes a text to its root disk.
func (c *Cloud) RunAgain(id, text string) {
	c.locked(func() {
		s := c.servers[id]
		s.unlock()
		s.record("start", "compute_start_instance")()
		s.body["status"], s.Root.Text = "ACTIVE", text
	})
}

func (c *Cloud) nova() map[string]handler {
	const base = " /compute/v2.1"
	version := func(*request) (int, any) {
		highest := fmt.Sprint("2.", maxMinorVersions[c.config.Release])
		return http.StatusOK, Object{"version": Object{"id": "v2.1", "status": "CURRENT", "min_version": "2.1", "version": highest}}
	}
	routes := map[string]handler{
		"GET" + base + "/{$}":              version,
		"GET" + base + "/servers/detail":   c.listServers,
		"GET" + base + "/os-server-groups": constant(Object{"server_groups": []Object{}}),
		"GET" + base + "/os-quota-sets/{id}": func(r *request) (int, any) {
			return http.StatusOK, Object{"quota_set": c.quota("compute", r.id, Object{
				"id": r.id, "instances": 10, "cores": 20, "ram": 51200, "key_pairs": 100, "metadata_items": 128,
				"server_groups": 10, "server_group_members": 10,
			})}
		},
		"GET" + base + "/servers/{id}": c.withServer(func(r *request, s *server) (int, any) {
			return http.StatusOK, Object{"server": s.view(r.minorVersion())}
		}),
		"GET" + base + "/servers/{id}/os-volume_attachments":         c.withServer(c.listAttachments),
		"GET" + base + "/servers/{id}/os-instance-actions":           c.withServer(listActions),
		"GET" + base + "/servers/{id}/os-instance-actions/{request}": c.withServer(showAction),
		"POST" + base + "/servers/{id}/action":                       c.withServer(c.serverAction),
	}
	for pattern, h := range routes {
		routes[pattern] = c.checkMicroversion(h)
	}
	return routes
}

// checkMicroversion follows nova/api/openstack/wsgi.py, Request.set_api_version_request.
func (c *Cloud) checkMicroversion(h handler) handler {
	return func(r *request) (int, any) {
		if highest := maxMinorVersions[c.config.Release]; r.minorVersion() > highest {
			return fault(http.StatusNotAcceptable,
				"Version 2.%d is not supported by the API. Minimum is 2.1 and maximum is 2.%d.", r.minorVersion(), highest)
		}
		return h(r)
	}
}

func (c *Cloud) withServer(h func(*request, *server) (int, any)) handler {
	return func(r *request) (int, any) {
		if c.find("servers", r.id) == nil {
			return fault(http.StatusNotFound, "Instance %s could not be found.", r.id)
		}
		return h(r, c.servers[r.id])
	}
}

func (c *Cloud) listServers(r *request) (int, any) {
	all := []Object{}
	for _, body := range c.where("servers", "tenant_id", r.tenant()) {
		if s := c.servers[text(body, "id")]; strings.Contains(s.lockedBy, r.FormValue("locked_by")) {
			all = append(all, s.view(r.minorVersion()))
		}
	}
	return http.StatusOK, Object{"servers": all}
}

// view follows nova/api/openstack/compute/views/servers.py: show, _get_flavor and _get_image.
func (s *server) view(minor int) Object {
	body := maps.Clone(s.body)
	body["flavor"] = Object{"id": uuid.NewSHA1(uuid.Nil, []byte(s.Name)).String()}
	if minor >= 47 {
		specs := Object{}
		maps.Copy(specs, s.ExtraSpecs)
		body["flavor"] = Object{
			"original_name": "for-" + s.Name, "vcpus": 1, "ram": 128, "disk": s.Root.GiB,
			"ephemeral": 0, "swap": 0, "extra_specs": specs,
		}
	}
	if minor < 73 {
		delete(body, "locked_reason")
	}
	body["image"] = "" // Even 2.98 shows no properties for a server that boots from a volume.
	if s.Image != "" {
		image := Object{"id": s.Image}
		if minor >= 98 {
			properties := maps.Clone(s.properties)
			maps.DeleteFunc(properties, func(key string, _ any) bool { return !isHardwareProperty(key) })
			image["properties"] = properties
		}
		body["image"] = image
	}
	return body
}

func (c *Cloud) listAttachments(r *request, s *server) (int, any) {
	all := []Object{}
	for _, id := range s.Volumes {
		a := Object{"volumeId": id, "serverId": r.id, "device": c.find("volumes", id)["attachments"].([]Object)[0]["device"]}
		if r.minorVersion() >= 79 {
			a["delete_on_termination"] = false
		}
		all = append(all, a)
	}
	return http.StatusOK, Object{"volumeAttachments": all}
}

// record adds an action with one event, and returns the function that ends the event.
func (s *server) record(action, event string) (finish func()) {
	e := Object{"event": event, "start_time": timestamp(), "finish_time": nil, "result": nil}
	a := Object{"action": action, "request_id": "req-" + uuid.NewString(), "start_time": timestamp(), "events": []Object{e}}
	s.actions = slices.Insert(s.actions, 0, a)
	return func() { e["finish_time"], e["result"], a["updated_at"] = timestamp(), "Success", timestamp() }
}

// listActions follows nova/api/openstack/compute/instance_actions.py, index, which has no events.
func listActions(r *request, s *server) (int, any) {
	var all []Object
	for _, a := range s.actions {
		a = maps.Clone(a)
		delete(a, "events")
		if r.minorVersion() < 58 {
			delete(a, "updated_at")
		}
		all = append(all, a)
	}
	return http.StatusOK, Object{"instanceActions": all}
}

func showAction(r *request, s *server) (int, any) {
	for _, a := range s.actions {
		if a["request_id"] == r.PathValue("request") {
			return http.StatusOK, Object{"instanceAction": a}
		}
	}
	return fault(http.StatusNotFound, "Action %s not found", r.PathValue("request"))
}

func (c *Cloud) serverAction(r *request, s *server) (int, any) {
	switch r.key {
	case "lock":
		return s.lock(r)
	case "unlock":
		s.unlock()
		return http.StatusAccepted, nil
	case "os-stop":
		return c.stop(s)
	case "createImage":
		return c.snapshot(r, s)
	}
	c.t.Errorf("the stand-in for OpenStack lacks the server action %s", r.key)
	return fault(http.StatusBadRequest, "There is no such action: %s", r.key)
}

// lock follows nova/compute/api.py, lock, for a token of another project: it replaces any lock, and
// keeps the former reason only if it has none itself.
func (s *server) lock(r *request) (int, any) {
	if reason, given := r.body["locked_reason"].(string); given && r.minorVersion() >= 73 {
		if reason == "" || utf8.RuneCountInString(reason) > 255 {
			return fault(http.StatusBadRequest, "Invalid input for field/attribute locked_reason.")
		}
		s.body["locked_reason"] = reason
	}
	s.body["locked"], s.lockedBy = true, "admin"
	s.record("lock", "api_lock")()
	return http.StatusAccepted, nil
}

func (s *server) unlock() {
	s.body["locked"], s.body["locked_reason"], s.lockedBy = false, nil, ""
	s.record("unlock", "api_unlock")()
}

const taskState = "OS-EXT-STS:task_state"

// stop follows nova/compute/manager.py, _get_power_off_values, and nova/virt/libvirt/driver.py,
// power_off. A guest that is destroyed after the timeout leaves the same status and event.
func (c *Cloud) stop(s *server) (int, any) {
	if s.body["status"] != "ACTIVE" {
		return fault(http.StatusConflict, "Cannot 'stop' instance %s while it is in vm_state stopped", s.body["id"])
	}
	if task := s.body[taskState]; task != nil {
		return fault(http.StatusConflict, "Cannot 'stop' instance %s while it is in task_state %s", s.body["id"], task)
	}
	delay := stepTime
	if s.IgnoresACPI {
		seconds, _ := strconv.Atoi(cmp.Or(text(s.properties, "os_shutdown_timeout"), "60"))
		delay += time.Duration(seconds) * time.Second
	}
	s.body[taskState] = "powering-off"
	finish := s.record("stop", "compute_stop_instance")
	c.after(delay, func() {
		s.body["status"], s.body[taskState] = "SHUTOFF", nil
		finish()
	})
	return http.StatusAccepted, nil
}

// snapshot follows nova/compute/utils.py, create_image, which copies the system metadata to the
// queued image, and nova/virt/libvirt/driver.py, snapshot. On RBD, that only adds a location in the
// format raw, so the image has no hash. From 2025.2, Glance names the algorithm, and adds the value
// long after the image is active (glance/async_/flows/location_import.py, get_flow).
func (c *Cloud) snapshot(r *request, s *server) (int, any) {
	if s.Image == "" {
		c.t.Errorf("createImage of the server %s would make snapshots of its volumes", s.Name)
	}
	if task := s.body[taskState]; task != nil {
		return fault(http.StatusConflict, "Cannot 'createImage' instance %s while it is in task_state %s", r.id, task)
	}
	image := c.createImage(text(r.body, "name"), s.properties)
	metadata, _ := r.body["metadata"].(Object)
	maps.Copy(image, Object{"instance_uuid": r.id, "user_id": "admin", "image_type": "snapshot", "min_disk": s.Root.GiB})
	maps.Copy(image, metadata)
	if reason := s.body["locked_reason"]; reason != nil {
		image["locked_reason"] = reason
	}
	s.body[taskState] = "image_uploading"
	finish := s.record("createImage", "compute_snapshot_instance")
	done := func(stored bool) {
		if !stored { // nova/compute/manager.py, delete_image_on_error
			c.remove("images", text(image, "id"))
		}
		c.after(stepTime, func() {
			s.body[taskState] = nil
			finish()
		})
	}
	c.after(stepTime, func() {
		switch {
		case c.config.Ceph:
			c.activate(image, io.NewSectionReader(s.Root, 0, s.Root.bytes()), "raw")
			if c.config.Release >= Flamingo {
				image["os_hash_algo"] = "sha512"
			}
			done(true)
		case c.allowsFormat("qcow2"):
			c.upload(image, s.Root, "qcow2", done)
		default:
			done(false)
		}
	})
	if r.minorVersion() < 45 {
		r.sent.Set("Location", c.server.URL+"/image/images/"+text(image, "id"))
		return http.StatusAccepted, nil
	}
	return http.StatusAccepted, Object{"image_id": image["id"]}
}

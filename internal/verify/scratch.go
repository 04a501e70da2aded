package verify

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"strings"
	"time"
)

// This file creates and removes the scratch project.

const (
	// scratchName names the project, its user and its flavors. They are ours only with our description.
	scratchName = "kilonova-verify"
	description = "Created by kilonova cluster verify on "

	deleteLimit = 3 * time.Minute

	serverList = compute + "/servers/detail"
	withBinned = "soft_deleted=true" // also the servers in the recycle bin
)

// record has the fields by which the resources of all services are told apart.
type record struct {
	ID, Name, Description, Status string

	ProjectID string `json:"project_id"`
	TenantID  string `json:"tenant_id"`
	Owner     string `json:"owner"`
	VolumeOf  string `json:"os-vol-tenant-attr:tenant_id"`
}

// list returns the first page of a collection.
func (c *client) list(ctx context.Context, path, query string) ([]record, error) {
	var got struct{ Projects, Users, Roles, Servers, Volumes, Backups, Ports, Networks, Images, Flavors []record }
	if err := c.get(ctx, path+"?"+query, &got); err != nil {
		return nil, fmt.Errorf("list %s: %w", path, err)
	}
	for _, all := range [][]record{got.Projects, got.Users, got.Roles, got.Servers, got.Volumes, got.Backups, got.Ports, got.Networks, got.Images} {
		if len(all) > 0 {
			return all, nil
		}
	}
	return got.Flavors, nil
}

// enter creates the project and its user, or takes over those of an interrupted run.
func (r *Run) enter(ctx context.Context) (err error) {
	if r.project, err = r.claim(ctx, "project"); err != nil {
		return err
	}
	if r.user, err = r.claim(ctx, "user"); err != nil {
		return err
	}
	roles, err := r.admin.list(ctx, identity+"/roles", "name=admin")
	if err != nil || len(roles) == 0 {
		return errors.Join(errors.New("find the role admin"), err)
	}
	password := rand.Text()
	err = r.admin.call(ctx, http.MethodPatch, identity+"/users/"+r.user, object{"user": object{"password": password}}, nil)
	if err == nil {
		err = r.admin.call(ctx, http.MethodPut, identity+"/projects/"+r.project+"/users/"+r.user+"/roles/"+roles[0].ID, nil, nil)
	}
	if err != nil {
		return fmt.Errorf("set up the user %s: %w", scratchName, err)
	}
	r.scratch = &client{http: r.HTTP, base: r.URL, login: object{"auth": object{
		"identity": object{"methods": []string{"password"}, "password": object{"user": object{"id": r.user, "password": password}}},
		"scope":    object{"project": object{"id": r.project}},
	}}}
	return nil
}

// claim returns the ID of the scratch project or user.
func (r *Run) claim(ctx context.Context, kind string) (string, error) {
	path := identity + "/" + kind + "s"
	found, err := r.admin.list(ctx, path, "domain_id=default&name="+scratchName)
	if err != nil {
		return "", err
	}
	if len(found) == 0 {
		return r.admin.create(ctx, path, kind, object{"name": scratchName, "domain_id": "default", "description": description + r.Node})
	}
	switch node, ours := strings.CutPrefix(found[0].Description, description); {
	case !ours:
		return "", fmt.Errorf("there is a %s named %s that no verification has created: rename it", kind, scratchName)
	case node != r.Node && !r.CleanOnly:
		return "", fmt.Errorf("a verification on %s is running or was interrupted: wait for it, or run kilonova cluster verify --clean", node)
	}
	return found[0].ID, nil
}

// furnish lifts the project's quotas, and uploads the guest.
func (r *Run) furnish(ctx context.Context) (err error) {
	for path, body := range map[string]object{
		compute + "/os-quota-sets/": {"quota_set": object{"instances": -1, "cores": -1, "ram": -1}},
		"/volume/v3/os-quota-sets/": {"quota_set": object{"volumes": -1, "gigabytes": -1}},
		network + "/quotas/":        {"quota": object{"port": -1}},
	} {
		if err := r.scratch.call(ctx, http.MethodPut, path+r.project, body, nil); err != nil {
			return fmt.Errorf("lift the quotas of the scratch project: %w", err)
		}
	}
	r.image, err = r.uploadGuest(ctx, object{"hw_architecture": x86, "hw_firmware_type": "bios", "hw_machine_type": "pc"})
	return err
}

// uploadGuest returns the ID of a new image of the test guest.
func (r *Run) uploadGuest(ctx context.Context, properties object) (string, error) {
	var image record
	maps.Copy(properties, object{"name": scratchName, "disk_format": "raw", "container_format": "bare", "visibility": "private"})
	err := r.scratch.post(ctx, images, properties, &image)
	if err == nil {
		err = r.scratch.call(ctx, http.MethodPut, images+"/"+image.ID+"/file", guestImage(), nil)
	}
	if err != nil {
		return "", fmt.Errorf("upload the test guest: %w", err)
	}
	return image.ID, nil
}

// createFlavor returns a private flavor for guests in a pool, or with "" for local ones.
func (r *Run) createFlavor(ctx context.Context, memoryMiB int, pool string) (string, error) {
	id, err := r.scratch.create(ctx, compute+"/flavors", "flavor", object{"name": scratchName + "-" + rand.Text()[:8], "description": description + r.Node,
		"vcpus": 1, "ram": memoryMiB, "disk": 1, "os-flavor-access:is_public": false})
	if err == nil {
		err = r.scratch.post(ctx, compute+"/flavors/"+id+"/action", object{"addTenantAccess": object{"tenant": r.project}}, nil)
	}
	if err == nil && pool != "" {
		err = r.scratch.post(ctx, compute+"/flavors/"+id+"/os-extra_specs", object{"extra_specs": object{"kilonova:pool": pool}}, nil)
	}
	return id, err
}

// deleteAll deletes what the project owns of a collection, and waits until that is gone. The user is an
// administrator, so a list may show the records of other projects.
func (r *Run) deleteAll(ctx context.Context, path, query string, remove func(record) error) error {
	asked := map[string]bool{}
	return await(ctx, deleteLimit, func() (left error) {
		all, err := r.scratch.list(ctx, path, query)
		for _, one := range all {
			if !r.owns(path, one) {
				continue
			}
			if left = pending(fmt.Sprintf("%s/%s still exists", path, one.ID)); !asked[one.ID] {
				refused := remove(one)
				if asked[one.ID] = refused == nil; refused != nil {
					left = pending(refused.Error())
				}
			}
		}
		if err != nil {
			return err
		}
		return left
	})
}

func (r *Run) owns(path string, one record) bool {
	if strings.Contains(path, "/flavors") {
		return strings.HasPrefix(one.Name, scratchName+"-") && strings.HasPrefix(one.Description, description)
	}
	return r.project != "" && (one.ProjectID == r.project || one.TenantID == r.project || one.Owner == r.project || one.VolumeOf == r.project)
}

func (r *Run) deleteEach(ctx context.Context, path, query, suffix string) error {
	return r.deleteAll(ctx, path, query, func(one record) error {
		return r.scratch.delete(ctx, strings.TrimSuffix(path, "/detail")+"/"+one.ID+suffix)
	})
}

// checkOnlyGuests returns an error if somebody has put a server of their own into the project.
func (r *Run) checkOnlyGuests(ctx context.Context) error {
	servers, err := r.scratch.list(ctx, serverList, withBinned)
	for _, s := range servers {
		if r.owns(serverList, s) && !strings.HasPrefix(s.Name, scratchName+"-") {
			return fmt.Errorf("the project %s has the server %q, which is no test guest: move it to another project, or erase it", scratchName, s.Name)
		}
	}
	return err
}

// deleteGuests deletes the servers, past any recycle bin, and their ports.
func (r *Run) deleteGuests(ctx context.Context) error {
	if err := r.checkOnlyGuests(ctx); err != nil {
		return err
	}
	err := r.deleteAll(ctx, serverList, withBinned, func(s record) error {
		return r.scratch.post(ctx, compute+"/servers/"+s.ID+"/action", object{"forceDelete": nil}, nil)
	})
	if err != nil {
		return err
	}
	return r.deleteEach(ctx, network+"/ports", "project_id="+r.project, "")
}

// sweep empties the project. Another's server keeps it whole, because that may have volumes and backups.
func (r *Run) sweep(ctx context.Context) error {
	if err := r.checkOnlyGuests(ctx); err != nil {
		return err
	}
	return errors.Join(r.deleteGuests(ctx),
		r.deleteEach(ctx, own+"/backups", "", "?purge=true"),
		r.deleteEach(ctx, "/volume/v3/volumes/detail", "", ""),
		r.deleteEach(ctx, network+"/networks", "project_id="+r.project, ""),
		r.deleteEach(ctx, images, "owner="+r.project, ""),
		r.deleteEach(ctx, compute+"/flavors/detail", "is_public=false", ""))
}

// leave removes all that the run has created. It returns nil if that is nothing.
func (r *Run) leave(ctx context.Context) *Finding {
	if r.project == "" {
		return nil
	}
	r.step("Cleaning up")
	var err error
	if r.scratch != nil {
		err = r.sweep(ctx)
	}
	if r.user != "" { // It is an administrator, and so goes in any case.
		err = errors.Join(err, r.admin.delete(ctx, identity+"/users/"+r.user))
	}
	if err == nil {
		err = r.admin.delete(ctx, identity+"/projects/"+r.project)
	}
	if err != nil {
		return &Finding{"cleanup", scratchName, failed, err.Error(), "Run kilonova cluster verify --clean when all hosts are up."}
	}
	return &Finding{"cleanup", scratchName, OK, "The scratch project is gone.", ""}
}

package image

import (
	"cmp"
	"encoding/json"
	"net/http"
	"net/url"
	"slices"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/listing"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/internal/usertext"
)

// Glance's task types: one for POST /images/ID/import, and one for POST /tasks.
const (
	taskImageImport = "api_image_import"
	taskImport      = "import"
)

const tasksPath = "/v2/tasks"

var taskStatuses = []string{"pending", "processing", "success", "failure"}

// maxTaskInput limits what a task records of its request, in bytes.
const maxTaskInput = 8 << 10

// newTask returns the record of an import that the request starts.
func (s *server) newTask(r *http.Request, kind string, input object) (*cluster.ImageTask, error) {
	text, err := json.Marshal(input)
	if err != nil {
		return nil, err
	}
	if len(text) > maxTaskInput {
		return nil, exceeded("bytes of task input", len(text), maxTaskInput)
	}
	c, now := rest.CallerFrom(r.Context()), cluster.At(s.now())
	return &cluster.ImageTask{
		ID: rest.NewUUID(), Type: kind, Status: cluster.ImageTaskProcessing, Input: string(text),
		Project: c.ProjectID(), User: c.User.ID, Request: rest.RequestIDOf(r), Created: now, Updated: now,
	}, nil
}

// withoutQuery removes the part of a URL that may hold a signature or a token.
func withoutQuery(address string) string {
	u, err := usertext.URL(address)
	if err != nil {
		return ""
	}
	u.RawQuery, u.Fragment = "", ""
	return u.String()
}

// endTask ends the image's running task, if it has one. An empty failure means success.
func (s *server) endTask(i *cluster.Image, failure string) {
	for n := range i.Tasks {
		if t := &i.Tasks[n]; t.Status == cluster.ImageTaskProcessing {
			t.Status, t.Message, t.Updated = cluster.ImageTaskFailure, failure, cluster.At(s.now())
			if failure == "" {
				t.Status = cluster.ImageTaskSuccess
			}
		}
	}
}

// task is a task together with the image whose record holds it.
type task struct {
	cluster.ImageTask
	image cluster.ImageID
}

func tasksOf(i *cluster.Image) []task {
	var all []task
	for _, t := range i.Tasks {
		all = append(all, task{t, i.ID})
	}
	return all
}

func (t task) summary() object {
	return object{
		"id": t.ID, "type": t.Type, "status": t.Status, "owner": t.Project,
		"created_at": rest.Nova(t.Created), "updated_at": rest.Nova(t.Updated),
		"self": tasksPath + "/" + t.ID, "schema": "/v2/schemas/task",
	}
}

func (t task) details() object {
	out := t.summary()
	out["input"], out["message"], out["result"], out["expires_at"] = json.RawMessage(t.Input), t.Message, nil, nil
	out["image_id"], out["user_id"], out["request_id"] = t.image, t.User, t.Request
	if t.Status == cluster.ImageTaskSuccess {
		out["result"] = object{"image_id": t.image}
	}
	return out
}

// imageTasks lists the imports of one image. Other projects that see the image see no tasks.
func (s *server) imageTasks(w http.ResponseWriter, r *http.Request) error {
	view, err := rest.View(r, s.Backend)
	if err != nil {
		return err
	}
	i, err := find(r, view)
	if err != nil {
		return err
	}
	c, shown := rest.CallerFrom(r.Context()), []object{}
	for _, t := range tasksOf(i) {
		if c.Admin() || t.Project == c.ProjectID() {
			shown = append(shown, t.details())
		}
	}
	rest.Reply(w, http.StatusOK, object{"tasks": shown})
	return nil
}

// allTasks returns every task. As in Glance, /tasks is for administrators.
func (s *server) allTasks(r *http.Request) ([]task, error) {
	if !rest.CallerFrom(r.Context()).Admin() {
		return nil, denied("tasks_api_access")
	}
	view, err := rest.View(r, s.Backend)
	if err != nil {
		return nil, err
	}
	var all []task
	for i := range view.Images() {
		all = append(all, tasksOf(i)...)
	}
	return all, nil
}

func (s *server) showTask(w http.ResponseWriter, r *http.Request) error {
	all, err := s.allTasks(r)
	if err != nil {
		return err
	}
	id := rest.Param(r, "id")
	at := slices.IndexFunc(all, func(t task) bool { return t.ID == id })
	if at < 0 {
		return cluster.Errorf(cluster.NotFound, "No task found with ID %s", clip(id))
	}
	rest.Reply(w, http.StatusOK, all[at].details())
	return nil
}

var taskSortKeys = map[string]func(a, b task) int{
	"id":         func(a, b task) int { return cmp.Compare(a.ID, b.ID) },
	"type":       func(a, b task) int { return cmp.Compare(a.Type, b.Type) },
	"status":     func(a, b task) int { return cmp.Compare(a.Status, b.Status) },
	"created_at": func(a, b task) int { return cmp.Compare(a.Created, b.Created) },
	"updated_at": func(a, b task) int { return cmp.Compare(a.Updated, b.Updated) },
	"expires_at": func(task, task) int { return 0 }, // A task lasts as long as its image.
}

func (s *server) listTasks(w http.ResponseWriter, r *http.Request) error {
	all, err := s.allTasks(r)
	if err != nil {
		return err
	}
	q := r.URL.Query()
	p, err := parsePage(url.Values{"limit": q["limit"], "marker": q["marker"], "sort_dir": {q.Get("sort_dir")}})
	compare, status, kind := taskSortKeys[cmp.Or(q.Get("sort_key"), "created_at")], q.Get("status"), q.Get("type")
	switch {
	case err != nil:
		return err
	case compare == nil:
		return cluster.Errorf(cluster.Invalid, "Invalid sort key: %s", clip(q.Get("sort_key")))
	case status != "" && !slices.Contains(taskStatuses, status):
		return cluster.Errorf(cluster.Invalid, "Invalid status value: %s", clip(status))
	case kind != "" && kind != taskImport && kind != taskImageImport:
		return cluster.Errorf(cluster.Invalid, "Invalid type value: %s", clip(kind))
	}
	list := listing.Of(slices.Values(all), func(t task) string { return t.ID }, nil)
	list.Filter = func(t task) bool {
		return (status == "" || string(t.Status) == status) && (kind == "" || t.Type == kind)
	}
	list.Compare = listing.Order(p.Sort, func(_ string, a, b task) int { return cmp.Or(compare(a, b), cmp.Compare(a.ID, b.ID)) }, nil)
	return replyPage(w, r, tasksPath, p, list, func(t task) any { return t.summary() })
}

var taskSchema = object{"name": "task", "properties": object{
	"id":         about("ID of the task", "string", object{"pattern": uuidPattern}),
	"type":       about("Type of the task", "string", enum([]string{taskImport, taskImageImport}, false)),
	"status":     about("Status of the task", "string", enum(taskStatuses, false)),
	"input":      about("The request that started the task", []string{"null", "object"}),
	"result":     about("The result of a successful task", []string{"null", "object"}),
	"message":    about("Why the task failed", "string"),
	"owner":      about("The project that started the task", "string"),
	"user_id":    about("The user who started the task", "string"),
	"image_id":   about("The image that the task imports", "string", object{"pattern": uuidPattern}),
	"request_id": about("ID of the request that started the task", "string"),
	"expires_at": about("Always null: a task is deleted with its image", orNull),
	"created_at": about("Creation time", "string"),
	"updated_at": about("Time of the last update", "string"),
	"self":       about("URL of the task", "string", fixed),
	"schema":     about("URL of this schema", "string", fixed),
}}

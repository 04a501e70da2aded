package image

import (
	"encoding/json"
	"net/http"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// taskRequest is the body of POST /tasks.
type taskRequest struct {
	Type  string `json:"type"`
	Input *struct {
		From       string                     `json:"import_from"`
		Format     string                     `json:"import_from_format"`
		Properties map[string]json.RawMessage `json:"image_properties"`
	} `json:"input"`
}

// createTask serves Glance's older way to import: one request creates an image and fetches its data.
func (s *server) createTask(w http.ResponseWriter, r *http.Request) error {
	c := rest.CallerFrom(r.Context())
	if !c.Admin() {
		return denied("tasks_api_access")
	}
	body, err := rest.Decode[taskRequest](r)
	switch {
	case err != nil:
		return err
	case body.Type != taskImport:
		return cluster.Errorf(cluster.Invalid, "Task type '%s' cannot be created here: the only type is import.", clip(body.Type))
	case body.Input == nil:
		return cluster.Errorf(cluster.Invalid, "Task 'input' is required")
	}
	name := webDownload
	order := importOrder{Method: &importMethod{Name: &name, URI: body.Input.From}}
	if err := s.checkOrder(order); err != nil {
		return err
	}
	record, err := s.newTask(r, taskImport, object{
		"import_from": withoutQuery(body.Input.From), "import_from_format": body.Input.Format, "image_properties": body.Input.Properties,
	})
	if err != nil {
		return err
	}
	i, err := s.createImage(r, body.Input.Properties, func(i *cluster.Image) error {
		if err := lacks(i); err != nil {
			return err
		}
		return checkUnsigned(i)
	})
	if err != nil {
		return err
	}
	if len(i.Tasks) > 0 { // The client has repeated its request.
		record = &i.Tasks[0]
	} else if err := s.startImport(r, i, order.Method, record); err != nil {
		return err
	}
	w.Header().Set("Location", rest.BaseURL(r)+Path+tasksPath+"/"+record.ID)
	rest.Reply(w, http.StatusCreated, task{*record, i.ID}.details())
	return nil
}

package cluster

// ImageTask records one import of an image's data.
type ImageTask struct {
	ID      string          `json:"id"`   // a UUID
	Type    string          `json:"type"` // Glance's task type: api_image_import or import
	Status  ImageTaskStatus `json:"status"`
	Input   string          `json:"input"`             // the request, as a JSON object
	Message string          `json:"message,omitempty"` // why it failed
	Project ProjectID       `json:"project,omitempty"` // of the user who asked for it
	User    UserID          `json:"user,omitempty"`
	Request string          `json:"request,omitempty"` // the ID of the HTTP request
	Created Time            `json:"created"`
	Updated Time            `json:"updated"`
}

// ImageTaskStatus is Glance's task status.
type ImageTaskStatus string

// The task statuses in use. A task starts when it is created, so none is pending.
const (
	ImageTaskProcessing ImageTaskStatus = "processing"
	ImageTaskSuccess    ImageTaskStatus = "success"
	ImageTaskFailure    ImageTaskStatus = "failure"
)

// MaxImageTasks is how many tasks an image's record keeps.
const MaxImageTasks = 8

// checkImageImport validates the staged data and the tasks of an image.
func checkImageImport(i *Image) *Error {
	if d := i.Staged; d != nil && (d.Size < 0 || d.Root.IsZero()) {
		return Errorf(Invalid, "Staged image data must have a root hash and must not have a negative size")
	}
	if len(i.Tasks) > MaxImageTasks {
		return Errorf(Invalid, "An image can have at most %d tasks", MaxImageTasks)
	}
	for _, t := range i.Tasks {
		if err := firstOf(
			checkID("Task", t.ID),
			oneOf("Task status", t.Status, ImageTaskProcessing, ImageTaskSuccess, ImageTaskFailure),
			checkLines("The task's input", t.Input, maxLongText),
		); err != nil {
			return err
		}
	}
	return nil
}

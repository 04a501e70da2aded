package image

import (
	"context"
	"errors"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/image/fetch"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/internal/backoff"
)

// Glance's import methods: from a URL, from staged data, and from another image.
const (
	webDownload    = "web-download"
	glanceDirect   = "glance-direct"
	glanceDownload = "glance-download"
)

// How many images a node fetches at a time, for all and for one project: an address may give its bytes as slowly as it likes.
const (
	maxImports   = 16
	maxOfProject = 4
)

// putBackEvery is how often a node tries to say that an import came to nothing, while the cluster cannot take that in.
const putBackEvery = 5 * time.Second

const wasRestarted = "The node that imported the image was restarted."

// importOrder is the body of a request to import.
type importOrder struct {
	Method         *importMethod `json:"method"`
	Stores         []string      `json:"stores,omitempty"`
	AllStores      bool          `json:"all_stores,omitempty"`
	AllMustSucceed *bool         `json:"all_stores_must_succeed,omitempty"` // With one store, both values mean the same.
}

type importMethod struct {
	Name      *string `json:"name"`
	URI       string  `json:"uri,omitempty"`
	Region    string  `json:"glance_region,omitempty"`
	Image     string  `json:"glance_image_id,omitempty"`
	Interface string  `json:"glance_service_interface,omitempty"`
}

// importImage has the node fetch an image's bytes. It answers when the record waits for them; what becomes of that shows in the image's status, and in failedImport.
func (s *server) importImage(w http.ResponseWriter, r *http.Request) error {
	view, err := rest.View(r, s.Backend)
	if err != nil {
		return err
	}
	i, err := findOwn(r, view, "modify_image")
	if err != nil {
		return err
	}
	order, err := rest.Decode[importOrder](r)
	if err != nil {
		return err
	}
	if store := r.Header.Get(storeHeader); store != "" {
		order.Stores = append(order.Stores, store)
	}
	if err := s.checkOrder(order); err != nil {
		return err
	}
	method := *order.Method
	order.Method.URI = withoutQuery(method.URI)
	task, err := s.newTask(r, taskImageImport, object{"image_id": i.ID, "import_req": order, "backend": []string{storeID}})
	if err == nil {
		err = s.startImport(r, i, &method, task)
	}
	if err != nil {
		return err
	}
	w.WriteHeader(http.StatusAccepted)
	return nil
}

func (s *server) checkOrder(o importOrder) error {
	switch {
	case o.Method == nil:
		return cluster.Errorf(cluster.Invalid, "Import request requires a 'method' field.")
	case o.Method.Name == nil:
		return cluster.Errorf(cluster.Invalid, "Import request requires a 'name' field.")
	case o.AllStores && len(o.Stores) > 0:
		return cluster.Errorf(cluster.Invalid, "All_stores parameter can't be used with x-image-meta-store header or stores parameter")
	}
	switch name := *o.Method.Name; {
	case !slices.Contains(s.availableMethods(), name):
		return cluster.Errorf(cluster.Invalid, "Unknown import method name '%s'.", clip(name))
	case name == glanceDownload:
		if err := checkDownload(o.Method); err != nil {
			return err
		}
	case name == webDownload:
		if err := fetch.Check(o.Method.URI); err != nil {
			return cluster.Errorf(cluster.Invalid, "URI for web-download does not pass filtering: %v.", err)
		}
	}
	return checkStores(cluster.Conflict, o.Stores...)
}

// startImport claims the image and imports its data in the background.
func (s *server) startImport(r *http.Request, i *cluster.Image, method *importMethod, task *cluster.ImageTask) error {
	if !s.beginImport(i.Owner) {
		return cluster.Errorf(cluster.Unavailable, "This node has reached its limit of concurrent image imports: try again later.")
	}
	u, err := s.claim(r.Context(), i.ID, transfer{method: *method.Name, task: task})
	if err != nil {
		s.endImport(i.Owner)
		return err
	}
	log, caller := rest.Log(r), rest.CallerFrom(r.Context())
	s.Go(func(ctx context.Context) {
		defer s.endImport(i.Owner)
		defer u.close()
		var err error
		switch u.method {
		case glanceDirect:
			err = s.importStaged(ctx, u)
		case glanceDownload:
			err = s.importCopy(ctx, u, caller, method)
		default:
			err = s.fetch(ctx, u, method.URI)
		}
		if err == nil {
			return
		}
		log.Warn("failed to import image, will not retry", "image", i.ID, "err", err)
		// If the node stops first, dropImports resets the image when the node runs again.
		for u.giveUp(context.WithoutCancel(ctx), err) != nil && backoff.Sleep(ctx, putBackEvery) {
		}
	})
	return nil
}

// fetch downloads the data and makes the image active.
func (s *server) fetch(ctx context.Context, u *uploadClaim, address string) error {
	fetching, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	file, size, err := s.Fetch.Open(fetching, address)
	if err != nil {
		return cluster.Errorf(cluster.Invalid, "The URI could not be downloaded: %v", err)
	}
	return s.take(fetching, cancel, u, file, size)
}

// take takes the bytes in, and ends that when none come any more.
func (s *server) take(ctx context.Context, cancel context.CancelCauseFunc, u *uploadClaim, file io.ReadCloser, size int64) error {
	defer file.Close()
	patience := time.AfterFunc(s.stall, func() { cancel(errCutOff) })
	defer patience.Stop()
	return s.receive(ctx, u, &incoming{body: file, size: size, stall: s.stall, conn: deadline{patience}})
}

// deadline ends a download that stands still, as the deadline of a connection does an upload.
type deadline struct{ patience *time.Timer }

// SetReadDeadline moves the deadline; the zero time is none.
func (d deadline) SetReadDeadline(t time.Time) error {
	if t.IsZero() {
		d.patience.Stop()
	} else {
		d.patience.Reset(time.Until(t))
	}
	return nil
}

func (s *server) beginImport(of cluster.ProjectID) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	all := 0
	for _, n := range s.imports {
		all += n
	}
	if all >= maxImports || s.imports[of] >= maxOfProject {
		return false
	}
	s.imports[of]++
	return true
}

func (s *server) endImport(of cluster.ProjectID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.imports[of]--; s.imports[of] == 0 {
		delete(s.imports, of)
	}
}

// dropImports puts the images back to queued that this node was fetching when it ended, and whose owners would wait for ever. It tries until the cluster takes that in.
func (s *server) dropImports(ctx context.Context) {
	for {
		view, err := s.Backend.Read(ctx)
		if err == nil {
			for i := range view.Images() {
				tag := i.Properties[uploadTag]
				if i.Status != cluster.ImageSaving || !strings.HasPrefix(tag, string(s.Node)+" ") || !strings.HasSuffix(tag, importing) || !s.abandoned(view, i) {
					continue
				}
				u := &uploadClaim{s: s, tag: tag, image: i, transfer: transfer{method: webDownload}}
				err = errors.Join(err, u.giveUp(ctx, cluster.Errorf(cluster.Unavailable, wasRestarted)))
			}
		}
		if err == nil || !backoff.Sleep(ctx, putBackEvery) {
			return
		}
	}
}

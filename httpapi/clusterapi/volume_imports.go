package clusterapi

import (
	"context"
	"io"
	"net/http"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/internal/sparse"
)

const (
	// maxImportBytes is the largest body of a request that sends data to a volume.
	maxImportBytes = 32 << 20

	maxDescriptorBytes = 512 << 10
	maxRangesBytes     = 256 << 10

	importTimeout = 5 * time.Minute // for one such request
	sealTimeout   = 30 * time.Second
)

// VolumeWriter writes the data of imported disks into volumes on any node.
type VolumeWriter interface {
	// WriteVolume returns when a stream of frames is durable in the volume.
	WriteVolume(ctx context.Context, v *cluster.Volume, stream io.Reader) error

	// SealVolume returns when the volume's node refuses all further writes.
	SealVolume(ctx context.Context, v *cluster.Volume) error
}

// volumeSummarizer is a VolumeWriter that tells what a volume holds so far.
type volumeSummarizer interface {
	SummarizeVolume(ctx context.Context, v *cluster.Volume, ranges []sparse.ByteRange) (sparse.DiskSummary, error)
}

// VolumeImport is the progress of writing a disk into a volume, below the key "import".
type VolumeImport struct {
	Source  string `json:"source"`  // identifies the content; a later request must give the same
	Written int64  `json:"written"` // all data below this offset has been sent and acknowledged
	Done    bool   `json:"done"`

	// Beside is a volume whose host the volume should share. Only the first request uses it.
	Beside string `json:"beside,omitempty"`

	// A new Pass begins another pass over the disk, and ends the requests of earlier ones. After, if
	// set, must be the pass that it replaces.
	Pass  string `json:"pass,omitempty"`
	After string `json:"after,omitempty"`
}

func (c *call) importedVolume() (*cluster.Volume, error) {
	return c.findVolume(rest.Param(c.r, "volume"))
}

var UpdateImport = lateBodyRoute("PUT /volumes/{volume}/import", forMembers, classSlow, (*call).updateImport,
	spec{body: "import", reply: "import",
		summary: "Begin, continue or end the import of a disk into a volume", doc: "#imports"})

// updateImport begins an import or records its progress, and returns the progress so far.
func (c *call) updateImport(read lateBody[VolumeImport]) (VolumeImport, error) {
	v, err := c.importedVolume()
	if err != nil {
		return VolumeImport{}, err
	}
	req, err := read()
	if err != nil {
		return VolumeImport{}, err
	}
	op := &cluster.ImportVolume{ID: v.ID, Import: cluster.VolumeImport{Source: req.Source, Written: req.Written, Done: req.Done, Pass: req.Pass}, After: req.After}
	switch {
	case v.Import == nil:
		op.Node = c.importNode(v, req.Beside)
	case v.Importing() && req.Done && req.Source == v.Import.Source && req.Pass == v.Import.Pass:
		if err := c.sealImport(v); err != nil {
			return VolumeImport{}, err
		}
	case !req.Done:
		rest.SkipAudit(c.r)
	}
	if _, err := c.change(op); err != nil {
		return VolumeImport{}, err
	}
	v, ok := c.view.Volume(v.ID)
	if !ok || v.Import == nil {
		return VolumeImport{}, notFound("Volume", string(op.ID))
	}
	return VolumeImport{Source: v.Import.Source, Written: v.Import.Written, Done: v.Import.Done, Pass: v.Import.Pass}, nil
}

// sealImport first records that all data has been written. If the request fails after the seal, the
// client's next attempt then sends no data, which the volume's node would refuse.
func (c *call) sealImport(v *cluster.Volume) error {
	ctx, cancel := context.WithTimeout(c.r.Context(), sealTimeout)
	defer cancel()
	op := &cluster.ImportVolume{ID: v.ID, Import: cluster.VolumeImport{Source: v.Import.Source, Written: v.SizeGiB << 30, Pass: v.Import.Pass}}
	res, err := c.Backend.Propose(ctx, cluster.Command{ID: cluster.RequestID(rest.NewUUID()), Time: cluster.At(time.Now()), Op: op})
	switch {
	case err != nil:
		return err
	case res.Err != nil:
		return res.Err
	}
	return c.Volumes.SealVolume(ctx, v)
}

// importNode returns the host of the volume beside if it has room, or else the one with the most.
func (c *call) importNode(v *cluster.Volume, beside string) (best cluster.NodeID) {
	neighbour, ok := c.view.Volume(cluster.VolumeID(beside))
	members, most := c.Members.Members(), int64(-1)
	for n := range c.view.Hypervisors() {
		left := max(0, c.view.PoolFreeGiB(v.Backend(), n.ID))
		switch {
		case !n.ReachesBackend(v.Backend()) || c.view.CheckPoolSpace(v.Backend(), n, v.SizeGiB) != nil:
		case !n.Host.Ready || !members[n.ID].Up || n.Service.Disabled || n.Service.Draining || v.Traits.Zone != "" && c.view.ZoneOf(n) != v.Traits.Zone:
		case ok && neighbour.Project == v.Project && neighbour.File.Node == n.ID:
			return n.ID
		case left > most:
			best, most = n.ID, left
		}
	}
	return best
}

// volumeInPass returns the volume if the request belongs to the current pass of its import.
func (c *call) volumeInPass() (*cluster.Volume, error) {
	v, err := c.importedVolume()
	switch {
	case err != nil:
		return nil, err
	case v.Status != cluster.VolumeImporting || !v.Importing():
		return nil, cluster.Errorf(cluster.Conflict, "Volume %s is not being imported: its status is %s.", v.ID, v.Status)
	case v.Import.Pass != c.r.URL.Query().Get("pass"):
		return nil, cluster.Errorf(cluster.Conflict, "Another run has taken over the import into volume %s.", v.ID)
	}
	return v, nil
}

var SummarizeImport = lateBodyRoute("POST /volumes/{volume}/import/summary?pass", forMembers, classBytes, (*call).summarizeImport,
	spec{body: "ranges", reply: "summary", bodyLimit: maxRangesBytes,
		summary: "Show what an import has written so far", doc: "#imports"})

func (c *call) summarizeImport(read lateBody[[]sparse.ByteRange]) (sparse.DiskSummary, error) {
	v, err := c.volumeInPass()
	if err != nil {
		return sparse.DiskSummary{}, err
	}
	volumes, ok := c.Volumes.(volumeSummarizer)
	if !ok || v.Import.Pass == "" {
		return sparse.DiskSummary{}, cluster.Errorf(cluster.Conflict, "The import into volume %s has not begun a pass.", v.ID)
	}
	ranges, err := read()
	if err != nil {
		return sparse.DiskSummary{}, err
	}
	rest.SkipAudit(c.r)
	ctx := c.r.Context()
	if len(ranges) > 0 { // The time to list a volume's data grows with its size.
		var cancel func()
		ctx, cancel = context.WithTimeout(ctx, importTimeout)
		defer cancel()
	}
	return volumes.SummarizeVolume(ctx, v, ranges)
}

var WriteImport = httpRoute[Bytes, None]("PUT /volumes/{volume}/import/data?pass", forMembers, classBytes, (*call).writeImport,
	spec{prepare: (*call).allowSlowUpload, summary: "Write data of an imported disk", doc: "#imports"})

func (c *call) writeImport() error {
	v, err := c.volumeInPass()
	switch {
	case err != nil:
		return err
	case c.r.ContentLength < 0 || c.r.ContentLength > maxImportBytes:
		return cluster.Errorf(cluster.TooLarge, "The request needs a Content-Length of at most %d bytes.", maxImportBytes)
	}
	rest.SkipAudit(c.r)
	ctx, cancel := context.WithTimeout(c.r.Context(), importTimeout)
	defer cancel()
	return c.Volumes.WriteVolume(ctx, v, c.r.Body)
}

// allowSlowUpload extends the time within which the request's body must arrive.
func (c *call) allowSlowUpload() {
	_ = http.NewResponseController(c.w).SetReadDeadline(time.Now().Add(importTimeout)) // A test's recorder has none.
}

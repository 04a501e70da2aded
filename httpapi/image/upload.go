package image

import (
	"cmp"
	"context"
	"errors"
	"io"
	"mime"
	"net/http"
	"strconv"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
	virtimage "github.com/kilonova/kilonova/virt/image"
)

// upload takes an image's bytes in. The body is read once, as it comes, and only after the record is this upload's.
func (s *server) upload(w http.ResponseWriter, r *http.Request) error {
	return s.receiveBody(w, r, "upload_image", transfer{method: uploadOnly})
}

// receiveBody stores the body of an upload or of a request to stage data.
func (s *server) receiveBody(w http.ResponseWriter, r *http.Request, rule string, how transfer) error {
	if media, _, err := mime.ParseMediaType(r.Header.Get("Content-Type")); err != nil || media != "application/octet-stream" {
		return unsupported(r)
	}
	view, err := rest.View(r, s.Backend)
	if err != nil {
		return err
	}
	i, err := findOwn(r, view, rule)
	if err != nil {
		return err
	}
	size, err := statedSize(r)
	switch {
	case err != nil:
		return err
	case size > s.MaxBytes:
		return tooLarge(s.MaxBytes)
	}
	if err := checkStores(cluster.Invalid, r.Header.Get(storeHeader)); err != nil {
		return err
	}
	u, err := s.claim(r.Context(), i.ID, how)
	if err != nil {
		return err
	}
	defer u.close()
	body := &incoming{body: r.Body, size: size, md5: r.Header.Get("Content-MD5"), stall: s.stall, conn: http.NewResponseController(w)}
	if err := s.receive(r.Context(), u, body); err != nil {
		if back := u.giveUp(context.WithoutCancel(r.Context()), err); back != nil {
			rest.Log(r).Warn("failed to reset image to queued after a failed upload, it stays in status saving until another upload takes over", "image", i.ID, "err", back)
		}
		return err
	}
	noContent(w)
	return nil
}

// statedSize returns the number of bytes that the client says it sends, or -1. Clients that send
// chunks state it in a header of Glance's.
func statedSize(r *http.Request) (int64, error) {
	const header = "X-OpenStack-Image-Size"
	text := r.Header.Get(header)
	if text == "" {
		return r.ContentLength, nil
	}
	size, err := strconv.ParseInt(text, 10, 64)
	if err != nil || size < 0 || r.ContentLength >= 0 && r.ContentLength != size {
		return 0, cluster.Errorf(cluster.Invalid, "The header %s is '%s', which is not the size of the data.", header, clip(text))
	}
	return size, nil
}

// receive makes an image active with the bytes that come, or stages them.
func (s *server) receive(ctx context.Context, u *uploadClaim, body *incoming) error {
	data, err := s.takeIn(ctx, u, body)
	if err == nil {
		err = u.finish(context.WithoutCancel(ctx), data)
	}
	if err != nil {
		return uploadError(err)
	}
	return nil
}

// takeIn stores and checks the body, and copies it to other nodes.
func (s *server) takeIn(ctx context.Context, u *uploadClaim, body *incoming) (*cluster.ImageData, error) {
	ctx, stop := u.keepAlive(ctx)
	defer stop()
	data := &cluster.ImageData{}
	said := announcedOf(u.image, body.md5)
	blob, err := s.Store.Import(ctx, said.watch(body), body.size, s.MaxBytes, func(b io.ReaderAt, blob Blob) (err error) {
		if u.method != stageOnly {
			data.VirtualSize, err = s.diskSize(ctx, u.image.Format, b, blob.Size)
		}
		return cmp.Or(err, said.compare(blob))
	})
	if body.broken {
		err = errCutOff
	}
	if err != nil {
		return nil, ended(ctx, err)
	}
	data.Root, data.Size, data.MD5, data.SHA512 = blob.Root, blob.Size, blob.MD5, blob.SHA512
	data.Nodes, err = s.Copies.Replicate(ctx, blob.Root)
	if err != nil {
		return nil, ended(ctx, err)
	}
	return data, nil
}

// errCutOff is for a client that went away, or that sends nothing any more.
var errCutOff = cluster.Errorf(cluster.Invalid, "The upload ended before the whole image was received.")

// incoming is an image that comes. As a whole it may take as long as it likes, but not for ever to go on.
type incoming struct {
	body   io.Reader
	size   int64         // as the sender says; -1: it does not
	md5    string        // the same
	stall  time.Duration // the longest wait for more
	conn   interface{ SetReadDeadline(time.Time) error }
	broken bool // the body ended in an error: the client's fault, not the store's
}

// Read waits for more of the body, but no longer than stall.
func (b *incoming) Read(p []byte) (int, error) {
	_ = b.conn.SetReadDeadline(time.Now().Add(b.stall)) // what has no deadline, as in tests, waits
	n, err := b.body.Read(p)
	if errors.Is(err, io.EOF) {
		_ = b.conn.SetReadDeadline(time.Time{}) // the server goes on listening whether the client is there
	}
	b.broken = b.broken || err != nil && !errors.Is(err, io.EOF)
	return n, err
}

// ended prefers the reason for which an upload was stopped to what came of that.
func ended(ctx context.Context, err error) error {
	var why *cluster.Error
	if errors.As(context.Cause(ctx), &why) {
		return why
	}
	return err
}

// inspect judges whether bytes are what their record claims, and says how large a disk they hold; 0: that is not known. A
// file that is empty claims nothing, so it passes as anything that has no header.
func inspect(claimed string, b io.ReaderAt, size int64) (virtual int64, err error) {
	format := virtimage.Format(claimed)
	part := format == virtimage.AMI || format == virtimage.AKI || format == virtimage.ARI
	if size == 0 && (part || format == virtimage.Raw) {
		return 0, nil
	}
	info, err := virtimage.Inspect(b, size)
	if err != nil {
		return 0, err
	}
	if err := virtimage.Check(format, info); err != nil {
		return 0, err
	}
	if part {
		return 0, nil
	}
	return info.VirtualSize, nil
}

// uploadError gives a failed upload Glance's status.
func uploadError(err error) error {
	var refusal *cluster.Error
	switch {
	case errors.As(err, &refusal) && refusal.Code == cluster.NoRoom:
		return &rest.HTTPError{Status: http.StatusRequestEntityTooLarge, Code: cluster.NoRoom, Message: "Image storage media is full: " + refusal.Message}
	case refusal != nil:
		return err
	case errors.Is(err, io.ErrUnexpectedEOF), errors.Is(err, context.Canceled):
		return errCutOff
	}
	return err
}

func tooLarge(most int64) error {
	return cluster.Errorf(cluster.TooLarge, "The provided image is too large: the limit is %d bytes.", most)
}

// unsupported is the 415 for what a body says it is.
func unsupported(r *http.Request) error {
	return &rest.HTTPError{Status: http.StatusUnsupportedMediaType, Code: cluster.Invalid,
		Message: "The request media type " + clip(r.Header.Get("Content-Type")) + " is not supported by this server."}
}

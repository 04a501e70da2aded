package store

import (
	"bytes"
	"cmp"
	"context"
	"crypto/md5"
	"crypto/sha256"
	"crypto/tls"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/kilonova/kilonova/internal/backoff"
)

const (
	// s3Timeout limits one request, including its body.
	s3Timeout  = 2 * time.Minute
	s3Attempts = 5
)

// s3Store keeps each object under a prefix of a bucket.
type s3Store struct {
	client    minio.Core
	transport *http.Transport
	location  s3Location
	secret    string
	retry     backoff.Policy
	pages     *pageWatch
}

func (s *s3Store) String() string { return s.location.String() }

func (s *s3Store) Close() error {
	s.transport.CloseIdleConnections()
	return nil
}

// run calls request until it succeeds, fails in a way that a retry cannot change, or has used all
// attempts and the time of WithRetryFor.
func (s *s3Store) run(ctx context.Context, action, name string, request func(context.Context) error) error {
	retryFor, _ := ctx.Value(retryForKey{}).(time.Duration)
	for attempt, began := 1, time.Now(); ; attempt++ {
		limited, cancel := context.WithTimeout(ctx, s3Timeout)
		err := request(limited)
		cancel()
		if err == nil {
			return nil
		}
		// A bucket that is not found is mostly a typing error, which a user wants to see at once.
		again := attempt < s3Attempts && !is404(err) || time.Since(began) < retryFor
		if err = s.classify(err); again && errors.Is(err, ErrOutage) && ctx.Value(noRetryKey{}) == nil {
			select {
			case <-time.After(s.retry.After(attempt)):
				continue
			case <-ctx.Done():
			}
		}
		if ctx.Err() != nil {
			err = context.Cause(ctx)
		}
		return fmt.Errorf("%s %s/%s: %w", action, s, name, err)
	}
}

// classify turns an error of the client into one of this package.
func (s *s3Store) classify(err error) error {
	var answer minio.ErrorResponse
	switch {
	case errors.Is(err, ErrCorrupt), errors.Is(err, ErrNotFound):
		return err
	case errors.Is(err, http.ErrSchemeMismatch), errors.As(err, new(tls.RecordHeaderError)):
		return fmt.Errorf("%w: the server does not use TLS, so its address must begin with http://", ErrUnavailable)
	case permanent(err):
		return fmt.Errorf("%w: %w", ErrUnavailable, err)
	case s.pages.last.Load() && (!errors.As(err, &answer) || answer.StatusCode < http.StatusMultipleChoices):
		return fmt.Errorf("%w: %w", ErrOutage, errWebPage)
	case !errors.As(err, &answer):
		return fmt.Errorf("%w: %w", ErrOutage, err)
	}
	// The server chooses this text, so it is cut short and quoted.
	text := strings.ReplaceAll(strings.TrimSuffix(answer.Code+": "+answer.Message, ": "), s.secret, "***")
	text = fmt.Sprintf("HTTP %d %.200q", answer.StatusCode, text)
	switch status := answer.StatusCode; {
	case status == http.StatusNotFound: // A proxy answers the same while its backend restarts.
		return fmt.Errorf("%w: HTTP 404: the bucket %s does not exist%s", ErrOutage, s.location.bucket, s.location.hint())
	case answer.Code == "InvalidObjectState":
		return fmt.Errorf("%w: %s", ErrArchived, text)
	case strings.Contains(answer.Code, "QuotaExceeded") || status == http.StatusInsufficientStorage:
		return fmt.Errorf("%w: %s", ErrFull, text)
	case status == http.StatusForbidden || status == http.StatusUnauthorized:
		return fmt.Errorf("%w: %s", ErrDenied, text)
	case status >= 500, status == http.StatusTooManyRequests, status == http.StatusRequestTimeout,
		answer.Code == "RequestTimeout":
		return fmt.Errorf("%w: %s", ErrOutage, text)
	}
	return fmt.Errorf("%w: %s", ErrUnavailable, text)
}

func is404(err error) bool { return minio.ToErrorResponse(err).StatusCode == http.StatusNotFound }

// confirmMissing turns a 404 into ErrNotFound if a list agrees with it. Other errors stay as they are.
func (s *s3Store) confirmMissing(ctx context.Context, name string, err error) error {
	if minio.ToErrorResponse(err).Code != minio.NoSuchKey {
		return err
	}
	options := minio.ListObjectsOptions{Prefix: s.key(name), Recursive: true}
	for info := range s.client.ListObjectsIter(ctx, s.location.bucket, options) {
		if info.Err != nil {
			return info.Err
		}
		if info.Key == s.key(name) {
			return errors.New("the server answers HTTP 404 for an object that it lists")
		}
	}
	return cmp.Or(ctx.Err(), ErrNotFound)
}

func objectOf(name string, info minio.ObjectInfo) Object {
	class := cmp.Or(info.StorageClass, info.Metadata.Get("X-Amz-Storage-Class"))
	archived := class == "GLACIER" || class == "DEEP_ARCHIVE"
	return Object{Name: name, Size: info.Size, Modified: info.LastModified, Archived: archived}
}

func (s *s3Store) key(name string) string { return s.location.prefix + name }

func (s *s3Store) Put(ctx context.Context, name string, data []byte) error {
	if err := checkName(name); err != nil {
		return err
	}
	// The server checks the hash. DisableContentSha256 only turns off the slower streaming signature.
	// A bucket with Object Lock also demands Content-MD5.
	sum, md5Sum := sha256.Sum256(data), md5.Sum(data)
	options := minio.PutObjectOptions{DisableContentSha256: true}
	return s.run(ctx, "write", name, func(ctx context.Context) error {
		body := newRequestBody(data)
		defer body.detach()
		_, err := s.client.PutObject(ctx, s.location.bucket, s.key(name), body, int64(len(data)),
			base64.StdEncoding.EncodeToString(md5Sum[:]), hex.EncodeToString(sum[:]), options)
		return err
	})
}

func (s *s3Store) Get(ctx context.Context, name string, buf []byte, limit int) ([]byte, error) {
	return s.get(ctx, name, "", buf, limit)
}

// get reads a version of an object, or the current one if version is empty.
func (s *s3Store) get(ctx context.Context, name, version string, buf []byte, limit int) (data []byte, err error) {
	if err := checkName(name); err != nil {
		return nil, err
	}
	err = s.run(ctx, "read", name, func(ctx context.Context) error {
		body, info, _, err := s.client.GetObject(ctx, s.location.bucket, s.key(name), minio.GetObjectOptions{VersionID: version})
		if minio.ToErrorResponse(err).Code == minio.NoSuchVersion {
			return ErrNotFound
		} else if err != nil {
			return s.confirmMissing(ctx, name, err)
		}
		defer body.Close()
		if info.Size < 0 { // A proxy left out the length.
			if data, err = io.ReadAll(io.LimitReader(body, int64(limit)+1)); err == nil {
				data, err = sized(data, int64(len(data)), limit)
			}
		} else if data, err = sized(buf, info.Size, limit); err == nil {
			_, err = io.ReadFull(body, data)
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	return data, nil
}

func (s *s3Store) Stat(ctx context.Context, name string) (o Object, err error) {
	if err := checkName(name); err != nil {
		return o, err
	}
	err = s.run(ctx, "look up", name, func(ctx context.Context) error {
		info, err := s.client.StatObject(ctx, s.location.bucket, s.key(name), minio.StatObjectOptions{})
		if minio.ToErrorResponse(err).Code == minio.NoSuchKey {
			return ErrNotFound
		}
		o = objectOf(name, info)
		return err
	})
	return o, err
}

func (s *s3Store) Delete(ctx context.Context, name string) error {
	if err := checkName(name); err != nil {
		return err
	}
	err := s.run(ctx, "delete", name, func(ctx context.Context) error {
		err := s.client.RemoveObject(ctx, s.location.bucket, s.key(name), minio.RemoveObjectOptions{})
		return s.confirmMissing(ctx, name, err)
	})
	if errors.Is(err, ErrNotFound) {
		return nil
	}
	return err
}

func (s *s3Store) List(ctx context.Context, prefix string, each func(Object) error) error {
	options := minio.ListObjectsOptions{Prefix: s.key(prefix), Recursive: true, MaxKeys: listPage}
	for {
		var page []minio.ObjectInfo
		err := s.run(ctx, "list", prefix, func(ctx context.Context) error {
			page = page[:0]
			for info := range s.client.ListObjectsIter(ctx, s.location.bucket, options) {
				if info.Err != nil {
					return info.Err
				}
				if page = append(page, info); len(page) == listPage {
					break
				}
			}
			return ctx.Err() // The iterator ends without an error when its context does.
		})
		if err != nil {
			return err
		}
		for _, info := range page {
			// A key that ends with a slash is a folder that somebody made in a web console.
			if name, ok := strings.CutPrefix(info.Key, s.location.prefix); ok && !strings.HasSuffix(info.Key, "/") {
				if err := each(objectOf(name, info)); err != nil {
					return err
				}
			}
		}
		if len(page) < listPage {
			return nil
		}
		last := page[len(page)-1].Key
		if last <= options.StartAfter {
			return fmt.Errorf("list %s/%s: %w: the server repeats a page", s, prefix, ErrUnavailable)
		}
		options.StartAfter = last
	}
}

// versioned asks for the bucket's setting. A key that may not read it still sees version IDs.
func (s *s3Store) versioned(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, s3Timeout)
	defer cancel()
	config, err := s.client.GetBucketVersioning(ctx, s.location.bucket)
	if minio.ToErrorResponse(err).StatusCode != http.StatusForbidden {
		return config.Enabled()
	}
	info, _ := s.client.StatObject(ctx, s.location.bucket, s.key(Marker), minio.StatObjectOptions{})
	return info.VersionID != "" && info.VersionID != "null"
}

// s3Batch writes at once, because S3 makes each object durable by itself.
type s3Batch struct{ *s3Store }

func (s *s3Store) NewBatch() Batch { return s3Batch{s} }

func (b s3Batch) Size(ctx context.Context, name string) (int64, error) {
	o, err := b.Stat(ctx, name)
	if o.Archived {
		err = ErrArchived
	}
	return o.Size, err
}

func (s3Batch) Flush(context.Context) error { return nil }
func (s3Batch) Discard(context.Context)     {}

// requestBody reads a buffer until it is detached. The HTTP transport may still read a body after
// the answer has arrived, when the caller already reuses the buffer.
type requestBody struct {
	mu   sync.Mutex
	data *bytes.Reader
}

func newRequestBody(data []byte) *requestBody { return &requestBody{data: bytes.NewReader(data)} }

func (b *requestBody) Read(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.data.Read(p)
}

func (b *requestBody) detach() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.data.Reset(nil)
}

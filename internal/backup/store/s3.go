package store

import (
	"bytes"
	"context"
	"crypto/sha256"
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
}

func (s *s3Store) String() string { return s.location.String() }

func (s *s3Store) Close() error {
	s.transport.CloseIdleConnections()
	return nil
}

// run calls request until it succeeds, fails in a way that a retry cannot change, or has used all
// attempts.
func (s *s3Store) run(ctx context.Context, action, name string, request func(context.Context) error) error {
	for attempt := 1; ; attempt++ {
		limited, cancel := context.WithTimeout(ctx, s3Timeout)
		err := request(limited)
		cancel()
		if err == nil {
			return nil
		}
		transient, err := s.classify(err)
		if transient && attempt < s3Attempts && ctx.Value(noRetryKey{}) == nil {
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

// classify turns an error of the client into one of this package, and tells if a retry may help.
func (s *s3Store) classify(err error) (transient bool, _ error) {
	if errors.Is(err, ErrCorrupt) {
		return false, err
	}
	var answer minio.ErrorResponse
	if !errors.As(err, &answer) {
		return !permanent(err), fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
	// The server chooses this text, so it is cut short and quoted.
	text := strings.ReplaceAll(strings.TrimSuffix(answer.Code+": "+answer.Message, ": "), s.secret, "***")
	text = fmt.Sprintf("HTTP %d %.200q", answer.StatusCode, text)
	switch status := answer.StatusCode; {
	case answer.Code == "NoSuchKey":
		return false, ErrNotFound
	case answer.Code == "NoSuchBucket":
		return false, fmt.Errorf("%w: the bucket %s does not exist", ErrUnavailable, s.location.bucket)
	case strings.Contains(answer.Code, "QuotaExceeded") || status == http.StatusInsufficientStorage:
		return false, fmt.Errorf("%w: %s", ErrFull, text)
	case status == http.StatusForbidden || status == http.StatusUnauthorized:
		return false, fmt.Errorf("%w: %s", ErrDenied, text)
	default:
		again := status >= 500 || status == http.StatusTooManyRequests || status == http.StatusRequestTimeout
		return again || answer.Code == "RequestTimeout", fmt.Errorf("%w: %s", ErrUnavailable, text)
	}
}

func (s *s3Store) key(name string) string { return s.location.prefix + name }

func (s *s3Store) Put(ctx context.Context, name string, data []byte) error {
	if err := checkName(name); err != nil {
		return err
	}
	// The server checks the hash. DisableContentSha256 only turns off the slower streaming signature.
	sum := sha256.Sum256(data)
	options := minio.PutObjectOptions{DisableContentSha256: true}
	return s.run(ctx, "write", name, func(ctx context.Context) error {
		body := newRequestBody(data)
		defer body.detach()
		_, err := s.client.PutObject(ctx, s.location.bucket, s.key(name), body, int64(len(data)),
			"", hex.EncodeToString(sum[:]), options)
		return err
	})
}

func (s *s3Store) Get(ctx context.Context, name string, buf []byte, limit int) (data []byte, err error) {
	if err := checkName(name); err != nil {
		return nil, err
	}
	err = s.run(ctx, "read", name, func(ctx context.Context) error {
		body, info, _, err := s.client.GetObject(ctx, s.location.bucket, s.key(name), minio.GetObjectOptions{})
		if err != nil {
			return err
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
		o = Object{name, info.Size, info.LastModified}
		return err
	})
	return o, err
}

func (s *s3Store) Delete(ctx context.Context, name string) error {
	if err := checkName(name); err != nil {
		return err
	}
	err := s.run(ctx, "delete", name, func(ctx context.Context) error {
		return s.client.RemoveObject(ctx, s.location.bucket, s.key(name), minio.RemoveObjectOptions{})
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
				if err := each(Object{name, info.Size, info.LastModified}); err != nil {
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

// s3Batch writes at once, because S3 makes each object durable by itself.
type s3Batch struct{ *s3Store }

func (s *s3Store) NewBatch() Batch { return s3Batch{s} }

func (b s3Batch) Size(ctx context.Context, name string) (int64, error) {
	o, err := b.Stat(ctx, name)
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

package objstore

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/url"
	"os"
	"path"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/heliosdb/helios/internal/base/retry"
)

// bucket stores objects under a prefix of an S3 bucket.
type bucket struct {
	client            minio.Core
	name, prefix      string
	patience, silence time.Duration
	answered          atomic.Bool // the endpoint has sent a response
}

const (
	// s3Patience is how long a request is retried after failures that may pass.
	s3Patience = 2 * time.Minute
	// s3Connects bounds the attempts at an endpoint that has never answered, so that a wrong one fails in seconds.
	s3Connects = 5
	// s3Silence is how long the body of a response may stall.
	s3Silence = time.Minute
)

// openBucket takes the endpoint and static credentials from the AWS environment variables. It has no
// other source of credentials, so it never contacts a metadata service.
func openBucket(location string) (Store, error) {
	name, prefix, _ := strings.Cut(location, "/")
	if name == "" || strings.ContainsAny(name, ":@") {
		return nil, errors.New("an S3 location must look like s3://BUCKET/PREFIX; set AWS_ENDPOINT_URL to name the server")
	}
	id, secret := os.Getenv("AWS_ACCESS_KEY_ID"), os.Getenv("AWS_SECRET_ACCESS_KEY")
	if id == "" || secret == "" {
		return nil, errors.New("S3 needs credentials: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY")
	}
	endpoint, err := url.Parse(cmp.Or(os.Getenv("AWS_ENDPOINT_URL_S3"), os.Getenv("AWS_ENDPOINT_URL"), "https://s3.amazonaws.com"))
	if err != nil || endpoint.Scheme != "http" && endpoint.Scheme != "https" || strings.Trim(endpoint.Path, "/") != "" {
		return nil, errors.New("AWS_ENDPOINT_URL must look like https://HOST or http://HOST:PORT")
	}
	client, err := minio.NewCore(endpoint.Host, &minio.Options{
		Creds:  credentials.NewStaticV4(id, secret, os.Getenv("AWS_SESSION_TOKEN")),
		Secure: endpoint.Scheme == "https", Region: cmp.Or(os.Getenv("AWS_REGION"), os.Getenv("AWS_DEFAULT_REGION")),
		MaxRetries: 1, // bucket.retry also covers the bodies of responses
	})
	if err != nil {
		return nil, fmt.Errorf("S3 endpoint: %w", err)
	}
	return &bucket{client: *client, name: name, prefix: strings.Trim(prefix, "/"), patience: s3Patience, silence: s3Silence}, nil
}

func (b *bucket) key(name string) string { return path.Join(b.prefix, name) }

// translate maps S3's errors to those that Store promises.
func (b *bucket) translate(err error) error {
	var response minio.ErrorResponse
	switch {
	case !errors.As(err, &response):
		return err
	case response.Code == minio.NoSuchKey:
		return fs.ErrNotExist
	case response.StatusCode == http.StatusPreconditionFailed:
		return fs.ErrExist
	case response.StatusCode == http.StatusRequestedRangeNotSatisfiable:
		return io.ErrUnexpectedEOF
	}
	return fmt.Errorf("bucket %q: %s: %w", b.name, response.Code, err)
}

// retry repeats a request while its failure may pass, and translates its last error.
func (b *bucket) retry(ctx context.Context, request func() error) error {
	var failing time.Time
	for attempt, backoff := 1, retry.NewBackoff(100*time.Millisecond, 10*time.Second); ; attempt++ {
		err := request()
		response, refused := errors.AsType[minio.ErrorResponse](err)
		if err == nil || refused {
			b.answered.Store(true)
		}
		if attempt == 1 {
			failing = time.Now()
		}
		if err == nil || refused && !passes(response) || time.Since(failing) >= b.patience || attempt >= s3Connects && !b.answered.Load() {
			return b.translate(err)
		}
		if err := retry.Sleep(ctx, backoff.Next()); err != nil {
			return err
		}
	}
}

// passes reports whether S3 asks for a request to be sent again.
func passes(r minio.ErrorResponse) bool {
	return r.StatusCode >= 500 && r.StatusCode != http.StatusNotImplemented || r.StatusCode == http.StatusTooManyRequests || r.StatusCode == http.StatusRequestTimeout ||
		slices.Contains([]string{"ConditionalRequestConflict", "OperationAborted", "RequestTimeout", "IncompleteBody"}, r.Code)
}

func (b *bucket) Create(ctx context.Context, name string, data []byte) error {
	var o minio.PutObjectOptions
	o.SetMatchETagExcept("*")
	err := b.put(ctx, name, data, o)
	if errors.Is(err, fs.ErrExist) { // an attempt whose response was lost may have written it
		if stored, getErr := b.Get(ctx, name); getErr == nil && bytes.Equal(stored, data) {
			return nil
		}
	}
	return err
}

func (b *bucket) Put(ctx context.Context, name string, data []byte) error {
	return b.put(ctx, name, data, minio.PutObjectOptions{})
}

func (b *bucket) put(ctx context.Context, name string, data []byte, o minio.PutObjectOptions) error {
	o.DisableMultipart, o.SendContentMd5 = true, true
	return b.retry(ctx, func() error {
		_, err := b.client.Client.PutObject(ctx, b.name, b.key(name), bytes.NewReader(data), int64(len(data)), o)
		return err
	})
}

func (b *bucket) Get(ctx context.Context, name string) ([]byte, error) {
	return b.get(ctx, name, minio.GetObjectOptions{})
}

func (b *bucket) GetRange(ctx context.Context, name string, offset, length int64) ([]byte, error) {
	return b.GetListed(ctx, Info{Name: name}, offset, length)
}

func (b *bucket) GetListed(ctx context.Context, object Info, offset, length int64) ([]byte, error) {
	var o minio.GetObjectOptions
	if object.etag != "" {
		if err := o.SetMatchETag(object.etag); err != nil {
			return nil, err
		}
	}
	if err := o.SetRange(offset, offset+length-1); err != nil {
		return nil, err
	}
	data, err := b.get(ctx, object.Name, o)
	if errors.Is(err, fs.ErrExist) { // the precondition has failed
		return nil, ErrReplaced
	} else if err == nil && int64(len(data)) < length { // the response is complete, so the object is short
		return nil, io.ErrUnexpectedEOF
	}
	return data, err
}

// get returns a whole response. It does not wrap the error of a broken download, because net/http
// reports that as io.ErrUnexpectedEOF.
func (b *bucket) get(ctx context.Context, name string, o minio.GetObjectOptions) (data []byte, err error) {
	err = b.retry(ctx, func() error {
		ctx, cancel := context.WithCancelCause(ctx)
		defer cancel(nil)
		body, _, _, err := b.client.GetObject(ctx, b.name, b.key(name), o)
		if _, refused := errors.AsType[minio.ErrorResponse](err); refused {
			return err
		}
		if err == nil {
			defer body.Close()
			b.answered.Store(true)
			watchdog := time.AfterFunc(b.silence, func() { cancel(fmt.Errorf("no data for %v", b.silence)) })
			defer watchdog.Stop()
			data, err = io.ReadAll(watchedReader{body, func() { watchdog.Reset(b.silence) }})
		}
		if err != nil {
			return fmt.Errorf("the download failed: %v", cmp.Or(context.Cause(ctx), err))
		}
		return nil
	})
	return data, err
}

// watchedReader reports each read.
type watchedReader struct {
	io.Reader
	progress func()
}

func (r watchedReader) Read(p []byte) (int, error) {
	defer r.progress()
	return r.Reader.Read(p)
}

func (b *bucket) List(ctx context.Context, folder string) ([]Info, error) {
	return b.list(ctx, folder, false)
}

func (b *bucket) Walk(ctx context.Context, folder string) ([]Info, error) {
	return b.list(ctx, folder, true)
}

func (b *bucket) list(ctx context.Context, folder string, recursive bool) (all []Info, err error) {
	prefix := strings.TrimPrefix(b.key(folder)+"/", "/")
	err = b.retry(ctx, func() error {
		all = nil
		for o := range b.client.ListObjectsIter(ctx, b.name, minio.ListObjectsOptions{Prefix: prefix, Recursive: recursive}) {
			if o.Err != nil {
				return o.Err
			}
			if !strings.HasSuffix(o.Key, "/") {
				all = append(all, Info{path.Join(folder, strings.TrimPrefix(o.Key, prefix)), o.Size, o.LastModified, strings.Trim(o.ETag, `"`)})
			}
		}
		return ctx.Err() // a cancelled listing ends without an error
	})
	slices.SortFunc(all, func(a, b Info) int { return strings.Compare(a.Name, b.Name) })
	return all, err
}

func (b *bucket) Delete(ctx context.Context, name string) error {
	err := b.retry(ctx, func() error { return b.client.RemoveObject(ctx, b.name, b.key(name), minio.RemoveObjectOptions{}) })
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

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

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
)

// bucket stores objects under a prefix of an S3 bucket.
type bucket struct {
	client       minio.Core
	name, prefix string
}

// s3Attempts bounds the tries of one request, so that an unreachable endpoint fails in seconds.
const s3Attempts = 5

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
		Secure: endpoint.Scheme == "https", Region: cmp.Or(os.Getenv("AWS_REGION"), os.Getenv("AWS_DEFAULT_REGION")), MaxRetries: s3Attempts,
	})
	if err != nil {
		return nil, fmt.Errorf("S3 endpoint: %w", err)
	}
	return &bucket{*client, name, strings.Trim(prefix, "/")}, nil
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
	_, err := b.client.Client.PutObject(ctx, b.name, b.key(name), bytes.NewReader(data), int64(len(data)), o)
	return b.translate(err)
}

func (b *bucket) Get(ctx context.Context, name string) ([]byte, error) {
	body, _, _, err := b.client.GetObject(ctx, b.name, b.key(name), minio.GetObjectOptions{})
	if err != nil {
		return nil, b.translate(err)
	}
	defer body.Close()
	return io.ReadAll(body)
}

func (b *bucket) GetRange(ctx context.Context, name string, offset, length int64) ([]byte, error) {
	var o minio.GetObjectOptions
	if err := o.SetRange(offset, offset+length-1); err != nil {
		return nil, err
	}
	body, _, _, err := b.client.GetObject(ctx, b.name, b.key(name), o)
	if err != nil {
		return nil, b.translate(err)
	}
	defer body.Close()
	data := make([]byte, length)
	_, err = io.ReadFull(body, data)
	return data, err
}

func (b *bucket) List(ctx context.Context, folder string) (all []Info, err error) {
	prefix := strings.TrimPrefix(b.key(folder)+"/", "/")
	for o := range b.client.ListObjectsIter(ctx, b.name, minio.ListObjectsOptions{Prefix: prefix}) {
		if o.Err != nil {
			return nil, b.translate(o.Err)
		}
		if !strings.HasSuffix(o.Key, "/") {
			all = append(all, Info{path.Join(folder, path.Base(o.Key)), o.Size, o.LastModified})
		}
	}
	slices.SortFunc(all, func(a, b Info) int { return strings.Compare(a.Name, b.Name) })
	return all, ctx.Err() // a cancelled listing ends without an error
}

func (b *bucket) Delete(ctx context.Context, name string) error {
	if err := b.translate(b.client.RemoveObject(ctx, b.name, b.key(name), minio.RemoveObjectOptions{})); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

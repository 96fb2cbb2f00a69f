package objstore

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

const content = "0123456789"

// faultyBucket serves one object. Each fault answers one request first.
func faultyBucket(t *testing.T, faults ...http.HandlerFunc) (b *bucket, requests *atomic.Int64) {
	requests = new(atomic.Int64)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body) // the client reports a failure
		w.Header().Set("Last-Modified", time.Now().UTC().Format(http.TimeFormat))
		if n := int(requests.Add(1)); n <= len(faults) {
			faults[n-1](w, r)
		} else if r.Method == http.MethodGet {
			http.ServeContent(w, r, "", time.Now(), strings.NewReader(content))
		}
	}))
	t.Cleanup(server.Close)
	for name, value := range map[string]string{
		"AWS_ENDPOINT_URL_S3": server.URL, "AWS_REGION": "us-east-1", "AWS_ACCESS_KEY_ID": "tester", "AWS_SECRET_ACCESS_KEY": "secret", "AWS_SESSION_TOKEN": "",
	} {
		t.Setenv(name, value)
	}
	store, err := Open("s3://backups")
	if err != nil {
		t.Fatal(err)
	}
	return store.(*bucket), requests
}

func refuse(status int, code string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(status)
		fmt.Fprintf(w, "<Error><Code>%s</Code></Error>", code)
	}
}

func breakOff(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Content-Length", "4")
	fmt.Fprint(w, "2")
	w.(http.Flusher).Flush()
}

func stall(w http.ResponseWriter, r *http.Request) {
	breakOff(w, r)
	<-r.Context().Done()
}

func TestBrokenDownloadIsRepeated(t *testing.T) {
	b, _ := faultyBucket(t, breakOff, stall)
	b.silence = 200 * time.Millisecond
	if data, err := b.GetRange(t.Context(), "pack", 2, 4); err != nil || string(data) != "2345" {
		t.Errorf("got %q, %v; want 2345", data, err)
	}
	if _, err := b.GetRange(t.Context(), "pack", 8, 4); !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("a range beyond the end: got %v, want io.ErrUnexpectedEOF", err)
	}
	b, _ = faultyBucket(t, breakOff)
	b.patience = 0
	if _, err := b.GetRange(t.Context(), "pack", 2, 4); err == nil || errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("a broken download: got %v, want an error that does not blame the object", err)
	}
}

func TestOnlyPassingRefusalsAreRepeated(t *testing.T) {
	busy := refuse(http.StatusServiceUnavailable, "SlowDown")
	b, _ := faultyBucket(t, busy, busy, busy, busy, refuse(http.StatusConflict, "ConditionalRequestConflict"))
	if err := b.Create(t.Context(), "pack", []byte(content)); err != nil {
		t.Error(err)
	}
	b, requests := faultyBucket(t, refuse(http.StatusForbidden, "AccessDenied"))
	if err := b.Create(t.Context(), "pack", []byte(content)); err == nil || requests.Load() != 1 {
		t.Errorf("got %v after %d requests, want an error after one", err, requests.Load())
	}
}

package main

import (
	"errors"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestFollowerHealth(t *testing.T) {
	var h followerHealth
	want := func(peer, path string, status int, text string) {
		t.Helper()
		response, request := httptest.NewRecorder(), httptest.NewRequest("GET", path, nil)
		request.RemoteAddr = peer + ":1"
		if h.handler().ServeHTTP(response, request); response.Code != status || !strings.Contains(response.Body.String(), text) {
			t.Errorf("%s: got %d %q, want %d %q", path, response.Code, response.Body, status, text)
		}
	}
	h.set(errors.New("key (id)=(3)"))
	want("127.0.0.1", "/metrics", 200, "helios_follower_up 0")
	want("127.0.0.1", "/health", 503, "key (id)=(3)")
	want("192.0.2.1", "/health", 503, "see the command's log")
	h.set(nil)
	want("127.0.0.1", "/metrics", 200, "helios_follower_up 1")
	want("127.0.0.1", "/health", 200, "ok")
}

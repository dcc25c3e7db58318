package store_test

import (
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

func TestAProxyThatReplacesTheHostIsNamed(t *testing.T) {
	server := startS3(t)
	location := "s3://" + server.Bucket(t) + "/"
	for name, want := range map[string]string{"nginx/1.22.1": "proxy_set_header Host $http_host", "Apache": "pass the Host header unchanged"} {
		s := open(t, location, quick(front(t, server, func(w http.ResponseWriter, r *http.Request) bool {
			w.Header().Set("Server", name)
			r.Host = strings.TrimPrefix(server.URL, "http://")
			return false
		})))
		if _, err := s.List(t.Context(), ""); !strings.Contains(hint.Of(err), want) {
			t.Errorf("a listing behind %s: %v, hint %q", name, err, hint.Of(err))
		}
		if _, err := s.Stat(t.Context(), "x"); name != "Apache" && !strings.Contains(hint.Of(err), want) {
			t.Errorf("a HEAD behind %s: %v, hint %q", name, err, hint.Of(err))
		}
	}
}

func TestARedirectToHTTPSNamesTheRightEndpoint(t *testing.T) {
	server := startS3(t)
	location := "s3://" + server.Bucket(t) + "/"
	secure := frontTLS(t, server, func(http.ResponseWriter, *http.Request) bool { return false })
	for _, status := range []int{http.StatusMovedPermanently, http.StatusFound, http.StatusPermanentRedirect} {
		plain := front(t, server, func(w http.ResponseWriter, r *http.Request) bool {
			http.Redirect(w, r, secure+r.URL.RequestURI(), status)
			return true
		})
		_, err := open(t, location, quick(plain)).List(t.Context(), "")
		if !strings.HasSuffix(hint.Of(err), "use --s3-endpoint "+secure) {
			t.Errorf("HTTP %d: %v, hint %q", status, err, hint.Of(err))
		}
	}
	opts := quick(secure)
	opts.InsecureSkipVerify = true
	if _, err := open(t, location, opts).List(t.Context(), ""); err != nil {
		t.Errorf("at the advised endpoint: %v", err)
	}

	opts = quick("http://s3.invalid")
	opts.Addressing, opts.Proxy = "dns", front(t, server, func(w http.ResponseWriter, r *http.Request) bool {
		http.Redirect(w, r, (&url.URL{Scheme: "https", Host: r.Host, Path: r.URL.Path}).String(), http.StatusMovedPermanently)
		return true
	})
	if _, err := open(t, location, opts).List(t.Context(), ""); !strings.HasSuffix(hint.Of(err), "use --s3-endpoint https://s3.invalid") {
		t.Errorf("with the bucket in the host name: %v, hint %q", err, hint.Of(err))
	}
}

func TestAnErrorPageIsNotPrinted(t *testing.T) {
	server := startS3(t)
	for _, status := range []int{http.StatusMovedPermanently, http.StatusRequestEntityTooLarge, http.StatusBadGateway} {
		s := open(t, "s3://bkt/", quick(front(t, server, func(w http.ResponseWriter, _ *http.Request) bool {
			w.WriteHeader(status)
			fmt.Fprint(w, "<html>\r\n<head><title>Sorry</title></head>\r\n<body><hr></body>\r\n</html>\r\n")
			return true
		})))
		_, err := s.Put(t.Context(), "x", strings.NewReader("1"), store.PutOptions{})
		if text := fmt.Sprint(err); strings.ContainsAny(text, "<\r") || !strings.Contains(text, http.StatusText(status)) {
			t.Errorf("HTTP %d: got %q, want the status without the page", status, text)
		}
	}
}

package store_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/snapshot/store"
)

func TestSkipOmitsExactlyItsBytes(t *testing.T) {
	_, bucket, _, data := stored(t, time.Minute)
	folder := store.NewFolder(t.TempDir())
	if _, err := folder.Put(t.Context(), "x", bytes.NewReader(data), store.PutOptions{}); err != nil {
		t.Fatal(err)
	}
	ranges := make(chan string, 10)
	deaf := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if asked := r.Header.Get("Range"); asked != "" {
			ranges <- asked
		}
		r.Header.Del("Range")
		w.Header().Set("ETag", `"1"`)
		http.ServeContent(w, r, "", time.Unix(1, 0), bytes.NewReader(data))
	}))
	defer deaf.Close()
	withoutRanges := open(t, "s3://bkt/", store.Options{Endpoint: deaf.URL, Region: "r"})
	for name, s := range map[string]store.Store{"a bucket": bucket, "a directory": folder, "a store that ignores ranges": withoutRanges} {
		for _, n := range []int64{0, 5, 2 << 20, 4 << 20} {
			body, size, err := s.Get(t.Context(), "x")
			if err != nil {
				t.Fatal(err)
			}
			_, err = io.ReadFull(body, make([]byte, 7))
			err = errors.Join(err, store.Skip(body, n))
			rest, readErr := io.ReadAll(body)
			if errors.Is(err, io.EOF) != (n > size) || errors.Join(readErr, body.Close()) != nil || !bytes.Equal(rest, data[min(size, 7+n):]) {
				t.Errorf("%s, %d bytes: %v, %v, and %d are left", name, n, err, readErr, len(rest))
			}
		}
	}
	if len(ranges) == 0 || <-ranges != fmt.Sprintf("bytes=%d-", 7+2<<20) {
		t.Error("the rest was not requested")
	}
}

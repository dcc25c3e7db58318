package archiver_test

import (
	"net/http"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/internal/store"
	"github.com/etcdkit/etcdkit/internal/testing/etcdtest"
	"github.com/etcdkit/etcdkit/internal/testing/faultproxy"
	"github.com/etcdkit/etcdkit/internal/testing/s3test"
	"github.com/etcdkit/etcdkit/snapshot/archive"
	"github.com/etcdkit/etcdkit/snapshot/archiver"
	"github.com/etcdkit/etcdkit/snapshot/repository"
)

// A week has 8 bases, and the archiver was stopped before each one. A proxy counts the requests to the bucket.
func TestAWeekIsListedWithTenRequestsAndResumedWithThree(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1)
	server := s3test.Start(t, s3test.Options{})
	bucket, proxy := server.Bucket(t), faultproxy.NewHTTP(t, server.URL)
	r.useS3(server, bucket)
	requestsOf := func(command func(store.Store)) (all []string) {
		before := len(proxy.Requests())
		repo, err := store.Open(t.Context(), r.Repository.URL(), store.S3Options{Endpoint: proxy.URL})
		fail(t, err)
		command(repo)
		for _, request := range proxy.Requests()[before:] {
			if request.Method == http.MethodPut { // the log continues
				break
			}
			all = append(all, request.Method+" "+request.URL.RequestURI())
		}
		return all
	}
	r.archiveAWeek()
	list := func(repo store.Store) {
		found, err := repository.ReadContents(t.Context(), repo, "")
		fail(t, err)
		fail(t, found.FindUntimed(t.Context(), repo))
		if w := found.Windows; len(w) != 1 || len(w[0].Bases) != 8 || len(w[0].Untimed) != 7 {
			t.Errorf("%+v; want one window with 8 bases and 7 periods without times", w)
		}
	}
	for _, cluster := range []string{"idle", "busy"} {
		if all := requestsOf(list); len(all) > 10 {
			t.Errorf("%s: listed with %d requests, want at most 10: %q", cluster, len(all), all)
		}
		fail(t, r.Repository.Delete(t.Context(), archive.Folder(r.bases()[0].ClusterID)+"idle.json"))
	}
	if all := requestsOf(func(repo store.Store) { r.Repository = repo; r.once() }); len(all) > 3 {
		t.Errorf("resumed with %d requests, want at most 3: %q", len(all), all)
	}
	r.checkEnd(r.revision() - 1)
}

// archiveAWeek runs an archiver once on each of 8 days. The last run was an hour ago.
func (r *rig) archiveAWeek() {
	etcdtest.Fill(r.t, r.client, "old/", 20, 10)
	opts := r.Options
	opts.Once, opts.Interval, opts.Repository = true, time.Hour, clockless{r.Repository}
	for day := range time.Duration(8) {
		opts.Save.Now = func() time.Time { return time.Now().Add((day-7)*24*time.Hour - time.Hour) }
		r.write(2)
		fail(r.t, archiver.Run(r.t.Context(), opts))
	}
}

package snapshot_test

import (
	"fmt"
	"net/http"
	"path"
	"strings"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/snapshot/changelog"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/faultproxy"
	"github.com/etcdkit/etcdkit/test/support/s3test"
	"github.com/etcdkit/etcdkit/test/support/snapshottest"
)

func TestCommandsReadEachObjectOfAChangeLogOnce(t *testing.T) {
	const segments = 30
	server := s3test.Start(t, s3test.Options{})
	server.Setenv(t)
	s, dir, bucket := clitest.NewSession(t), t.TempDir(), "s3://"+server.Bucket(t)+"/r/"
	do, folder := lineChecker(t, dir, s.Endpoint), store.NewFolder(dir+"/local")
	s.Put("k", "0")
	do(0, "snapshot save DIR/local/", "")
	all, err := repository.List(t.Context(), folder, "")
	if err != nil {
		t.Fatal(err)
	}
	for n := range 7 * segments {
		s.Put("k", fmt.Sprint(n))
	}
	base, changes := all[0], snapshottest.Changes(t, snapshottest.Take(t, s.Client), all[0].Revision)
	snapshottest.Archive(t, folder, changelog.Origin{ClusterID: base.ClusterID, Lineage: base.Lineage}, changes, func(int64) time.Time { return time.Now() })
	do(0, "snapshot copy DIR/local/ "+bucket+" --to-s3-endpoint "+server.URL, "copied 30 segments")
	for _, line := range []string{
		"snapshot copy BUCKET DIR/copy/", "snapshot restore BUCKET@end --data-dir DIR/restored", "db get BUCKET@end k",
		"snapshot verify BUCKET --chain", "db history BUCKET k",
	} {
		proxy := faultproxy.NewHTTP(t, server.URL) // a request that a command has cancelled can arrive during the next command
		do(0, strings.Replace(line, "BUCKET", bucket, 1)+" --s3-endpoint "+proxy.URL, "")
		reads, repeated := map[string]bool{}, []string{}
		for _, r := range proxy.Requests() {
			if name := path.Base(r.URL.Path); r.Method == http.MethodGet && strings.HasPrefix(name, "000") {
				if reads[name] {
					repeated = append(repeated, name)
				}
				reads[name] = true
			}
		}
		if len(repeated) > 4 { // the ends of the log are also checked
			t.Errorf("%s reads again:\n%s", line, strings.Join(repeated, "\n"))
		}
	}
}

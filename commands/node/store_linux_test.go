package node_test

import (
	"net/http"
	"os"
	"testing"

	"github.com/etcdkit/etcdkit/test/support/faultproxy"
)

func TestRestoreAndRebuildAskTheStoreOfMain(t *testing.T) {
	if !isolated(t) {
		return
	}
	m, store := newCluster(t, 1, false)[0], faultproxy.NewHTTP(t, "http://127.0.0.1:1")
	store.Add(faultproxy.Rule{Status: http.StatusForbidden, Code: "AccessDenied"})
	m.write("/etc/etcdkit/config.yaml", "repositories:\n  main: {url: 's3://backups/', endpoint: '"+store.URL+"'}\n")
	m.write("/etc/etcdkit/backup.env", "AWS_ACCESS_KEY_ID=a\nAWS_SECRET_ACCESS_KEY=b\nAWS_EC2_METADATA_DISABLED=true\n")
	asked := "endpoint " + store.URL + ", credentials from AWS_ACCESS_KEY_ID in /etc/etcdkit/backup.env"
	m.want(1, "node restore @main/latest --dry-run", "permission denied", asked)

	m.powerOff()
	must(t, os.RemoveAll(m.root+"/etc/kubernetes"))
	must(t, os.RemoveAll(m.root+"/var/lib/etcd"))
	m.want(1, "node rebuild @main/latest --dry-run", "permission denied", asked)
}

package snapshot_test

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
)

// A history must not depend on the last state, which lacks the definition.
func TestAHistoryFindsTheObjectsOfADeletedDefinition(t *testing.T) {
	t.Parallel()
	do := lineChecker(t, t.TempDir(), etcdtest.Start(t, embedded.Options{}).Endpoints()[0])
	const (
		definition = "/registry/apiextensions.k8s.io/customresourcedefinitions/widgets.example.com"
		widget     = "/registry/example.com/widgets/shop/w"
		deleted    = "created.*deleted.*kube extract"
	)
	do(0, "snapshot archive DIR/ --once", "") // before Kubernetes
	for _, name := range []string{"default", "kube-system"} {
		do(0, fmt.Sprintf(`put /registry/namespaces/%s {"kind":"Namespace","apiVersion":"v1","metadata":{"name":%[1]q}}`, name), "")
	}
	define := func(scope string) {
		do(0, "put "+definition+` {"kind":"CustomResourceDefinition","apiVersion":"apiextensions.k8s.io/v1","metadata":{"name":"widgets.example.com"},`+
			`"spec":{"group":"example.com","scope":"`+scope+`","names":{"plural":"widgets","kind":"Widget","shortNames":["wd"]}}}`, "")
	}
	define("Namespaced")
	do(0, "put "+widget+` {"kind":"Widget","apiVersion":"example.com/v1","metadata":{"name":"w","namespace":"shop"}}`, "")
	do(0, "del --yes "+widget, "")
	do(0, "del --yes "+definition, "")
	do(0, "kube history wd w -n shop --etcd-prefix /registry", deleted)
	do(0, "snapshot archive DIR/ --once", "") // revision 10
	do(0, "compaction --physical --yes 10", "")
	do(0, "snapshot archive DIR/ --once --base-every 1ms", "")
	for _, source := range []string{"DIR/", "DIR/@end", "DIR/@10"} {
		do(0, "kube history wd w -n shop --from "+source, deleted)
		do(0, "kube history "+widget+" --from "+source, deleted)
		do(2, "kube history widgest w --from "+source, "unknown resource.*widgets.example.com")
	}
	define("Cluster")
	do(0, "snapshot archive DIR/ --once", "")
	do(0, "kube history "+widget+" --from DIR/", deleted)
}

func TestAHistoryShowsEachChangeOfAKeyInOneTransaction(t *testing.T) {
	t.Parallel()
	endpoint := etcdtest.Start(t, embedded.Options{}).Endpoints()[0]
	do, client := lineChecker(t, t.TempDir(), endpoint), etcdtest.Client(t, endpoint)
	do(0, "snapshot archive DIR/ --once", "")
	put, del := clientv3.OpPut("z", "1"), clientv3.OpDelete("z", clientv3.WithFromKey())
	for _, ops := range [][]clientv3.Op{{put, del}, {put}, {del, put}, {del, put, del}} {
		if _, err := client.Txn(t.Context()).Then(ops...).Commit(); err != nil {
			t.Fatal(err)
		}
	}
	check := func(source string) {
		const want = "4 created 4 deleted 5 created 6 deleted 6 created 7 deleted 7 created 7 deleted"
		out := do(0, "db history "+source+" z", "")
		rows := regexp.MustCompile(`\d+ +(created|updated|deleted)`).FindAllString(out, -1)
		if strings.Join(strings.Fields(strings.Join(rows, " ")), " ") != want {
			t.Errorf("%s: want %s:\n%s", source, want, out)
		}
	}
	check("live")
	do(0, "snapshot archive DIR/ --once", "")
	do(0, "compaction --physical --yes 4", "")
	do(0, "snapshot save DIR/", "") // has only the last change of revision 4
	check("DIR/")
}

func TestAHistoryShowsTheChangesBeforeAMissingSegment(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	do := lineChecker(t, dir, etcdtest.Start(t, embedded.Options{}).Endpoints()[0])
	for range 3 { // the revisions 2, 5 and 8
		do(0, "put a 1", "")
		do(0, "snapshot archive DIR/ --once", "")
	}
	segments, _ := filepath.Glob(dir + "/*/log/*.zst")
	if err := os.Remove(segments[len(segments)-1]); err != nil {
		t.Fatal(err)
	}
	do(4, "db history DIR/ a", `\n *5 .*changes may be missing`)
}

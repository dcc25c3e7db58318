package node_test

import (
	"encoding/json"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
)

// putObject stores an object in the namespace shop. rest are further fields of its JSON.
func (m *machine) putObject(resource, kind, name, metadata, rest string) {
	m.t.Helper()
	m.want(0, fmt.Sprintf(`put --yes --force /registry/%s/shop/%s {"apiVersion":"v1","kind":%q,"metadata":{"name":%[2]q%[4]s}%[5]s}`, resource, name, kind, metadata, rest))
}

// changesIn returns the lines of a plan that say what it changes.
func changesIn(plan string) string {
	return regexp.MustCompile(`(?ms)^compared .*?^revision `).FindString(plan)
}

func TestThePlanOfARestoreCountsWhatItChanges(t *testing.T) {
	if !isolated(t) {
		return
	}
	m := newCluster(t, 1, false)[0]
	const plan, owned = "node restore /var/lib/backups/latest --dry-run", `,"ownerReferences":[{"kind":"ReplicaSet","controller":true}]`
	m.putObject("secrets", "Secret", "hidden1", "", "")
	m.putObject("secrets", "Secret", "hidden2", "", "")
	m.putObject("configmaps", "ConfigMap", "edited", "", `,"data":{"a":"1"}`)
	m.putObject("pods", "Pod", "replaced1", owned, "")
	m.putObject("pods", "Pod", "bare", "", `,"status":{"phase":"Pending"}`)
	m.want(0, "put --yes --force /registry/secrets/shop/sealed k8s:enc:aescbc:v1:key1:"+strings.Repeat("a", 48))
	m.want(0, save)

	m.want(0, "del --yes --force --prefix /registry/secrets/shop/hidden")
	m.want(0, "del --yes --force /registry/pods/shop/replaced1")
	m.putObject("pods", "Pod", "replaced2", owned, "")
	m.putObject("pods", "Pod", "bare", "", `,"status":{"phase":"Running"}`)
	m.want(0, `put --yes --force /registry/services/endpoints/default/kubernetes {"apiVersion":"v1","kind":"Endpoints"}`)
	m.want(0, `put --yes --force /registry/endpointslices/default/kubernetes {"apiVersion":"discovery.k8s.io/v1","kind":"EndpointSlice"}`)
	m.putObject("events", "Event", "noise", "", "")
	m.putObject("configmaps", "ConfigMap", "edited", "", `,"data":{"a":"2"}`)
	m.want(0, "put --yes --force /registry/secrets/shop/sealed k8s:enc:aescbc:v1:key1:"+strings.Repeat("b", 48))
	m.want(0, "put /hidden/directory/key value")
	m.want(0, "put leased value --lease "+strings.Fields(m.want(0, "lease grant 3600"))[1])
	check := func(with string) {
		t.Helper()
		lines := changesIn(m.want(0, plan+" --force", with, "back 2 secrets reverted 1 configmap lost 1 other key unknown 1 secret: encrypted", "!hidden"))
		details := regexp.MustCompile(`details +etcdkit (kube diff .*)`).FindStringSubmatch(lines)
		if details == nil || strings.Count(lines, "\n") > 8 {
			t.Fatalf("want at most eight lines, with a command:\n%s", lines)
		}
		m.want(4, details[1], "hidden1") // it cannot decrypt the third Secret
	}
	check("with this node's etcd, at revision")
	m.whileStopped(func() { check("with the data of this node, at revision") })
	m.await("get state", "first")

	var view struct {
		Source struct{ Changes json.RawMessage }
	}
	must(t, json.Unmarshal([]byte(m.want(0, plan+" --force -o json")), &view))
	if !strings.Contains(string(view.Source.Changes), `"back":[{"resource":"secrets","count":2}]`) {
		t.Errorf("the JSON has %s", view.Source.Changes)
	}
}

func TestThePlanOfABackupThatBringsNothingNamesTheOneBefore(t *testing.T) {
	if !isolated(t) {
		return
	}
	m := newCluster(t, 1, false)[0]
	m.want(0, "put gone soon")
	earlier := m.want(0, save+" -o jsonpath={.id}")
	m.want(0, "del gone")
	m.want(0, save)
	m.want(0, "node restore /var/lib/backups/latest --dry-run", "nothing comes back or is reverted", "backup "+earlier+" has 4 keys without a lease; this one has 3")
	m.want(0, "put state second")
	m.want(0, "node restore /var/lib/backups/latest --dry-run", "back nothing reverted 1 key", "backup "+earlier)
	m.want(0, "put state first")
	plan := m.want(0, "node restore /var/lib/backups/"+earlier+" --dry-run", "back 1 key reverted nothing", "!earlier ")
	m.want(3, regexp.MustCompile(`db diff .*`).FindString(plan), "gone")
}

func TestARestoreGoesOnIfNothingCanBeCompared(t *testing.T) {
	if !isolated(t) {
		return
	}
	m := newCluster(t, 1, false)[0]
	const plan = "node restore /var/lib/backups/latest --dry-run"
	database := m.dataDir() + "/member/snap/db"
	var old []byte
	m.whileStopped(func() { old = []byte(m.read(strings.TrimPrefix(database, m.root))) })
	m.await("put state second")
	m.want(0, save)
	m.whileStopped(func() {
		must(t, os.WriteFile(database, old, 0o600))
		m.want(0, plan, "compared nothing: the present data is older")
		must(t, os.WriteFile(database, old[:3*4096], 0o600))
		m.want(0, plan, "compared nothing: the present data is damaged")
		must(t, os.RemoveAll(m.dataDir()+"/member"))
		m.want(0, plan, "compared nothing: this node has no data")
	})
}

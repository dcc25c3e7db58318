//go:build nodes

package nodes_test

import (
	"crypto/rand"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/test/support/guide"
)

func TestStatefulSet(t *testing.T) {
	beforeARelease(t)
	s := useSite(t)
	s.startStatefulSet()
	page := guide.Follow(t, project+"docs/kubernetes.md#etcd-in-a-statefulset")
	step := func(text string) string {
		return strings.ReplaceAll(examples.Replace(page.Block(text)), ":2380", ":3380")
	}
	user := &machine{t: t, name: "cp1", session: step("etcdkit() {")}
	const allAlive = "3 of 3 voters alive"

	user.run("kubectl label namespace default pod-security.kubernetes.io/warn=restricted")
	if out := user.run(step("kubectl apply")); strings.Contains(out, "PodSecurity") {
		t.Errorf("the pods are not restricted:\n%s", out)
	}
	user.run("kubectl label namespace default pod-security.kubernetes.io/warn-; kubectl rollout status statefulset/etcd")
	user.run(step("etcdkit health\n"), allAlive)
	// The etcd of the node has this port only on loopback.
	s.vault.wantExit(1, "etcdkit get state --endpoints http://cp1:2381", "--listen-client-urls")
	user.run("etcdkit put state saved")
	user.run(step("first-backup"), "Saved ", "OK (drill)")
	user.run("etcdkit put state later")

	s.addVolume(1)
	user.run(step("delete pvc"))
	user.await("kubectl logs etcd-1 | grep 'has already been bootstrapped'")
	_, out := user.try("etcdkit health")
	advised(t, out, "etcdkit member replace ")
	const others = "kubectl get pod etcd-0 etcd-2 -o jsonpath='{.items[*].metadata.uid}'"
	before := user.run(others)
	user.run(step("OnDelete"))
	s.addVolume(1)
	out = user.run(strings.TrimSpace(step("member replace"))+` >replace.log 2>&1 &
		trap 'cat replace.log' EXIT
		until grep -q empty replace.log; do kill -0 $!; sleep .2; done
		`+step("delete pvc")+"wait $!", "has a vote")
	for line := range strings.Lines(step("OnDelete") + step("delete pvc")) {
		advised(t, strings.ReplaceAll(out, "CLAIM", "etcd-data-etcd-1"), strings.TrimSpace(line))
	}
	user.run(others, before)
	user.run(step(`"RollingUpdate"`))
	user.wantInEachPod("later")

	list := user.run(step("snapshot list"))
	ids := strings.NewReplacer(
		"46ec9685", regexp.MustCompile(`\b[0-9a-f]{8}\b`).FindString(list),
		"d42a3e1724e2b8c8", regexp.MustCompile(` [0-9a-f]{12,16} `).FindString(list))
	user.run(ids.Replace(step("verify @main/46ec9685")))
	user.run(step("--replicas=0"))
	user.run(ids.Replace(step("for pod in")), "member.old-", "kubectl scale statefulset etcd --replicas=3")
	user.run(step("--replicas=3"), allAlive)
	user.wantInEachPod("saved")
	user.wantExit(1, "etcdkit get state --rev 3", "compacted")
	user.run(ids.Replace(step("--continues")))
	user.run("etcdkit snapshot age @main --max 1h")
	user.run(deleteStatefulSet + " --wait=false")
}

const deleteStatefulSet = "kubectl delete statefulset,deployment,cronjob,job,secret,pvc,pv --all"

// startStatefulSet starts an etcd with a pod on each node, and fits the shipped manifests to it.
func (s *site) startStatefulSet() {
	s.loadImage()
	s.vault.run("rm -rf /srv/buckets/backups/statefulset")
	s.cp1.run("rm -rf packaging statefulset; " + deleteStatefulSet)
	must(s.t, os.CopyFS(s.cp1.path("/root/packaging/kubernetes"), os.DirFS(project+"packaging/kubernetes")))
	must(s.t, os.CopyFS(s.cp1.path("/root/statefulset"), os.DirFS("testdata/statefulset")))
	s.cp1.run(setKeyOfPods)
	var aliases []string
	for i := range s.nodes {
		s.addVolume(i)
		aliases = append(aliases, fmt.Sprintf("{ip: 10.99.0.%d, hostnames: [etcd-%d.etcd]}", 11+i, i))
	}
	s.cp1.run(examples.Replace(`sed -Ei "s|newTag: latest|newTag: test|; s|endpoint: .*|endpoint: https://s3.example.com|; s/:23(79|80)/:33\1/g
		s|etcd-of-the-nodes|$(cat /opt/rig/images/etcd.name)|
		s|^( *)containers:|\1tolerations: [{operator: Exists}]\n\1hostAliases: [` + strings.Join(aliases, ", ") + `]\n&|" statefulset/etcd.yaml packaging/kubernetes/statefulset/*
		kubectl apply -f statefulset/etcd.yaml`))
}

// addVolume creates an empty volume for the next claim of a pod.
func (s *site) addVolume(pod int) {
	name, node := "etcd-"+strings.ToLower(rand.Text()[:10]), s.nodes[pod]
	node.run("mkdir /mnt/" + name)
	s.cp1.run(fmt.Sprintf("sed 's/VOLUME/%s/; s/POD/etcd-%d/; s/NODE/%s/' statefulset/volume.yaml | kubectl create -f -", name, pod, node.name))
}

// wantInEachPod checks the value of the key "state" on each member of the StatefulSet.
func (m *machine) wantInEachPod(value string) {
	m.t.Helper()
	for _, node := range []string{"cp1", "cp2", "cp3"} {
		m.run("command etcdkit get state --config none --endpoints http://"+node+":3379", "state\n"+value)
	}
}

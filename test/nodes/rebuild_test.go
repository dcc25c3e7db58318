//go:build nodes

package nodes_test

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/test/support/guide"
)

func TestRebuildWithHandMadeEncryption(t *testing.T) {
	s := useSite(t)
	const settings = `kubectl -n kube-system get configmap kubelet-config kube-proxy coredns -o jsonpath='{.items[*].data}'
		kubectl -n kube-system get deployment/coredns daemonset/kube-proxy -o jsonpath='{.items[*].spec}'`
	s.cp1.run("kubectl -n kube-system set env deployment/coredns EDITED=yes")
	mark, before := s.mark(), s.cp1.run(settings, "maxPods: 200", "mode: nftables", "EDITED")
	oldID := regexp.MustCompile(`\b[0-9a-f]{16}\b`).FindString(s.cp1.run("etcdkit health | grep 'voters alive'"))
	s.cp1.job("backup")
	rig(t, "boot", "cp4")
	cp4 := &machine{t: t, name: "cp4"}
	s.nodes = []*machine{cp4}
	rebuild := strings.TrimSpace(block(t, restoreGuide, "node rebuild")) + " --continues " + oldID // the answer to its question

	r := beginRecovery(t)
	r.run(cp4, block(t, restoreGuide, "scp "))
	cp4.wantExit(refused, confirmed(rebuild), "answers on cp1")
	rig(t, "wipe", "cp1", "cp2", "cp3")
	r.interrupt(cp4, rebuild, "INT", "(: </dev/tcp/127.0.0.1/6443) 2>/dev/null") // while kubeadm init runs
	guide.Read(t, project+"docs/"+restoreGuide).Shows("Done: rebuild", r.run(cp4, rebuild, "--encryption-provider-config", "kubeadm upgrade"))
	r.finish(cp4)

	cp4.wantMark(mark)
	cp4.run("kubectl -n shop create secret generic later --from-literal color=red")
	cp4.run("etcdkit get /registry/secrets/shop/later --print-value-only | grep -qa ^k8s:enc:aescbc:v1:key1:")
	if after := cp4.run(settings); after != before {
		t.Errorf("the settings have changed from\n%s\nto\n%s", before, after)
	}
	if stored := cp4.run("kubectl -n kube-system get configmap kubeadm-config -o yaml", "ClusterConfiguration"); strings.Contains(stored, "disabled: true") {
		t.Errorf("an upgrade would skip an add-on:\n%s", stored)
	}
	cp4.run("grep -x 'maxPods: 200' /var/lib/kubelet/config.yaml")
	cp4.run("kubectl delete node cp1 cp2 cp3")
	cp4.startPod("later")
	s.wantJobsToGoOn(cp4)

	rig(t, "boot", "cp5")
	cp5 := &machine{t: t, name: "cp5"}
	must(t, os.CopyFS(cp5.path("/root/patches"), os.DirFS("testdata/kubeadm/patches")))
	cp5.run(`ssh cp4 'cd /; tar -c etc/kubernetes/{enc,pki/{ca,sa,front-proxy-ca,etcd/ca}.*}' | tar -xC /
		$(ssh cp4 kubeadm token create --print-join-command) --control-plane --patches patches`)
	cp5.wantMark(mark)
	rig(t, "wipe", "cp4", "cp5")
}

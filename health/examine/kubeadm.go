package examine

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"path"
	"regexp"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/health/cluster/ask"
	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/health/thisnode"
	"github.com/etcdkit/etcdkit/health/thisnode/ondisk"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/objects"
)

// This file has the checks for the edits of a manifest that "kubeadm upgrade" drops.

// manifestEdits is what an upgrade would drop on this node, and what one has dropped.
type manifestEdits struct {
	dropped distro.Dropped
	left    ondisk.LeftBehind
}

func (e *evidence) readManifestEdits(ctx context.Context, access ask.Access, timeout time.Duration) (edits manifestEdits) {
	k := e.known
	switch {
	case k.State == thisnode.NotAsked:
		return edits
	case k.State == thisnode.Silent:
		edits.left = e.files().FindLeftBehind(ctx, 0)
		return edits
	case k.Member.Status != nil && len(e.members.Listed()) == 1: // a member with peers has their data
		edits.left = e.files().FindLeftBehind(ctx, k.Member.Status.Revision)
	}
	if k.Node.Name == distro.Kubeadm && k.HasQuorum { // the other tools write the manifests themselves, and the advice needs kubectl
		edits.dropped = k.Node.DroppedByUpgrade(e.Root, e.readClusterConfiguration(ctx, access, timeout))
	}
	return edits
}

// readClusterConfiguration returns "" if kubeadm-config is missing, encrypted, or not readable by this user.
func (e *evidence) readClusterConfiguration(ctx context.Context, access ask.Access, timeout time.Duration) string {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	client, err := ask.DialMember(ctx, access, e.known.Member, e.members.Cluster.ID)
	if err != nil {
		return ""
	}
	defer client.Close()
	key := path.Join("/", cmp.Or(e.Node.APIFlags["etcd-prefix"], "/registry"), "configmaps/kube-system/kubeadm-config")
	stored, err := client.Get(ctx, key, clientv3.WithSerializable())
	if err != nil || len(stored.Kvs) == 0 {
		return ""
	}
	object, err := objects.NewDecoder().Decode(key, stored.Kvs[0].Value)
	if err != nil {
		return ""
	}
	var configMap struct{ Data map[string]string }
	text, err := object.MarshalJSON()
	if err != nil || json.Unmarshal(text, &configMap) != nil {
		return ""
	}
	return configMap.Data["ClusterConfiguration"]
}

const editKubeadmConfig = "kubectl -n kube-system edit configmap kubeadm-config"

// droppedEdits returns only notes, because patches, or a tool that writes the manifests, may make the edits again.
func droppedEdits(e *evidence) (notes []problem.Problem) {
	const unless = ", unless your patches keep "
	dropped := e.edits.dropped
	if dropped.DataDir != "" {
		evidence := fmt.Sprintf("kubeadm upgrade would start etcd in %s, without its data in %s%sthat directory", output.Printable(dropped.InsteadOfDataDir), dropped.DataDir, unless)
		steps := hint.Steps{{If: "all control-plane nodes use " + hint.Condition(dropped.DataDir), Why: "set etcd.local.dataDir", Command: editKubeadmConfig}}.
			Or(hint.Step{Why: "stop etcd, mount its data at " + output.Printable(dropped.InsteadOfDataDir) + ", and put that path back into the manifest"})
		notes = append(notes, problem.New(problem.Info, problem.KubeadmConfigLacks, evidence, "").WithSteps(steps...))
	}
	if len(dropped.APIFlags) > 0 {
		evidence := "kubeadm upgrade would start the API server without " + strings.Join(dropped.APIFlags, " and ") + unless + "that setting"
		add := hint.Step{Why: "when every control-plane node has the file, add each flag to apiServer.extraArgs, and the file's directory to extraVolumes", Command: editKubeadmConfig}
		if e.HasOwnEncryption {
			add = hint.Step{Where: hint.On(hint.ThisNode), Why: "finish the encryption, unless that command still runs; it edits kubeadm-config when every API server has the key", Command: distro.EncryptCommand}
		}
		notes = append(notes, problem.New(problem.Info, problem.KubeadmConfigLacks, evidence, "").WithSteps(add))
	}
	return e.ofOwnMember(notes)
}

// resetDataDir is critical if etcd serves other data than it had.
func resetDataDir(e *evidence) []problem.Problem {
	left := e.edits.left
	if left.DataDir == "" {
		return nil
	}
	severity := problem.Warning
	if e.known.State == thisnode.Answers {
		severity = problem.Critical
	}
	evidence := fmt.Sprintf("kubeadm upgrade has reset the data directory to %s at %s; the data is in %s (revision %d, instead of %d)",
		distro.KubeadmDataDir, output.Time(left.Replaced), left.DataDir, left.Revision, left.PresentRevision)
	steps := hint.Steps{
		{Where: hint.On(hint.ThisNode), Why: "stop etcd", Command: e.Node.Advice.Stop},
		putDataDirBack(e.Node, left.BeforeUpgrade),
		{Why: "start etcd with its data; what it has stored since the upgrade stays unused in " + distro.KubeadmDataDir, Command: e.Node.Advice.Start},
		{Why: "check again, which says how to keep the directory in the next upgrade", Command: "etcdkit health"},
	}.Or(hint.Step{
		If: "you have given up that data on purpose", Why: "set it aside",
		Command: hint.ShellLine("mv", left.DataDir+"/member", left.DataDir+"/member.unused"),
	})
	return e.ofOwnMember([]problem.Problem{problem.New(severity, problem.DataDirReset, evidence, "").WithSteps(steps...)})
}

// putDataDirBack edits the new manifest, because the old one has the old version of etcd.
func putDataDirBack(n distro.Node, before distro.BeforeUpgrade) hint.Step {
	manifest := n.Etcd.StoppedManifest()
	if before.WALDir != n.EtcdFlags["wal-dir"] || !regexp.MustCompile(`^[\w/.-]+$`).MatchString(before.DataDir) {
		return hint.Step{Why: "give " + manifest + " the --data-dir, the --wal-dir and the volumes of " + before.Manifest}
	}
	return hint.Step{
		Why:     "put " + before.DataDir + " back into the flag and the volume of the manifest",
		Command: hint.ShellLine("sed", "-i", "-E", "s#"+distro.KubeadmDataDir+"([}]|$)#"+before.DataDir+`\1#g`, manifest),
	}
}

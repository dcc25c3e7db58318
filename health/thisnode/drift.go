package thisnode

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/machine"
	"github.com/etcdkit/etcdkit/internal/output"
)

// Drift is where a node differs from what should run on it. Reading it needs no answer of etcd, so it can run beside a check.
type Drift struct {
	startFaults    StartFaults
	copies         []string // further manifests of etcd
	unappliedFlags []string
	kubelet        kubelet
	missingDisk    MissingDisk
	movedAPIServer hint.Steps // put its manifest back
	configFile     string
	unknownKeys    []distro.UnknownKey // in that file

	undecryptable string    // what the API server has just failed to decrypt, or ""
	restored      time.Time // when the data of this node was restored, if the API server is older than that
	missedRestore time.Time // the same, if a controller is
}

// ReadDrift reads the node whose files are below root.
func ReadDrift(ctx context.Context, root machine.Root, n distro.Node, now time.Time) Drift {
	d := Drift{undecryptable: undecryptable(ctx, root, n.APIServer, now), restored: n.RestoreSinceAPIServer(root)}
	d.missingDisk, d.movedAPIServer = FindMissingDisk(root, n), n.MovedAPIServer(root)
	d.missedRestore = n.RestoreSinceController(root)
	d.configFile, d.unknownKeys = n.UnknownKeys(root)
	d.startFaults = FindStartFaults(ctx, root, n, now)
	if n.Etcd.Manager == distro.Kubelet {
		d.copies, d.unappliedFlags, d.kubelet = n.Etcd.Copies(root), n.UnappliedFlags(root, now), readKubelet(ctx, root, now, d.startFaults.IsKubeletInactive)
	}
	return d
}

// undecryptable reads the end of the API server's messages. While one object cannot be decrypted, the API server tries
// to list its resource about once a second.
func undecryptable(ctx context.Context, root machine.Root, api distro.Service, now time.Time) (what string) {
	const window = 30 * time.Second
	if api.Manager == distro.Unmanaged {
		return ""
	}
	runs := kubernetesRuns(ctx, root, api, now.Add(-window))
	if len(runs) == 0 {
		return ""
	}
	for _, l := range runs[len(runs)-1] {
		if now.Sub(l.Time) > window || !containsAny(l.Text, failedDecryption().Messages) {
			continue
		}
		if strings.Contains(strings.ToLower(l.Text), "secret") {
			return "Secrets"
		}
		what = "some objects"
	}
	return what
}

// isBlockedByDrift reports whether the drift can be the reason why etcd is down. A member without data must not be started.
func (f Facts) isBlockedByDrift() bool { return f.isDown() && !f.Data.IsEmpty }

// bootTime is how long after a boot the kubelet may need to start its first pod.
const bootTime = time.Minute

// isAboutToStart reports whether the kubelet of a machine that has just booted has yet to start etcd.
func (f Facts) isAboutToStart() bool {
	return f.manifest != "" && !f.isKubeletStopped && f.Now.Sub(f.Drift.kubelet.booted) < bootTime
}

// driftOfEtcd returns what keeps the kubelet from running the manifest of etcd.
func (f Facts) driftOfEtcd() []problem.Problem {
	return slices.Concat(f.kubeletFault(), f.secondManifest())
}

// JudgeDrift returns the differences between what should run on a node and what runs, except those with which Judge
// explains that etcd is down.
func JudgeDrift(f Facts) (all []problem.Problem) {
	if !f.isBlockedByDrift() {
		all = f.driftOfEtcd()
	}
	return slices.Concat(f.forcedCluster(), all, f.secondAPIManifest(), f.stoppedKubelet(), f.unappliedManifest(), f.unknownSettings(), f.movedAPIServer(), f.apiCrashes(), f.undecryptableObjects(), f.outdatedAPIServer())
}

// forcedCluster reports a flag that is meant for one start.
func (f Facts) forcedCluster() []problem.Problem {
	if !f.Node.ForcesNewCluster || f.Node.Advice.OwnsMembers { // such a distribution sets it for its own restore
		return nil
	}
	remove := hint.Step{Why: "remove it" + inSettings(f.Node)}
	if f.Node.Etcd.Manager == distro.Kubelet && len(f.Node.SettingsFiles) > 0 {
		remove.Command = hint.ShellLine("sed", "-i", "/^ *- --force-new-cluster/d", f.Node.SettingsFiles[0])
	}
	return advise(problem.Warning, problem.ForcesNewCluster, hint.Steps{remove}, "etcd still has the setting force-new-cluster, so each start of it drops all other members")
}

func (f Facts) secondManifest() []problem.Problem {
	copies := f.Drift.copies
	if len(copies) == 0 {
		return nil
	}
	steps := hint.Steps{distro.MoveCopies(copies)}
	if f.isBlockedByDrift() {
		steps = append(steps, f.start("then ")...)
	}
	return advise(problem.Warning, problem.SecondManifest, steps, "%s also defines the pod of etcd, so the kubelet may ignore %s",
		shown(strings.Join(copies, ", ")), f.Node.Etcd.Manifest())
}

func (f Facts) secondAPIManifest() []problem.Problem {
	copies := slices.DeleteFunc(slices.Clone(f.Drift.startFaults.PodCopies), func(file string) bool { return slices.Contains(f.Drift.copies, file) })
	if len(copies) == 0 {
		return nil
	}
	return advise(problem.Warning, problem.SecondManifest, hint.Steps{distro.MoveCopies(copies)}, "%s also defines the pod of the API server, so the kubelet may ignore %s",
		shown(strings.Join(copies, ", ")), f.Node.APIServer.Manifest())
}

// unappliedManifest leaves the advice to the problem that explains it, if there is one.
func (f Facts) unappliedManifest() []problem.Problem {
	flags := f.Drift.unappliedFlags
	if len(flags) == 0 {
		return nil
	}
	steps := hint.Steps{{Why: "make the kubelet load the manifest again", Command: restartKubelet}}
	if causes := f.driftOfEtcd(); len(causes) > 0 {
		steps = causes[0].Advice.Usual.Steps
	}
	return advise(problem.Warning, problem.ManifestNotApplied, steps, "etcd does not run as %s says; these flags differ: %s",
		f.Node.Etcd.Manifest(), shown(strings.Join(flags, ", ")))
}

// movedAPIServer waits until etcd answers, because the steps that start etcd also deal with that manifest.
func (f Facts) movedAPIServer() []problem.Problem {
	if f.Drift.movedAPIServer == nil || f.State != Answers {
		return nil
	}
	return advise(problem.Warning, problem.APIServerMoved, f.Drift.movedAPIServer, "the manifest of kube-apiserver was moved away, so the kubelet does not start it")
}

func (f Facts) undecryptableObjects() []problem.Problem {
	if f.Drift.undecryptable == "" {
		return nil
	}
	steps := hint.Steps{{Where: hint.On(hint.ThisNode), Why: "find the key that it lacks; all API servers need all keys", Command: "etcdkit secrets scan"}}
	if f.Node.EncryptionConfig != "" { // a key can have the right name and another value
		steps[0].Command += " --decrypt-check"
	}
	return advise(problem.Warning, problem.APIServerCannotDecrypt, steps, "the API server of this node logs that it cannot decrypt %s", f.Drift.undecryptable)
}

func (f Facts) outdatedAPIServer() []problem.Problem {
	if (f.Drift.restored.IsZero() && f.Drift.missedRestore.IsZero()) || f.State != Answers {
		return nil
	}
	restart := hint.Step{Where: hint.On(hint.ThisNode), Why: "restart the API server, and then the controller manager, the scheduler and the kubelet"}
	if f.Node.Operable() && f.Node.APIServer.Manager != distro.Unmanaged {
		restart.Why, restart.Command = "restart the control plane", distro.RestartCommand
	}
	clients := hint.Step{If: "the restore had no --bump-revision", Why: "also restart the other kubelets, and all pods that watch objects, or they miss changes"}
	if f.Drift.restored.IsZero() {
		return advise(problem.Warning, problem.APIServerOlderThanRestore, hint.Steps{restart, clients},
			"the controller manager or the scheduler has run since before the restore of %s, so it can miss all changes", output.Time(f.Drift.missedRestore))
	}
	return advise(problem.Warning, problem.APIServerOlderThanRestore, hint.Steps{restart, clients},
		"the API server has run since before the restore of %s, so its cache can still have the objects from before", output.Time(f.Drift.restored))
}

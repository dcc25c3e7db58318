package thisnode

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/internal/datadir"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/files/regular"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/kube"
	"github.com/etcdkit/etcdkit/internal/machine"
)

// StartFaults are what the files and settings of a node have against its next start. The node commands refuse for them,
// and health reports each one. They are cheap to read, and the writes of a running etcd do not disturb that.
type StartFaults struct {
	ForcesNewCluster bool
	// Certificates are the faults with which the start is sure to fail, and Reissue repairs them.
	Certificates []string
	Reissue      hint.Steps
	// IsKubeletInactive means that no static pod of the node would start.
	IsKubeletInactive bool
	PodCopies         []string
	// WAL is why the data directory has no WAL. etcd could then start a new, empty cluster.
	WAL error
	// Database is set if the data directory has a WAL, but no database. etcd can rebuild only a young one from its WAL.
	Database error
	// Encryption is why the API server cannot load its encryption configuration.
	Encryption error
}

// FindStartFaults reads the node whose files are below root. n.TLS is how the caller will connect to the member.
func FindStartFaults(ctx context.Context, root machine.Root, n distro.Node, now time.Time) (s StartFaults) {
	if n.Etcd.Manager == distro.Kubelet || n.APIServer.Manager == distro.Kubelet {
		s.IsKubeletInactive, s.PodCopies = isKubeletInactive(ctx, root), PodCopies(root, n)
	}
	if n.APIServer.Manager != distro.Unmanaged {
		s.Encryption = checkEncryptionFile(root, n.EncryptionConfig)
	}
	if n.Operable() { // otherwise --wal-dir may be unknown
		s.WAL = CheckWAL(n)
		if _, err := os.Stat(datadir.At(n.DataDir).Database()); s.WAL == nil && errors.Is(err, fs.ErrNotExist) { // etcd replaces it by renaming
			s.Database = fmt.Errorf("%s has no database", n.DataDir)
		}
	}
	s.ForcesNewCluster = n.ForcesNewCluster
	s.Certificates = missingTLSFiles(root, n)
	if s.Certificates != nil {
		s.Reissue = hint.Prose("do not restart etcd yet; put that file back, or issue the certificate again")
		return s
	}
	s.Certificates, s.Reissue = unusableCertificates(ctx, root, n, now)
	return s
}

// missingTLSFiles ignores a directory that is missing as a whole, because systemd or a container may provide it only to etcd.
func missingTLSFiles(root fs.FS, n distro.Node) (faults []string) {
	for _, flag := range []string{"cert-file", "key-file", "trusted-ca-file", "peer-cert-file", "peer-key-file", "peer-trusted-ca-file"} {
		file, urls := n.EtcdFlags[flag], []string{n.LocalURL}
		if strings.HasPrefix(flag, "peer-") {
			urls = n.PeerURLs
		}
		if !n.Operable() || !path.IsAbs(file) || !allUseTLS(urls...) || !exists(root, path.Dir(file)) {
			continue
		}
		if _, err := fs.Stat(root, file[1:]); errors.Is(err, fs.ErrNotExist) && !slices.Contains(faults, file+" is missing") {
			faults = append(faults, file+" is missing")
		}
	}
	return faults
}

// PodCopies returns the further manifests of a node, from which the kubelet would start a stopped pod again.
func PodCopies(root machine.Root, n distro.Node) []string {
	return slices.Concat(n.APIServer.Copies(root), n.Etcd.Copies(root))
}

// CheckWAL returns an error unless the data directory of a node has a file of the WAL. etcd takes an unreadable WAL for none.
func CheckWAL(n distro.Node) error {
	segments, err := regular.WithEnding(datadir.At(n.DataDir).WAL(n.WALDir), ".wal")
	switch {
	case len(segments) > 0:
		return nil
	case errors.Is(err, fs.ErrPermission):
		return err
	}
	return fmt.Errorf("%s has no WAL", n.DataDir)
}

// checkEncryptionFile returns an error if the API server names a file that is missing or invalid.
func checkEncryptionFile(root machine.Root, file string) error {
	if file == "" {
		return nil
	}
	raw, err := regular.ReadFile(root.Path(file), maxFileBytes)
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("its encryption configuration %s is missing", file)
	}
	if err == nil {
		_, err = kube.ParseEncryptionConfig(raw)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", file, err)
	}
	return nil
}

// cannotRestart returns the faults of a running member that neither found nor JudgeDrift has. Those of a member that is
// down are its diagnosis.
func (f Facts) cannotRestart(found []problem.Problem) (all []problem.Problem) {
	s := f.Drift.startFaults
	if f.State != Answers {
		return nil
	}
	all = f.missingData()
	if s.Certificates != nil && f.Node.Operable() && !slices.ContainsFunc(found, func(p problem.Problem) bool { return p.Group == problem.GroupCerts }) {
		all = append(all, advise(problem.Warning, problem.CannotRestart, s.Reissue, "this node could not start again: %s", strings.Join(s.Certificates, "; "))...)
	}
	if s.Encryption != nil && !errors.Is(s.Encryption, fs.ErrPermission) && f.isAPIListening {
		all = append(all, find(problem.Warning, problem.CannotRestart, "do not restart it yet; "+ToRepairEncryption,
			"the API server would not start again: %s", shown(s.Encryption.Error()))...)
	}
	return all
}

// ToRepairEncryption is the next step for StartFaults.Encryption.
const ToRepairEncryption = "correct that file, or copy it from another control-plane node"

// missingData is critical unless the other members have the data. It leaves a directory that etcd does not use to the
// problem that says so.
func (f Facts) missingData() []problem.Problem {
	d := f.Drift
	isElsewhere := f.hidden != nil || d.missingDisk.Point != "" || slices.Contains(d.unappliedFlags, "--data-dir")
	fault := d.startFaults.Database
	if f.seesData && !errors.Is(d.startFaults.WAL, fs.ErrPermission) {
		fault = d.startFaults.WAL
	}
	if fault == nil || isElsewhere {
		return nil
	}
	save := distro.SaveBeforeRestart()
	save.Why = "do not restart etcd; save what it serves now"
	severity, then := problem.Critical, hint.Steps{{Why: "keep this etcd running, and restore the quorum first"}, checkAgain()}
	switch {
	case !f.HasPeers:
		then = hint.Steps{{Why: "restore that file", Command: hint.ShellLine("etcdkit", "node", "restore", distro.SavedBeforeRestart)}}
	case f.HasQuorum:
		severity, then = problem.Warning, f.toJoin()
	}
	return advise(severity, problem.CannotRestart, append(hint.Steps{save}, then...), "%v, so etcd could not start again", fault)
}

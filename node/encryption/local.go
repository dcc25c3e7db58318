// Package encryption encrypts the Secrets of a kubeadm cluster, and changes their key. The operator runs it on each
// control-plane node, and copies the file with the key between them.
//
// It keeps no journal. A run looks at the files of its node, at the hash of the configuration that each API server
// reports, and at the claim; decides on the one step that is safe now; takes it; and looks again. So it can be killed
// and repeated at any point.
//
//   - Which key? The claim names it. It is a ConfigMap without a secret, which only one of two runs can write.
//   - May this node encrypt with it? state.gate, which runs again under the locks, right before the change.
//   - May an API server start? Compare, which the node commands and health share. It reads the same hashes as state.gate.
//   - Is a key ever lost? A file is only replaced by one that covers it.
package encryption

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/health/maintain"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/files/regular"
	"github.com/etcdkit/etcdkit/internal/files/wholefile"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/kube"
	"github.com/etcdkit/etcdkit/internal/machine"
	"github.com/etcdkit/etcdkit/node/internal/apiserver"
)

const (
	directory = "/etc/kubernetes/encryption"
	// File is the configuration of the API server.
	File = directory + "/config.yaml"
	// ReceivedFile is where the operator puts the File of another node. No API server reads it, so it can be checked first.
	ReceivedFile = directory + "/received.yaml"
	// draftFile has a new key until the claim names it.
	draftFile = directory + "/draft.yaml"
	// workingCopy is where the steps of "secrets scan" create a key.
	workingCopy = "/root/encryption-config.new.yaml"

	maxFileBytes = 1 << 20
)

// errUnsupported is the refusal of a cluster that needs other steps.
var errUnsupported = fmt.Errorf("%w", maintain.ErrRefused)

func refuse(format string, args ...any) error {
	return fmt.Errorf("%w: %s", maintain.ErrRefused, fmt.Sprintf(format, args...))
}

func unsupported(format string, args ...any) error {
	return hint.With(fmt.Errorf("%w: %s", errUnsupported, fmt.Sprintf(format, args...)),
		"follow the steps of the scan instead:%s", hint.Command("etcdkit", "secrets", "scan"))
}

// local is what the files of this node say.
type local struct {
	manifest  manifest
	isStopped bool // the manifest is where a stop puts it
	own       ring
	// editedHash is the hash of File if that differs from the text of its ring in comments or layout, and otherwise "".
	editedHash string
	isShared   bool // other users have access to File
}

// readLocal refuses a node that is not plain kubeadm, or whose configuration is not understood.
func readLocal(root machine.Root, n distro.Node) (l local, err error) {
	if n.APIServer.Manager != distro.Kubelet {
		return l, unsupported("this node has no API server that is a static pod of kubeadm")
	}
	if owner := otherOwner(root, n); owner != "" {
		return l, ownedBy(owner)
	}
	raw, err := read(root, n.APIServer.Manifest())
	if errors.Is(err, fs.ErrNotExist) {
		raw, err = read(root, n.APIServer.StoppedManifest())
		l.isStopped = true
	}
	if err != nil {
		return l, refuse("read the manifest of the API server: %v", err)
	}
	l.manifest, err = parseManifest(raw)
	if err != nil {
		return l, err
	}
	if file := l.manifest.flags[flagFile]; file != "" && file != File {
		return l, notUnderstood(root, file)
	}
	if strings.Contains(","+l.manifest.flags["etcd-servers-overrides"], ",/secrets#") {
		return l, unsupported("--etcd-servers-overrides puts the Secrets into another etcd, which this command does not scan")
	}
	err = l.readOwn(root)
	return l, err
}

func (l *local) readOwn(root machine.Root) error {
	isUsed := l.manifest.flags[flagFile] != ""
	raw, err := read(root, File)
	switch {
	case errors.Is(err, fs.ErrNotExist) && isUsed:
		return hint.With(refuse("the API server uses %s, but that file is missing", File),
			"copy it from another control-plane node, or from a backup with --node-files; a new key cannot read the Secrets")
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return err
	}
	l.own, err = parseRing(raw)
	switch {
	case isUsed && err != nil:
		return notUnderstood(root, File)
	case err != nil:
		return hint.With(refuse("cannot use %s: %v", File, err),
			"the API server of this node does not use it: if it is a failed copy, move it away, and run the command again")
	}
	if !bytes.Equal(raw, l.own.text()) {
		l.editedHash = hashOf(raw)
	}
	l.isShared = isShared(root, File)
	return nil
}

// otherOwner names the tool that has set up this node and writes its manifests anew, or returns "".
func otherOwner(root machine.Root, n distro.Node) string {
	has := func(name string) bool {
		_, err := os.Lstat(root.Path(name))
		return err == nil
	}
	switch {
	case n.Name == distro.Minikube:
		return n.Name
	case n.Name == "kubespray" || has("/etc/kubernetes/kubelet.env"): // also with the etcd of kubeadm
		return "kubespray"
	case has("/run/cluster-api"): // until a reboot; the Node objects tell afterwards
		return clusterAPI
	}
	return ""
}

const clusterAPI = "Cluster API"

func ownedBy(tool string) error {
	return unsupported("%s manages this cluster, and would write the manifest of the API server anew", tool)
}

func notUnderstood(root machine.Root, file string) error {
	raw, _ := read(root, file) // the refusal is the same
	config, err := kube.ParseEncryptionConfig(raw)
	if err == nil && len(config.KMSPlugins()) > 0 {
		return unsupported("%s uses a KMS plugin, which manages its own keys", file)
	}
	if file == File {
		return unsupported("etcdkit changes only a configuration that it has written, and %s differs from that in more than comments and layout", File)
	}
	return unsupported("the API server uses %s, and etcdkit changes only a configuration that it has written, at %s", file, File)
}

func read(root machine.Root, name string) ([]byte, error) {
	return regular.ReadFile(root.Path(name), maxFileBytes)
}

// readRing returns the empty ring if the file does not exist.
func readRing(root machine.Root, name string) (ring, error) {
	raw, err := read(root, name)
	if errors.Is(err, fs.ErrNotExist) {
		return ring{}, nil
	}
	if err != nil {
		return ring{}, err
	}
	return parseRing(raw)
}

// isShared reports whether the mode of a file gives other users any access.
func isShared(root machine.Root, name string) bool {
	info, err := os.Stat(root.Path(name))
	return err == nil && info.Mode().Perm()&0o077 != 0
}

// writeRing replaces a file in the directory by a rename, so that an API server never sees a part of it.
func writeRing(root machine.Root, name string, r ring) error {
	if err := os.MkdirAll(root.Path(directory), 0o700); err != nil {
		return err
	}
	if err := wholefile.SyncDir(root.Path(path.Dir(directory))); err != nil {
		return err
	}
	return wholefile.Write(root.Path(name), r.text(), 0o600)
}

// connect returns the administrator's access to the API servers. It does not use the load balancer.
func connect(root machine.Root, m manifest, timeout time.Duration) (api, error) {
	client, err := apiserver.NewAdminClient(func(name string) ([]byte, error) { return read(root, name) }, m.flags["client-ca-file"], timeout)
	if err != nil {
		return api{}, refuse("cannot log in to the API servers: %v", err)
	}
	return api{Client: client, own: m.address}, nil
}

// Applies returns nil if distro.EncryptCommand can encrypt the Secrets of a node's cluster, now or as soon as its API servers answer.
// Otherwise it says why not. It changes nothing.
func Applies(ctx context.Context, root machine.Root, n distro.Node, timeout time.Duration) error {
	l, err := readLocal(root, n)
	if err != nil {
		return err
	}
	cluster, err := connect(root, l.manifest, timeout)
	if err != nil {
		return err
	}
	defer cluster.Close()
	if _, err := cluster.look(ctx, nil); errors.Is(err, errUnsupported) {
		return err
	}
	return nil
}

// Loaded returns the SHA-256 of the configuration that the API server of a kubeadm node has loaded, in hexadecimal. It is
// "" if the server has none, or is older than 1.34.
func Loaded(ctx context.Context, root machine.Root, n distro.Node, timeout time.Duration) (string, error) {
	cluster, err := connectAsNode(root, n, timeout)
	if err != nil {
		return "", err
	}
	defer cluster.Close()
	return cluster.loaded(ctx, cluster.own)
}

// connectAsNode is connect for any node of kubeadm, also if it is stopped, or if this package could not change it.
func connectAsNode(root machine.Root, n distro.Node, timeout time.Duration) (api, error) {
	raw, err := read(root, n.APIServer.Manifest())
	if errors.Is(err, fs.ErrNotExist) {
		raw, err = read(root, cmp.Or(n.APIServer.MovedManifest(root), n.APIServer.StoppedManifest()))
	}
	if err != nil {
		return api{}, err
	}
	m, _ := parseManifest(raw) // what keeps it from being changed does not matter here
	if m.address == "" {
		return api{}, errors.New("the manifest of the API server is not from kubeadm")
	}
	return connect(root, m, timeout)
}

// IsSetUp reports whether the API server of a node has the file, the flags and the mount that distro.EncryptCommand gives it.
func IsSetUp(root machine.Root, n distro.Node) bool {
	l, err := readLocal(root, n)
	return err == nil && l.manifest.edited == nil
}

// IsInUse reports whether the API server of a node has a configuration that this package has written.
func IsInUse(root machine.Root, n distro.Node) bool {
	own, _ := readRing(root, File) // the ring of another form is empty
	return n.EncryptionConfig == File && !own.isEmpty()
}

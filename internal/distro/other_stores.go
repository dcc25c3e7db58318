package distro

import (
	"fmt"

	"github.com/etcdkit/etcdkit/internal/etcd"
)

// Kine is the error of Discover for a node that has kine in place of etcd. kine answers the requests of Kubernetes from an
// SQL database, and has no members, snapshots or files of etcd.
type Kine struct {
	// Database says where the data is. It never has the address of an external database, which can contain a password.
	Database string
	// Backup is how the distribution's manual backs up this database.
	Backup string
	// Node has the socket of kine, and what is known about the encryption of Secrets.
	Node Node
}

func (k *Kine) Error() string { return ErrOtherStore.Error() + ": kine, over " + k.Database }

// Is makes it an ErrOtherStore.
func (k *Kine) Is(target error) bool { return target == ErrOtherStore }

// externalEtcd is an etcd that a distribution uses, but does not run.
type externalEtcd struct {
	endpoints []string
	tls       etcd.TLS
}

// hasStoreWithoutMember reports whether a distribution has its data somewhere else than in a member on this node.
func (h *host) hasStoreWithoutMember(d description) bool {
	return d.kine != nil || d.external != nil || (d.otherStore != "" && h.exists(d.otherStore))
}

// findWithoutMember is find for such a distribution. Its steps for members and restores do not apply then.
func (h *host) findWithoutMember(d description) (Node, error) {
	n := Node{Advice: Advice{Encrypt: d.defaults.Advice.Encrypt, Rewrite: d.defaults.Advice.Rewrite}}
	if h.exists(d.defaults.EncryptionConfig) {
		n.EncryptionConfig = d.defaults.EncryptionConfig
	}
	switch {
	case d.external != nil:
		n.Endpoints, n.TLS, n.Files = d.external.endpoints, d.external.tls, h.existing(append(d.defaults.Files, n.EncryptionConfig))
		_, err := h.checkReadable(n.TLS)
		return n, err
	case d.kine != nil:
		n.Endpoints, n.TLS = d.kine.Node.Endpoints, d.kine.Node.TLS
		d.kine.Node = n
		return Node{}, d.kine
	}
	return Node{}, fmt.Errorf("%w: %s", ErrOtherStore, d.otherStore)
}

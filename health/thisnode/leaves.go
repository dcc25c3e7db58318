package thisnode

import (
	"bytes"
	"crypto/x509"
	"io/fs"
	"path"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/internal/distro"
)

// role says who shows a certificate to whom.
type role string

const (
	roleAPIClient  role = "the API server's client certificate"
	roleAPIServer  role = "the API server's certificate"
	roleKubelet    role = "the kubelet's client certificate"
	roleServer     role = "the server certificate"
	rolePeer       role = "the peer certificate"
	rolePeerClient role = "the peer client certificate"
	roleClient     role = "the client certificate"
	roleCA         role = "the CA"
)

// leaf is a certificate of this node, with the files that are needed to issue it again.
type leaf struct {
	*x509.Certificate
	role      role
	path, key string
	hasChain  bool
	ca, caKey string // each is "" if it was not found
}

// isForEtcd reports whether the certificate is used in connections to etcd.
func (l leaf) isForEtcd() bool { return l.role != roleAPIServer && l.role != roleKubelet }

// readLeaves returns the certificates that the settings of a node name. One file can have several roles.
func readLeaves(root fs.FS, n distro.Node) (all []leaf) {
	member, api, kubelet := n.EtcdFlags, n.APIFlags, kubeletCertificate(root, n)
	for _, l := range []leaf{
		{role: roleKubelet, path: kubelet, key: kubelet},
		{role: roleAPIServer, path: api["tls-cert-file"], key: api["tls-private-key-file"]},
		{role: roleAPIClient, path: api["etcd-certfile"], key: api["etcd-keyfile"]},
		{role: roleServer, path: member["cert-file"], key: member["key-file"]},
		{role: rolePeerClient, path: member["peer-client-cert-file"], key: member["peer-client-key-file"]},
		{role: rolePeer, path: member["peer-cert-file"], key: member["peer-key-file"]},
		{role: roleClient, path: n.TLS.Cert, key: n.TLS.Key},
	} {
		chain := certificatesIn(root, l.path)
		if chain == nil {
			continue
		}
		l.Certificate, l.hasChain = chain[0], len(chain) > 1
		for _, file := range []string{member["trusted-ca-file"], member["peer-trusted-ca-file"], api["etcd-cafile"], api["client-ca-file"]} {
			if bundle := certificatesIn(root, file); bundle != nil && l.CheckSignatureFrom(bundle[0]) == nil { // openssl reads only the first
				l.ca, l.caKey = file, keyBeside(root, file)
				break
			}
		}
		all = append(all, l)
	}
	return all
}

// selectLeaves returns the leaves that match, each file once.
func (f Facts) selectLeaves(matches func(leaf) bool) (selected []leaf) {
	for _, l := range f.leaves {
		if matches(l) && !slices.ContainsFunc(selected, func(other leaf) bool { return other.path == l.path }) {
			selected = append(selected, l)
		}
	}
	return selected
}

// keyBeside returns the key of a CA under one of its usual names, or "".
func keyBeside(root fs.FS, caFile string) string {
	for _, ending := range []string{".key", "-key.pem"} {
		if key := strings.TrimSuffix(caFile, path.Ext(caFile)) + ending; exists(root, key) {
			return key
		}
	}
	return ""
}

func exists(root fs.FS, file string) bool {
	_, err := fs.Stat(root, strings.TrimPrefix(file, "/"))
	return err == nil
}

const kubeletKubeconfig = "/etc/kubernetes/kubelet.conf"

// kubeletCertificate returns the certificate without which the kubelet of kubeadm does not start, or "". The kubelet
// renews it only while the cluster works. Source: LoadClientConfig in pkg/kubelet/certificate/bootstrap.
func kubeletCertificate(root fs.FS, n distro.Node) string {
	const file = "/var/lib/kubelet/pki/kubelet-client-current.pem"
	if n.Name != distro.Kubeadm || exists(root, "/etc/kubernetes/bootstrap-kubelet.conf") {
		return ""
	}
	if kubeconfig, _ := readEnd(root, kubeletKubeconfig); !bytes.Contains(kubeconfig, []byte(file)) {
		return ""
	}
	return file
}

package kubeadm

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"path"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/keyspace"
	"github.com/etcdkit/etcdkit/internal/kube"
	"github.com/etcdkit/etcdkit/internal/output"
)

// config is the ClusterConfiguration that kubeadm has stored in the cluster.
type config struct {
	APIVersion      string `yaml:"apiVersion"`
	Version         string `yaml:"kubernetesVersion"`
	Endpoint        string `yaml:"controlPlaneEndpoint"`
	CertificatesDir string `yaml:"certificatesDir"`
	Etcd            struct{ External any }

	documents []string // its text, and those of the kubelet and kube-proxy
}

func (c *ControlPlane) prefix() string {
	return path.Join("/", cmp.Or(c.pods[apiServer].flag("etcd-prefix"), "/registry"))
}

// readKeys reads the stored configuration, and checks the encryption of Secrets.
func (c *ControlPlane) readKeys(ctx context.Context, b Backup) error {
	encryption, err := c.encryption()
	if err != nil {
		return err
	}
	for _, from := range []struct {
		name, field string
		optional    bool
	}{{"kubeadm-config", "ClusterConfiguration", false}, {"kubelet-config", "kubelet", false}, {"kube-proxy", "config.conf", true}} {
		data, err := c.configMap(ctx, b, encryption, from.name)
		switch {
		case err != nil:
			return fmt.Errorf("read the ConfigMap %s of the backup: %w", from.name, err)
		case data[from.field] != "":
			c.config.documents = append(c.config.documents, strings.TrimPrefix(data[from.field], "---\n"))
		case !from.optional:
			return fmt.Errorf("%w: it lacks the ConfigMap %s", ErrOtherKind, from.name)
		}
	}
	if yaml.Unmarshal([]byte(c.config.documents[0]), &c.config) != nil || c.config.Version == "" {
		return fmt.Errorf("%w: its ConfigMap kubeadm-config is invalid", ErrOtherKind)
	}
	if c.config.Etcd.External != nil {
		return fmt.Errorf("%w: its etcd is external", ErrOtherKind)
	}
	c.config.CertificatesDir = path.Clean(cmp.Or(c.config.CertificatesDir, home+"/pki"))
	return c.checkEncryption(ctx, b.Keys, encryption)
}

// configMap returns the data of a ConfigMap in kube-system, or nil.
func (c *ControlPlane) configMap(ctx context.Context, b Backup, encryption *kube.EncryptionConfig, name string) (map[string]string, error) {
	var object struct{ Data map[string]string }
	key := c.prefix() + "/configmaps/kube-system/" + name
	_, err := b.Keys.Each(ctx, keyspace.Range{Prefix: key, Exact: true}, func(r *keyspace.Record) error {
		value, err := c.decrypt(ctx, encryption, r.Key, r.Value)
		if err != nil {
			return hint.With(err, "put the encryption configuration with its key at %s, and start its KMS plugin if it has one", c.encryptionFile())
		}
		text, err := b.ToJSON(key, value)
		if err != nil {
			return err
		}
		return json.Unmarshal(text, &object)
	})
	return object.Data, err
}

// configFile returns the file for kubeadm's --config. Without the stored documents, kubeadm would replace them by defaults.
func (c *ControlPlane) configFile() ([]byte, error) {
	port, err := strconv.Atoi(c.apiPort())
	if err != nil {
		return nil, fmt.Errorf("the manifest of the API server has the invalid port %q", c.apiPort())
	}
	node, err := output.MarshalYAML(map[string]any{
		"apiVersion": c.config.APIVersion, "kind": "InitConfiguration",
		"localAPIEndpoint": map[string]any{"advertiseAddress": c.opts.Address, "bindPort": port},
		"nodeRegistration": map[string]any{"name": c.opts.Name, "criSocket": c.opts.CRISocket},
	})
	return []byte(strings.Join(append([]string{string(node)}, c.config.documents...), "\n---\n")), err
}

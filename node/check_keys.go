package node

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/files/bundle"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/keyspace"
	"github.com/etcdkit/etcdkit/internal/kube"
	"github.com/etcdkit/etcdkit/internal/machine"
	"github.com/etcdkit/etcdkit/internal/output"
	encrypt "github.com/etcdkit/etcdkit/node/encryption"
	"github.com/etcdkit/etcdkit/node/internal/apiserver"
)

// encryption is the configuration with which the API server of this node will start.
type encryption struct {
	file    string                 // "" if it has no such flag
	config  *kube.EncryptionConfig // nil without a file, or if the file is missing
	unknown error                  // why the configuration could not be read
}

func (m *Machine) encryption() encryption {
	e := encryption{file: m.EncryptionConfig}
	switch {
	case m.APIServer.Manager == distro.Unmanaged:
		e.unknown = errors.New("this machine has no API server")
	case m.LacksEncryption():
	case e.file == "":
		e.unknown = errors.New("the flags of the API server are unknown")
	default:
		raw, err := m.readFile(e.file)
		if err == nil {
			e.config, err = kube.ParseEncryptionConfig(raw)
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			e.unknown = fmt.Errorf("%s: %w", e.file, err)
		}
	}
	return e
}

// EncryptionOf returns the configuration with which the API server of a node will start, or nil if it has none.
// isKnown is false on a machine without an API server, and if the configuration cannot be read.
func EncryptionOf(root machine.Root, n distro.Node) (config *kube.EncryptionConfig, isKnown bool) {
	e := (&Machine{Root: root, Node: n}).encryption()
	return e.config, e.unknown == nil
}

// canReadSource checks that the API server will be able to read the Secrets of a source. It never gets ready otherwise.
func (m *Machine) canReadSource(source Source) precondition {
	return func(ctx context.Context, p *Plan) error {
		if source.Contents == nil || p.Job.IsDone(distro.RestoreData) {
			return nil
		}
		whereIsKey := func(unreadable []apiserver.Sample) string { return source.Contents.whereIsKey(ctx, unreadable) }
		return m.encryption().judge(ctx, p, m.Force, source.Contents.secrets, whereIsKey)
	}
}

// encryptAgain returns the step that follows a restore of Secrets in clear text, on a node that "secrets encrypt" has set up.
func (m *Machine) encryptAgain(source Source) hint.Steps {
	isPlain := func(s apiserver.Sample) bool { return !s.IsEncrypted() }
	if source.Contents == nil || !slices.ContainsFunc(source.Contents.secrets, isPlain) || !encrypt.IsInUse(m.Root, m.Node) {
		return nil
	}
	return hint.Steps{{Where: hint.On(hint.ThisNode), Why: "encrypt the restored Secrets, which are in clear text, as soon as all API servers run", Command: distro.EncryptCommand}}
}

// canReadCluster checks that the API server will be able to read the Secrets of the cluster that the node joins.
func (j *joining) canReadCluster(ctx context.Context, p *Plan) error {
	if j.APIServer.Manager == distro.Unmanaged || j.job.IsDone(distro.SetAside) {
		return nil
	}
	return j.canReadSecretsAt(ctx, p, j.voters)
}

// canReadSecretsAt checks that the API server will be able to read the Secrets that some members serve.
func (m *Machine) canReadSecretsAt(ctx context.Context, p *Plan, members etcd.Config) error {
	secrets, err := m.secretsAt(ctx, members)
	if err != nil {
		p.warn("the encryption of the cluster's Secrets was not checked: %v", err)
		return context.Cause(ctx)
	}
	whereIsKey := func([]apiserver.Sample) string {
		return "copy the encryption configuration from a node whose API server works"
	}
	return m.encryption().judge(ctx, p, m.Force, secrets, whereIsKey)
}

// secretsAt returns samples of the Secrets that some members serve.
func (m *Machine) secretsAt(ctx context.Context, members etcd.Config) (secrets []apiserver.Sample, err error) {
	err = withClient(ctx, members, func(client *clientv3.Client) (err error) {
		secrets, err = apiserver.Samples(ctx, &keyspace.Cluster{Client: client, Timeout: m.Timeout}, m.keyPrefix(""))
		return err
	})
	return secrets, err
}

// judge refuses Secrets that the API server cannot read. whereIsKey returns the step that gets their configuration.
func (e encryption) judge(ctx context.Context, p *Plan, force bool, secrets []apiserver.Sample, whereIsKey func([]apiserver.Sample) string) error {
	unreadable := apiserver.Unreadable(ctx, e.config, secrets)
	if len(unreadable) == 0 {
		e.warnOfPlugins(p, secrets)
		return nil
	}
	needed := apiserver.Providers(unreadable)
	if e.unknown != nil {
		p.warn("Secrets are encrypted with %s; the keys of the API server were not checked, because %v", needed, e.unknown)
		return nil
	}

	problem := "the API server could not read Secrets that are encrypted with " + needed + ": "
	install := "put that file at " + e.file
	switch {
	case e.file == "":
		problem += "it has no --encryption-provider-config"
		install = "give that file to the API server, with --encryption-provider-config and a mount"
	case e.config == nil:
		problem += e.file + " is missing"
	default:
		problem += e.file + " lacks that key, or has another one of that name"
		install = "add its keys to " + e.file
	}
	var next string
	if slices.ContainsFunc(unreadable, apiserver.Sample.IsEncrypted) {
		next = whereIsKey(unreadable) + "\nthen " + install
	} else {
		problem = "the API server could not read Secrets that are not encrypted: " + e.file + " lacks the provider identity"
		next = "add `- identity: {}` as the last provider for Secrets"
	}
	if force {
		p.warn("%s\n%s", problem, next)
		return nil
	}
	return hint.With(refuse("%s", problem), "%s, and run the command again\n--force goes on, but the API server will not get ready", next)
}

// warnOfPlugins names the KMS plugins that some Secrets need, and that do not listen now. They may start with the kubelet.
func (e encryption) warnOfPlugins(p *Plan, secrets []apiserver.Sample) {
	if e.config == nil {
		return
	}
	for _, plugin := range e.config.KMSPlugins() {
		name := kube.Provider{Kind: kube.KMS, KMS: &plugin}.Name()
		isNeeded := slices.ContainsFunc(secrets, func(s apiserver.Sample) bool { return s.Storage.Provider == name })
		if isNeeded && !plugin.SocketExists() {
			p.warn("Secrets are encrypted by the KMS plugin %s, but %s was not found; the API server gets ready only with that plugin",
				output.Printable(plugin.Name), output.Printable(plugin.Endpoint))
		}
	}
}

// whereIsKey says whether the files that were saved with the source have a configuration that opens some Secrets.
func (c *Contents) whereIsKey(ctx context.Context, secrets []apiserver.Sample) string {
	const elsewhere = "get the encryption configuration from another node, or from a backup with --node-files"
	files, err := c.NodeFiles(ctx)
	if err != nil {
		return fmt.Sprintf("the files of the backup may have the key, but cannot be read: %v\n%s", err, elsewhere)
	}
	for _, file := range files {
		for _, config := range kube.EncryptionConfigsIn([]bundle.File{file}) {
			if !slices.ContainsFunc(apiserver.Unreadable(ctx, config, secrets), apiserver.Sample.IsEncrypted) {
				return "the backup has the key in its file /" + output.Printable(file.Name) + "; write its files to a new DIRECTORY:" + hint.Command(c.WriteFiles...)
			}
		}
	}
	return "the source does not have the key; " + elsewhere
}

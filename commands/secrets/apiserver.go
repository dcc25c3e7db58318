package secrets

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/files/regular"
	"github.com/etcdkit/etcdkit/node/encryption"
	"github.com/etcdkit/etcdkit/secrets"
)

var errNoConfig = errors.New("objects are encrypted, but the API server of this node has no --encryption-provider-config, so it cannot read them")

// judgeAPIServer compares the scan of a live cluster with the API server of this node, and changes the next steps.
func judgeAPIServer(ctx context.Context, a *app.App, r *secrets.Report) error {
	node := a.OwnNode(ctx)
	isLive := func(k secrets.KeyUse) bool { return k.Counts[secrets.Live] > 0 }
	ownPrefixes := node.KeyPrefixes
	if ownPrefixes == nil {
		ownPrefixes = []string{"/registry"}
	}
	switch {
	case node.LacksEncryption() && slices.Equal(r.Prefixes, ownPrefixes) && slices.ContainsFunc(r.Keys, isLive):
		r.Next = []secrets.Step{{
			Goal:    "give the API server its encryption configuration back",
			Why:     "find the encryption configuration with these keys, on a control-plane node or in a backup, and check it; a new key cannot read the objects",
			Command: "etcdkit secrets scan --decrypt-check --encryption-config FILE",
		}, {Why: "pass that file to the API server with --encryption-provider-config, mount it into its pod if it has one, and restart it"}}
		if node.Name == distro.Kubeadm {
			r.Next = append(r.Next, secrets.Step{
				Why:     "add both to extraArgs and extraVolumes of apiServer, because an upgrade removes them from the manifest",
				Command: "kubectl -n kube-system edit configmap kubeadm-config",
			})
		}
		return cli.Verdict(errNoConfig)
	case node.EncryptionConfig != "":
		checkLoaded(ctx, a, r)
	}
	return nil
}

// checkLoaded says whether the API server of this node runs with its configuration. The proof is the hash that it reports.
// Without one, as before Kubernetes 1.34, only a start after the last change of the file counts.
func checkLoaded(ctx context.Context, a *app.App, r *secrets.Report) {
	node := a.OwnNode(ctx)
	isLoaded, isBehind := node.HasLoadedEncryption(a.Machine), node.HasUnloadedEncryption(a.Machine)
	reported, _ := encryption.Loaded(ctx, a.Machine, node, a.Global.CommandTimeout) // without an answer, there is no hash
	text, err := regular.ReadFile(a.Machine.Path(node.EncryptionConfig), maxConfigBytes)
	if reported != "" && err == nil {
		isLoaded = reported == fmt.Sprintf("%x", sha256.Sum256(text))
		isBehind = !isLoaded
	}
	if isLoaded && a.Wide() {
		a.Note("%s %s", secrets.Loaded, node.EncryptionConfig)
	}
	if !isBehind {
		return
	}
	a.Warn("the API server of this node has not loaded %s since its last change", node.EncryptionConfig)
	load := secrets.Step{Why: "restart the API server, which has not loaded this configuration; first check that the file has every key in use, and that the other API servers know its first key"}
	switch {
	case slices.ContainsFunc(r.Next, func(s secrets.Step) bool { return strings.HasPrefix(s.Command, distro.EncryptCommand) }):
		return // it waits for the API server, or restarts it
	case reported != "" && node.APIFlags.IsOn("encryption-provider-config-automatic-reload"):
		load.Why = "wait a minute for the API server to reload the file, and scan again; if it does not, its log says why"
	case node.APIServer.Manager != distro.Unmanaged:
		load.Command = distro.RestartCommand
	}
	// The steps without a command correct the file.
	at := slices.IndexFunc(r.Next, func(s secrets.Step) bool { return s.Command != "" })
	if at < 0 {
		at = len(r.Next)
	}
	r.Next = slices.Insert(r.Next, at, load)
}

const maxConfigBytes = 1 << 20

// forMetrics returns the report, in which all encrypted objects count as unreadable if the API server has no keys.
func forMetrics(r *secrets.Report, apiErr error) *secrets.Report {
	if apiErr == nil {
		return r
	}
	counted, encrypted := *r, 0
	for _, k := range r.Keys {
		encrypted += k.Counts[secrets.Live]
	}
	counted.NotOpened = max(r.NotOpened, encrypted)
	return &counted
}

package snapshot

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/node"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/verify"
)

// noteSecrets says whether the Secrets that Kubernetes has encrypted can be opened after a restore. It says the same only once.
func noteSecrets(ctx context.Context, a *app.App, results []*repository.Verification) {
	var said []string
	for _, v := range slices.Backward(results) { // the newest backup first
		if v.Secrets == nil {
			continue
		}
		text, wrong := describeSecrets(v.Secrets)
		if !wrong && v.Secrets.Config != "" {
			text = cmp.Or(describeKeysOfNode(ctx, a, v), text)
		}
		if slices.Contains(said, text) {
			continue
		}
		said = append(said, text)
		if len(results) > 1 {
			text = repository.Label(v.Name) + ": " + text
		}
		if wrong {
			a.Warn("%s", text)
		} else {
			a.Note("%s", text)
		}
	}
}

// describeKeysOfNode returns the note for a node whose API server lacks keys that the tried configuration has, or "".
func describeKeysOfNode(ctx context.Context, a *app.App, v *repository.Verification) string {
	config, isKnown := node.EncryptionOf(a.Machine, a.Global.Node())
	var missing []string
	for _, key := range verify.KeysMissingIn(ctx, config, v) {
		missing = append(missing, describeKey(key))
	}
	if !isKnown || missing == nil {
		return ""
	}
	return "the API server of this node could NOT read the Secrets after a restore, because it lacks these keys: " + strings.Join(missing, ", ") +
		". Before you restore here, add them from " + nameOfConfig(v.Secrets)
}

func describeKey(key repository.SecretKey) string {
	return fmt.Sprintf("%s (%s)", output.Printable(strings.TrimSpace(key.Provider+" "+key.Name)), output.Count(key.Secrets, "Secret"))
}

func nameOfConfig(s *repository.Secrets) string {
	if s.Config == repository.ConfigStored {
		return "the encryption configuration in the backup"
	}
	return "--encryption-config"
}

// judgeSecrets returns a verdict if an encryption configuration has failed to open some Secrets. noteSecrets names their keys.
func judgeSecrets(results []*repository.Verification) error {
	for _, v := range slices.Backward(results) {
		if v.Secrets == nil {
			continue
		}
		if _, wrong := describeSecrets(v.Secrets); wrong {
			err := fmt.Errorf("%s is intact, but the API server could not read all of its Secrets after a restore", repository.Label(v.Name))
			return cli.Verdict(hint.With(err, "find the encryption configuration that has the missing keys, and test it with --encryption-config FILE; "+
				"make sure that the node has it, and save a new backup"))
		}
	}
	return nil
}

// describeSecrets returns the note about encrypted Secrets, and whether a configuration has failed to open some.
func describeSecrets(s *repository.Secrets) (text string, wrong bool) {
	var closed, external []string
	for _, key := range s.Keys {
		name := describeKey(key)
		switch {
		case key.KMS && s.Config != "":
			external = append(external, name)
		case !key.Opens:
			closed = append(closed, name)
		}
	}
	config := nameOfConfig(s)
	switch {
	case s.Config == "":
		return "Kubernetes has encrypted Secrets, and etcdkit has not stored an encryption configuration with the backup. A restore will need these keys: " + strings.Join(closed, ", ") +
			". Test yours with --encryption-config FILE, and save with --node-files", false
	case len(closed) > 0:
		return config + " does NOT open the Secrets that need these keys: " + strings.Join(closed, ", "), true
	case len(external) > 0:
		return "only the key management service can decrypt the Secrets of " + strings.Join(external, ", ") + "; a restore will need it", false
	}
	return "Secrets will be readable after a restore: " + config + " has their keys", false
}

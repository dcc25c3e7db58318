package sources

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strings"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/files/text"
	"github.com/etcdkit/etcdkit/internal/kube"
)

// ErrConfigUnreadable means that the encryption configuration of this node exists but
// cannot be read.
var ErrConfigUnreadable = errors.New("cannot read the API server's encryption configuration")

// ReadEncryptionConfig reads the file of --encryption-config.
func ReadEncryptionConfig(a *app.App, name string) (*kube.EncryptionConfig, error) {
	raw, err := a.ReadFile(name, maxConfigSize)
	if err != nil {
		return nil, fmt.Errorf("--encryption-config: %w", err)
	}
	return parseEncryptionConfig(io.NopCloser(bytes.NewReader(raw)), name)
}

// FoundEncryptionConfig reads the file that the API server of this node uses. It
// returns nil if there is none.
func FoundEncryptionConfig(a *app.App, found distro.Node) (*kube.EncryptionConfig, error) {
	name := found.EncryptionConfig
	if name == "" {
		return nil, nil
	}
	file, err := a.Machine.Open(strings.TrimPrefix(name, "/"))
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrConfigUnreadable, err)
	}
	a.Note("found the API server's encryption configuration: %s", name)
	config, err := parseEncryptionConfig(file, name)
	if err == nil {
		config.PathOnNode = name
	}
	return config, err
}

func parseEncryptionConfig(file io.ReadCloser, name string) (*kube.EncryptionConfig, error) {
	data, err := io.ReadAll(io.LimitReader(file, maxConfigSize+1))
	if len(data) > maxConfigSize {
		err = &fs.PathError{Op: "read", Path: name, Err: fmt.Errorf("the file is larger than %d bytes", maxConfigSize)}
	}
	if err := errors.Join(err, file.Close()); err != nil {
		return nil, fmt.Errorf("--encryption-config: %w", err)
	}
	c, err := kube.ParseEncryptionConfig(data)
	if err != nil {
		return nil, text.Fault(fmt.Errorf("--encryption-config %s: %w", name, err))
	}
	return c, nil
}

// NodeOf returns this node if the source is its data directory, or its running cluster.
func NodeOf(ctx context.Context, a *app.App, source string) (distro.Node, error) {
	if source == "" {
		_, err := a.Settings()
		return a.OwnNode(ctx), err
	}
	return a.Global.NodeAt(source), nil
}

// Plugins are connections to key management plugins. Only they know which key is
// current, and only they can decrypt.
type Plugins struct {
	ByName  map[string]*kube.Plugin
	Current map[string]string // IDs of the current keys
}

// DialPlugins connects to the plugins of a configuration whose sockets exist. A plugin
// that fails is a warning.
func DialPlugins(ctx context.Context, a *app.App, config *kube.EncryptionConfig) *Plugins {
	all := &Plugins{ByName: make(map[string]*kube.Plugin), Current: make(map[string]string)}
	for _, cfg := range config.KMSPlugins() {
		name := kube.Provider{KMS: &cfg}.Name()
		if !cfg.SocketExists() {
			continue
		}
		p, keyID, err := kube.DialPlugin(ctx, cfg)
		if err != nil {
			a.Warn("%v", err)
			continue
		}
		all.ByName[name] = p
		if keyID != "" {
			all.Current[name] = keyID
		}
	}
	return all
}

// Close closes the connections.
func (p *Plugins) Close() error {
	var errs []error
	for _, one := range p.ByName {
		errs = append(errs, one.Close())
	}
	return errors.Join(errs...)
}

// maxConfigSize bounds an EncryptionConfiguration file.
const maxConfigSize = 1 << 20

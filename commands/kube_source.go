package commands

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/etcdkit/etcdkit/commands/app"
	"github.com/etcdkit/etcdkit/commands/utl"
	"github.com/etcdkit/etcdkit/internal/cli"
	"github.com/etcdkit/etcdkit/internal/config"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/keyspace"
	"github.com/etcdkit/etcdkit/internal/kube"
	"github.com/etcdkit/etcdkit/internal/progress"
	"github.com/etcdkit/etcdkit/objects"
)

// errNotKubernetes means that a source has no objects of Kubernetes.
var errNotKubernetes = errors.New("no Kubernetes objects found")

// noObjects returns errNotKubernetes with its exit code and the next step.
func noObjects() error {
	return cli.CannotTell(hint.With(errNotKubernetes, "if Kubernetes uses another prefix, set it with --etcd-prefix"))
}

// kubeFlags are the flags of commands that read Kubernetes' objects from a source.
type kubeFlags struct {
	sourceFlags
	from     string
	prefixes []string
	config   string
	expected []keyspace.Range // that will probably be read
}

// bind adds the flags to cmd. from is false for a command that takes its sources as
// arguments.
func (f *kubeFlags) bind(cmd *cobra.Command, from bool) {
	f.sourceFlags.bind(cmd)
	f.bindTimeout(cmd)
	f.bindConsistency(cmd)
	fs := cmd.Flags()
	if from {
		fs.StringVar(&f.from, "from", "", "read this SOURCE instead of the live cluster: a file, a data directory, or a backup")
		config.Filled(fs, "from")
	}
	fs.Int64Var(&f.revision, "rev", 0, "read the objects at this revision (default the latest revision)")
	fs.StringSliceVar(&f.prefixes, "etcd-prefix", nil, "etcd prefix of the Kubernetes objects, such as /registry (default found from the keys)")
	bindEncryptionConfig(cmd, &f.config)
}

func bindEncryptionConfig(cmd *cobra.Command, config *string) {
	cmd.Flags().StringVar(config, "encryption-config", "", "EncryptionConfiguration file of the API server, to decrypt objects; auto for the one of this node")
}

// kubeSource is an open source of Kubernetes' objects.
type kubeSource struct {
	*openKeys
	*objects.Reader
}

// openObjects opens a source; "" is the live cluster. The caller closes it.
func (f *kubeFlags) openObjects(ctx context.Context, a *app.App, source string) (_ *kubeSource, err error) {
	if f.revision < 0 {
		return nil, cli.Usagef("--rev %d: a revision cannot be negative", f.revision)
	}
	keys, err := f.keys(ctx, a, source, progress.Discard)
	if err != nil {
		return nil, err
	}
	s := &kubeSource{openKeys: keys, Reader: &objects.Reader{Keys: keys.Source, Revision: f.revision}}
	defer func() {
		if err != nil {
			err = errors.Join(err, s.Close())
		}
	}()
	opener, closeOpener, err := openerOf(ctx, a, f.config, source)
	if err != nil {
		return nil, err
	}
	closeKeys := s.Close
	s.Opener, s.Close = opener, func() error { return errors.Join(closeOpener(), closeKeys()) }
	if s.Prefixes = etcdPrefixes(f.prefixes); len(s.Prefixes) > 0 {
		return s, nil
	}
	if file, ok := keys.Source.(*keyspace.File); ok {
		file.Expected = f.expected
	}
	found, unjudged, err := keys.Kubernetes(ctx)
	if err != nil {
		return nil, adviseScan(err)
	}
	if len(found) == 0 {
		return nil, noObjects()
	}
	if unjudged != "" {
		a.Warn("objects may be missing: %s", unjudged)
	}
	s.Prefixes = found
	return s, nil
}

// etcdPrefixes returns prefixes in the form that the API server gives them, or nil.
func etcdPrefixes(prefixes []string) (all []string) {
	for _, p := range prefixes {
		all = append(all, strings.TrimSuffix(path.Join("/", p), "/"))
	}
	return all
}

// with opens a source, calls fn with it, and closes it.
func (f *kubeFlags) with(ctx context.Context, a *app.App, source string, fn func(*kubeSource) error) error {
	s, err := f.openObjects(ctx, a, source)
	if err != nil {
		return judgeOpening(source, err)
	}
	err = fn(s)
	if err == nil && s.File != nil {
		utl.NoteLog(ctx, a, s.File)
	}
	return judgeSource(errors.Join(err, s.Close()))
}

// judgeOpening gives an error of opening a source its exit code. A SOURCE that cannot be opened
// has no verdict, unless it is damaged; the live cluster is not judged.
func judgeOpening(source string, err error) error {
	if err = judgeSource(err); source == "" {
		return err
	}
	return unreachable(err)
}

// adviseMissing adds a hint to an error if a selected object or its namespace does not exist:
// until when it existed, or a similar name.
func (s *kubeSource) adviseMissing(ctx context.Context, err error) error {
	missing, ok := errors.AsType[*objects.MissingError](err)
	if !ok {
		return err
	}
	deleted, whole, historyErr := s.LastWhole(ctx, missing.Selection)
	switch {
	case historyErr != nil:
		return err
	case whole > 0:
		return hint.With(err, "deleted at revision %d; to read it as it was before, add --rev %d", deleted, whole)
	case deleted > 0:
		return hint.With(err, "deleted at revision %d; older revisions are compacted, so read a backup with --from", deleted)
	}
	siblings, names := missing.Selection, []string(nil)
	siblings.Name, siblings.KeysOnly = "", true
	if siblings.Key != "" {
		return err
	}
	if found := s.elsewhere(ctx, missing.Selection); found != "" {
		return hint.With(err, "%s", found)
	}
	_, _ = s.Each(ctx, siblings, func(i *objects.Item) error { // offers what can be read
		names = append(names, i.ShownName())
		return nil
	})
	if nearest := config.Nearest(missing.Selection.Name, names); nearest != "" {
		return hint.With(err, "did you mean %s?", nearest)
	}
	for _, name := range names {
		if strings.HasPrefix(name, missing.Selection.Name+"-") { // a generated name, such as that of a Pod
			return hint.With(err, "did you mean %s? For a deleted object, name a backup with --from", name)
		}
	}
	return hint.With(err, "if it existed before, it may be in a backup: name one with --from")
}

// elsewhere says in which other namespaces an object of this name exists, or returns "".
func (s *kubeSource) elsewhere(ctx context.Context, missing objects.Selection) string {
	if missing.Name == "" || missing.Namespace == "" || !missing.Resource.Namespaced {
		return ""
	}
	var found []string
	missing.Namespace, missing.KeysOnly = "", true
	_, _ = s.Each(ctx, missing, func(i *objects.Item) error { // offers what can be read
		found = append(found, i.Namespace)
		return nil
	})
	found = slices.Compact(found)
	const most = 5
	switch n := len(found); {
	case n == 0:
		return ""
	case n == 1:
		return "it exists in namespace " + found[0] + ": add -n " + found[0]
	case n > most:
		return fmt.Sprintf("it exists in %d namespaces; list them with -A", n)
	}
	return "it exists in the namespaces " + strings.Join(found, ", ") + ": select one with -n"
}

// judgeSource gives an error about a source its exit code.
func judgeSource(err error) error {
	err = app.Unread(err)
	switch {
	case errors.Is(err, keyspace.ErrCompacted):
		return cli.Usage(hint.With(err, "etcd keeps only the last minutes of the history of Kubernetes; read an older state from a backup"))
	case errors.Is(err, keyspace.ErrFuture):
		return cli.Usage(hint.With(err, "without a revision, the newest one is read"))
	}
	return utl.Judged(err)
}

// openerOf returns what decrypts the values of a source, or nil if --encryption-config has
// no value. The caller calls done at the end.
func openerOf(ctx context.Context, a *app.App, config, source string) (opener objects.Opener, done func() error, err error) {
	if config == "" {
		return nil, func() error { return nil }, nil
	}
	parsed, err := encryptionConfigOf(a, config, source)
	if err != nil {
		return nil, nil, cli.Usage(err)
	}
	p := dialPlugins(ctx, a, parsed)
	return kube.NewOpener(parsed, p.byName), p.close, nil
}

// encryptionConfigOf reads the configuration that --encryption-config names.
func encryptionConfigOf(a *app.App, config, source string) (*kube.EncryptionConfig, error) {
	if config != "auto" {
		return readEncryptionConfig(a, config)
	}
	node, found, err := nodeOf(a, source)
	if err != nil {
		return nil, err
	}
	parsed, err := foundEncryptionConfig(a, node, found)
	if err == nil && parsed == nil {
		err = errors.New("--encryption-config auto: found no encryption configuration on this node")
	}
	return parsed, err
}

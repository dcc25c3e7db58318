package sources

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/settings"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/keyspace"
	"github.com/etcdkit/etcdkit/internal/kube"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/objects"
	"github.com/etcdkit/etcdkit/secrets"
)

// ErrNotKubernetes means that a source has no objects of Kubernetes.
var ErrNotKubernetes = errors.New("no Kubernetes objects found")

// NoObjects returns ErrNotKubernetes with its exit code and the next step.
func NoObjects() error {
	return cli.CannotTell(hint.With(ErrNotKubernetes, "if Kubernetes uses another prefix, set it with --etcd-prefix"))
}

// KubeFlags are the flags of commands that read Kubernetes' objects from a source.
type KubeFlags struct {
	Flags
	From     string
	Prefixes []string
	Config   string
	Expected []keyspace.Range // that will probably be read
	// NeedsSecrets means that the user has asked for the values of Secrets, so a configuration is searched without the flag.
	NeedsSecrets bool

	found    foundConfigs
	isPrompt bool // a shell waits for completions, so the search for prefixes has a budget
}

// Bind adds the flags to cmd. from is false for a command that takes its sources as
// arguments.
func (f *KubeFlags) Bind(cmd *cobra.Command, from bool) {
	f.Flags.Bind(cmd)
	f.BindTimeout(cmd)
	f.BindConsistency(cmd)
	fs := cmd.Flags()
	if from {
		fs.StringVar(&f.From, "from", "", "read this SOURCE instead of the live cluster: a file, a data directory, or a backup")
		settings.Filled(fs, "from")
	}
	fs.Int64Var(&f.Revision, "rev", 0, "read the objects at this revision (default the latest revision)")
	fs.StringSliceVar(&f.Prefixes, "etcd-prefix", nil, "etcd prefix of the Kubernetes objects, such as /registry (default found from the keys)")
	BindEncryptionConfig(cmd, &f.Config)
}

// KubeFlagsOf returns those flags of any command that are needed to list a source for completion.
func KubeFlagsOf(cmd *cobra.Command) *KubeFlags {
	fs, f := cmd.Flags(), &KubeFlags{isPrompt: true}
	f.RepoFlags = RepoFlags{FlagSet: fs, cmd: cmd, used: append(accessSettings(), "trust", "identity"), onlyReads: true}
	// A flag that the command lacks stays zero.
	f.Revision, _ = fs.GetInt64("rev")
	f.Prefixes, _ = fs.GetStringSlice("etcd-prefix")
	f.Scratch, _ = fs.GetString("scratch")
	f.Consistency, _ = fs.GetString("consistency")
	return f
}

// BindEncryptionConfig defines the flag for the keys that decrypt objects.
func BindEncryptionConfig(cmd *cobra.Command, config *string) {
	cmd.Flags().StringVar(config, "encryption-config", "", "EncryptionConfiguration file of the API server, to decrypt objects; auto to find it")
}

// Objects is an open source of Kubernetes' objects.
type Objects struct {
	*Keyspace
	*objects.Reader
}

// OpenObjects opens a source; "" is the live cluster. The caller closes it.
func (f *KubeFlags) OpenObjects(ctx context.Context, a *app.App, text string) (*Objects, error) {
	source, err := f.Resolve(ctx, a, text, Databases|Live)
	if err != nil {
		return nil, err
	}
	return f.ObjectsOf(ctx, a, source)
}

// ObjectsOf is OpenObjects for a resolved source.
func (f *KubeFlags) ObjectsOf(ctx context.Context, a *app.App, source *Source) (_ *Objects, err error) {
	if f.Revision < 0 {
		return nil, cli.Usagef("--rev %d: a revision cannot be negative", f.Revision)
	}
	keys, err := f.KeysOf(ctx, a, source)
	if err != nil {
		return nil, err
	}
	if keys.Live != nil {
		keys.Live.Pin(0)
	}
	s := &Objects{Keyspace: keys, Reader: &objects.Reader{Keys: keys.Source, Revision: f.Revision}}
	defer func() {
		if err != nil {
			err = errors.Join(err, s.Close())
		}
	}()
	opener, closeOpener, err := f.Opener(ctx, a)
	if err != nil {
		return nil, err
	}
	closeKeys := s.Close
	s.Opener, s.Close = opener, func() error { return errors.Join(closeOpener(), closeKeys()) }
	s.Prefixes = EtcdPrefixes(f.Prefixes)
	if len(s.Prefixes) > 0 {
		return s, nil
	}
	if file, ok := keys.Source.(*keyspace.File); ok {
		file.Expected = f.Expected
	}
	if f.isPrompt && keys.Live != nil {
		s.Prefixes, _, err = keys.Live.GuessKubernetes(ctx)
	} else {
		s.Prefixes, err = FindPrefixes(ctx, a, keys)
	}
	if err != nil {
		return nil, err
	}
	return s, nil
}

// FindPrefixes returns the etcd prefixes that the API server of this node names, or else all that Kubernetes has. It
// returns an error if it finds none. It is for commands with --etcd-prefix.
func FindPrefixes(ctx context.Context, a *app.App, keys *Keyspace) ([]string, error) {
	if live := keys.Live; live != nil {
		named, err := kube.PrefixesInUse(ctx, live, EtcdPrefixes(live.Likely)) // the endpoints may be those of another cluster
		if err != nil {
			return nil, fmt.Errorf("find the Kubernetes prefixes: %w", err)
		}
		if len(named) > 0 {
			a.Note("reading %s/, as the API server of this node does; for another control plane, add --etcd-prefix", output.Printable(strings.Join(named, "/ and ")))
			return named, nil
		}
	}
	found, incomplete, err := keys.Kubernetes(ctx)
	switch {
	case err != nil:
		return nil, AdviseScan(err)
	case len(found) == 0 && incomplete != "": // not ErrNotKubernetes, which callers take for an answer
		return nil, cli.CannotTell(hint.With(fmt.Errorf("cannot find the Kubernetes prefix: %s", output.Printable(incomplete)), "set it with --etcd-prefix"))
	case len(found) == 0:
		return nil, NoObjects()
	case incomplete != "":
		a.Warn("Kubernetes may have more prefixes: %s", output.Printable(incomplete))
	}
	return found, nil
}

// EtcdPrefixes returns prefixes in the form that the API server gives them, or nil.
func EtcdPrefixes(prefixes []string) (all []string) {
	for _, p := range prefixes {
		all = append(all, strings.TrimSuffix(path.Join("/", p), "/"))
	}
	return all
}

// With opens a source, calls fn with it, and closes it.
func (f *KubeFlags) With(ctx context.Context, a *app.App, source string, fn func(*Objects) error) error {
	s, err := f.OpenObjects(ctx, a, source)
	if err != nil {
		return JudgeOpening(source, err)
	}
	err = fn(s)
	if err == nil && s.File != nil {
		NoteLog(ctx, a, s.File)
	}
	return JudgeSource(errors.Join(err, s.Close()))
}

// JudgeOpening gives an error of opening a source its exit code. A SOURCE that cannot be opened
// has no verdict, unless it is damaged; the live cluster is not judged.
func JudgeOpening(source string, err error) error {
	if err = JudgeSource(err); source == "" {
		return err
	}
	return Unreachable(err)
}

// AdviseMissing adds a hint to an error if a selected object or its namespace does not exist:
// until when it existed, or a similar name.
func (s *Objects) AdviseMissing(ctx context.Context, err error) error {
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
	if found := s.Elsewhere(ctx, missing.Selection); found != "" {
		return hint.With(err, "%s", found)
	}
	_, _ = s.Each(ctx, siblings, func(i *objects.Item) error { // offers what can be read
		names = append(names, i.ShownName())
		return nil
	})
	if nearest := hint.Nearest(missing.Selection.Name, names); nearest != "" {
		return hint.With(err, "did you mean %s?", nearest)
	}
	for _, name := range names {
		if strings.HasPrefix(name, missing.Selection.Name+"-") { // a generated name, such as that of a Pod
			return hint.With(err, "did you mean %s? For a deleted object, name a backup with --from", name)
		}
	}
	return hint.With(err, "if it existed before, it may be in a backup: name one with --from")
}

// Elsewhere says in which other namespaces an object of this name exists, or returns "".
func (s *Objects) Elsewhere(ctx context.Context, missing objects.Selection) string {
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

// JudgeSource gives an error about a source its exit code.
func JudgeSource(err error) error {
	err = app.Unread(err)
	switch {
	case errors.Is(err, keyspace.ErrCompacted):
		return cli.Usage(hint.With(err, "etcd keeps only the last minutes of the history of Kubernetes; read an older state from a backup"))
	case errors.Is(err, keyspace.ErrFuture):
		return cli.Usage(hint.With(err, "without a revision, the newest one is read"))
	}
	return Judged(err)
}

// Names returns the names of the selected objects that it finds in time.
func (s *Objects) Names(ctx context.Context, selection objects.Selection) (names []string) {
	selection.KeysOnly = true
	_, _ = s.Each(ctx, selection, func(i *objects.Item) error {
		names = append(names, i.ShownName())
		return nil
	})
	return names
}

// IsEncrypted reports whether an object could not be read because it is encrypted.
func IsEncrypted(err error) bool {
	_, encrypted := errors.AsType[*objects.EncryptedError](err)
	return encrypted
}

// AdviseEncrypted adds a hint to an error about values of which some are encrypted.
func AdviseEncrypted(err error, encrypted bool, config string) error {
	switch {
	case !encrypted:
		return err
	case config == "":
		return hint.With(err, "to decrypt them, add --encryption-config FILE with the EncryptionConfiguration of the API server; on a control plane node, or for a backup with its files, use --encryption-config auto")
	}
	return hint.With(err, "the keys in --encryption-config do not fit: use the configuration with which the API server wrote the objects")
}

// AdviseResource adds a hint if a resource is unknown or ambiguous.
func AdviseResource(err error) error {
	if errors.Is(err, objects.ErrAmbiguous) {
		return cli.Usage(err)
	}
	unknown, ok := errors.AsType[*objects.UnknownResourceError](err)
	if !ok {
		return err
	}
	next := "resources with objects: " + strings.Join(unknown.Present, ", ")
	if similar := hint.Suggestion(unknown.Name, unknown.Known, ""); similar != "" {
		next = similar + " " + next
	}
	return cli.Usage(hint.With(err, "%s", next))
}

// AdviseScan adds a hint if the scan found no Kubernetes objects.
func AdviseScan(err error) error {
	if errors.Is(err, rpctypes.ErrPermissionDenied) {
		return hint.With(err, "this user cannot read all keys; use --etcd-prefix with a prefix that it can read, such as /registry")
	}
	if errors.Is(err, secrets.ErrNotKubernetes) {
		return hint.With(err, "if Kubernetes uses another prefix, set it with --etcd-prefix")
	}
	return err
}

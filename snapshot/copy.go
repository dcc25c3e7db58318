package snapshot

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output/progress"
	"github.com/etcdkit/etcdkit/snapshot/internal/stream"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

// CopyOptions selects the backups to copy from one repository to another.
type CopyOptions struct {
	Cluster  string   // "" means all clusters
	Names    []string // names of backups, or latest; empty means all backups
	Progress progress.Func
	// RefuseClearText leaves out the backups with which clear text would begin in the target, and returns ErrClearText.
	RefuseClearText bool
}

// CopiedBackup is the result for one backup.
type CopiedBackup struct {
	Name       string `json:"name"`
	Copied     bool   `json:"copied"` // false if it already existed or was not copied
	ServerSide bool   `json:"serverSide"`
	Bytes      int64  `json:"bytes"`
	Problem    string `json:"problem"` // why it was not copied
}

// ErrNotCopied means that a backup could not be read.
var ErrNotCopied = errors.New("not all backups were copied")

// CopyBackups copies backups from one repository to another, the data first and the
// manifest last. It compares the data with the manifest while it copies. It skips backups
// that already exist. Unusable backups are skipped too, and so are those of a cluster
// whose log has another history in the copy, unless opts names them.
func CopyBackups(ctx context.Context, from, to store.Store, opts CopyOptions) ([]CopiedBackup, error) {
	if opts.Progress == nil {
		opts.Progress = progress.Discard
	}
	source, err := repository.ReadListing(ctx, from, opts.Cluster)
	if err != nil {
		return nil, err
	}
	wanted, err := chooseAll(ctx, source, opts)
	if err != nil {
		return nil, err
	}
	target, err := repository.ReadListing(ctx, to, "")
	if err != nil {
		return nil, err
	}
	var failed []error
	if len(opts.Names) == 0 {
		wanted, failed = withoutOtherHistories(ctx, source, target, wanted)
	}
	have, err := completeBackups(ctx, target, wanted)
	if err != nil {
		return nil, err
	}
	if opts.RefuseClearText {
		var refused []error
		wanted, refused = withoutNewClearText(ctx, source, target, wanted, have, len(opts.Names) == 0)
		failed = append(failed, refused...)
	}
	copied := make([]CopiedBackup, len(wanted))
	done := 0
	for i, b := range slices.Backward(wanted) { // the newest backup is the most important one
		c := &copied[i]
		*c = CopiedBackup{Name: b.Name, Bytes: b.StoredBytes}
		switch {
		case b.Problem != "" && len(opts.Names) == 0:
			c.Problem = b.Problem
			if b.Unreadable {
				failed = append(failed, fmt.Errorf("%w: %s: %s", ErrNotCopied, b.Name, b.Problem))
			}
		case have[b.Name] == nil || (b.IsSigned() && !have[b.Name].IsSigned()) || lacksFiles(target, b):
			c.ServerSide, err = copyBackup(ctx, from, to, b, have[b.Name] != nil)
			if err != nil {
				c.Problem = err.Error()
				failed = append(failed, fmt.Errorf("copy backup %s: %w", b.Name, err))
			}
			if ctx.Err() != nil || errors.Is(err, store.ErrUnreachable) {
				return copied[i:], errors.Join(failed...) // the others would fail too
			}
			c.Copied = err == nil
		}
		done++
		opts.Progress(int64(done), int64(len(wanted)))
	}
	return copied, errors.Join(failed...)
}

// withoutNewClearText removes the backups with which clear text would begin in the target, and returns the refusals. With
// logs, it also refuses a log without encryption. have are the backups that the target already has.
func withoutNewClearText(ctx context.Context, source, target *repository.Listing, wanted []*repository.Backup, have map[string]*repository.Backup, logs bool) (
	_ []*repository.Backup, refused []error,
) {
	for _, cluster := range repository.Clusters(wanted) {
		isNewClearText := func(b *repository.Backup) bool {
			return b.ClusterID == cluster && b.Problem == "" && !b.Encrypted() && have[b.Name] == nil
		}
		var newest *repository.Backup
		for _, b := range wanted {
			if isNewClearText(b) {
				newest = b
			}
		}
		if newest == nil && (!logs || !hasNewClearLog(ctx, source, target, cluster)) {
			continue
		}
		err := precedentIn(ctx, target, cluster).check(target.Repo, func() (bool, error) {
			if newest == nil {
				return false, errors.New("the change log has no unencrypted backup")
			}
			return backupHasSecrets(ctx, source.Repo, newest)
		})
		if err == nil {
			continue
		}
		if !errors.Is(err, ErrClearText) { // the other backups are copied all the same
			err = fmt.Errorf("%w: %w", ErrClearText, hint.Without(err))
		}
		wanted, refused = slices.DeleteFunc(wanted, isNewClearText), append(refused, fmt.Errorf("cluster %s: %w", cluster, err))
	}
	return wanted, refused
}

// chooseAll returns the backups that opts names, or all backups.
func chooseAll(ctx context.Context, l *repository.Listing, opts CopyOptions) ([]*repository.Backup, error) {
	l.Brief = true
	if len(opts.Names) == 0 {
		return l.Backups(ctx)
	}
	var chosen []*repository.Backup
	for _, name := range opts.Names {
		b, _, err := l.Choose(ctx, repository.Choice{Cluster: opts.Cluster, Name: name})
		if err != nil {
			return nil, err
		}
		chosen = append(chosen, b)
	}
	return chosen, nil
}

// completeBackups returns, by name, the wanted backups that a repository already has and that
// have no problem.
func completeBackups(ctx context.Context, l *repository.Listing, wanted []*repository.Backup) (map[string]*repository.Backup, error) {
	l.Brief = true
	names := map[string]bool{}
	for _, b := range wanted {
		names[b.Name] = true
	}
	there, err := l.Read(ctx, slices.DeleteFunc(l.Manifests, func(o repository.Object) bool { return !names[o.Base] }))
	have := map[string]*repository.Backup{}
	for _, b := range there {
		if b.Problem == "" {
			have[b.Name] = b
		}
	}
	return have, err
}

// lacksFiles reports whether a repository lacks the included files of a backup, as after a copy by an earlier release.
func lacksFiles(l *repository.Listing, b *repository.Backup) bool {
	return b.Files != nil && l.Files[b.FilesKey()].Size != b.Files.StoredBytes
}

// copyFiles copies the included files of a backup, if it has any.
func copyFiles(ctx context.Context, from, to store.Store, b *repository.Backup) error {
	if b.Files == nil {
		return nil
	}
	_, err := store.Copy(ctx, from, to, b.FilesKey(), expect(b.Files.StoredBytes, b.Files.StoredSHA256))
	if err == nil {
		err = confirmStored(ctx, to, []string{b.FilesKey()}, b.Files.StoredBytes)
		if errors.Is(err, store.ErrDenied) { // the credentials may only permit writing
			return nil
		}
	}
	if err != nil {
		return fmt.Errorf("only the snapshot was copied, without its files: %w", err)
	}
	return nil
}

func copyBackup(ctx context.Context, from, to store.Store, b *repository.Backup, hasData bool) (serverSide bool, err error) {
	if b.Problem != "" {
		return false, fmt.Errorf("%w: %s", stream.ErrIncomplete, b.Problem)
	}
	from, to = repository.WithoutSigning(from), repository.WithoutSigning(to) // signatures are copied unchanged
	if !hasData {
		serverSide, err = store.Copy(ctx, from, to, b.Key(b.Data), expect(b.StoredBytes, b.StoredSHA256))
		if err != nil {
			return serverSide, err
		}
	}
	filesErr := copyFiles(ctx, from, to, b) // the snapshot is useful without them
	small := b.Described()
	for _, key := range small {
		if _, err := store.Copy(ctx, from, to, key, nil); err != nil {
			return serverSide, err
		}
	}
	err = confirmStored(ctx, to, append([]string{b.Key(b.Data)}, small...), b.StoredBytes)
	if errors.Is(err, store.ErrDenied) { // the credentials may only permit writing
		err = nil
	}
	return serverSide, cmp.Or(err, filesErr)
}

// expecting is a reader that ends with io.EOF only if the data matches the manifest.
type expecting struct {
	*stream.Counted
	size int64
	sum  string
}

// expect returns a check for store.Copy.
func expect(size int64, sum string) func(io.Reader) io.Reader {
	return func(r io.Reader) io.Reader { return &expecting{stream.NewCounted(r), size, sum} }
}

func (e *expecting) Read(p []byte) (int, error) {
	n, err := e.Counted.Read(p)
	if err == io.EOF && (e.N != e.size || e.Sum() != e.sum) { //nolint:errorlint // only the bare EOF is an end
		return n, fmt.Errorf("%w: the data differs from its manifest", stream.ErrIncomplete)
	}
	return n, err
}

package snapshot

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output/progress"
	"github.com/etcdkit/etcdkit/snapshot/internal/stream"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/retention"
	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/snapshot/timeline"
)

// CopyOptions selects the backups to copy from one repository to another.
type CopyOptions struct {
	Cluster  string   // "" means all clusters
	Names    []string // names of backups, or latest; empty means all backups
	Progress progress.Func
	// RefuseClearText leaves out the backups with which clear text would begin in the target, and returns ErrClearText.
	RefuseClearText bool
	// Keep are the retention rules of the target. Without Names, an older backup that they would delete at once is left out.
	Keep retention.Policy
	Now  func() time.Time // only needed with Keep
}

// CopiedBackup is the result for one backup.
type CopiedBackup struct {
	Name       string `json:"name"`
	Copied     bool   `json:"copied"`            // false if it already existed or was not copied
	NotKept    bool   `json:"notKept,omitempty"` // it was skipped, because the retention rules of the target do not keep it
	ServerSide bool   `json:"serverSide"`
	Bytes      int64  `json:"bytes"`
	Problem    string `json:"problem"` // why it was not copied
	Incomplete bool   `json:"-"`       // the problem is a fault of the backup itself
}

// ErrNotCopied means that a backup could not be read.
var ErrNotCopied = errors.New("not all backups were copied")

// CopyBackups copies backups from one repository to another, the data first and the
// manifest last. It compares the data with the manifest while it copies. It skips backups
// that already exist. Unusable backups are skipped too, and so are those of a cluster
// whose log has another history in the copy, unless opts names them.
func CopyBackups(ctx context.Context, from, to store.Store, opts CopyOptions) ([]CopiedBackup, error) {
	c := &copier{CopyOptions: opts}
	results, err := c.run(ctx, from, to)
	copied := map[string]CopiedBackup{}
	for _, r := range results {
		if r.Copied {
			copied[r.Name] = r
		}
	}
	lacksWanted := slices.ContainsFunc(c.plan.Wanted, func(name string) bool { return !copied[name].Copied })
	if !lacksWanted || len(c.plan.Unwanted) == 0 || EndsCopy(ctx, err) {
		return results, err
	}
	// A backup that was left out may have to take the place of one that could not be copied.
	opts.Keep = retention.Policy{}
	results, err = (&copier{CopyOptions: opts}).run(ctx, from, to)
	for i, r := range results {
		results[i] = cmp.Or(copied[r.Name], r)
	}
	return results, err
}

// EndsCopy reports whether the other backups and the logs would fail too.
func EndsCopy(ctx context.Context, err error) bool {
	return ctx.Err() != nil || store.IsDown(err) || store.IsFull(err)
}

// copier makes one pass over the backups.
type copier struct {
	CopyOptions
	source, target *repository.Listing
	plan           retention.CopyPlan
	have           map[string]*repository.Backup // that the target has without a problem, by name
}

func (c *copier) run(ctx context.Context, from, to store.Store) (_ []CopiedBackup, err error) {
	c.source, err = repository.ReadListing(ctx, from, c.Cluster)
	if err != nil {
		return nil, err
	}
	c.source.Brief = true
	wanted, err := c.chooseNamed(ctx)
	if err != nil {
		return nil, err
	}
	c.target, err = repository.ReadListing(ctx, to, "")
	if err != nil {
		return nil, err
	}
	c.target.Brief = true
	var failed []error
	if len(c.Names) == 0 {
		wanted, err = c.chooseAll(ctx)
		if err != nil {
			return nil, err
		}
		wanted, failed = withoutOtherHistories(ctx, c.source, c.target, wanted)
		if err := errors.Join(failed...); store.IsDown(err) {
			return nil, err
		}
	}
	c.have, err = completeBackups(ctx, c.target, wanted)
	if err != nil {
		return nil, err
	}
	if c.RefuseClearText {
		var refused []error
		wanted, refused = c.withoutNewClearText(ctx, wanted)
		failed = append(failed, refused...)
	}
	results, errs := c.copyEach(ctx, wanted)
	return results, errors.Join(append(failed, repository.JoinByCause(errs))...)
}

// copyEach copies backups side by side. The newest one is the most important, so it goes first, and alone. There is no result
// for a backup that was not reached.
func (c *copier) copyEach(ctx context.Context, wanted []*repository.Backup) ([]CopiedBackup, []error) {
	results, errs := make([]CopiedBackup, len(wanted)), make([]error, len(wanted))
	const mostParts = store.DefaultParallel + 1 // that one upload holds in memory
	parts := semaphore.NewWeighted(2 * mostParts)
	var mu sync.Mutex
	done := 0
	_ = store.Each(len(wanted), func(nth int) error { // the errors are in errs
		i := len(wanted) - 1 - nth
		held := min(1+wanted[i].StoredBytes/store.MinPartSize, mostParts)
		if err := parts.Acquire(ctx, held); err != nil {
			errs[nth] = context.Cause(ctx)
			return err
		}
		defer parts.Release(held)
		results[i], errs[nth] = c.copyOne(ctx, wanted[i])
		if EndsCopy(ctx, errs[nth]) {
			return cmp.Or(errs[nth], ctx.Err())
		}
		mu.Lock()
		defer mu.Unlock()
		done++
		if c.Progress != nil {
			c.Progress(int64(done), int64(len(wanted)))
		}
		return nil
	})
	if i := slices.IndexFunc(errs, func(err error) bool { return err != nil && EndsCopy(ctx, err) && !errors.Is(err, ErrNotCopied) }); i >= 0 {
		errs = append(slices.DeleteFunc(errs[:i:i], store.IsTransient), errs[i]) // the others have the same cause
	}
	return slices.DeleteFunc(results, func(r CopiedBackup) bool { return r.Name == "" }), errs
}

// copyOne copies what the target lacks of a backup.
func (c *copier) copyOne(ctx context.Context, b *repository.Backup) (r CopiedBackup, err error) {
	r = CopiedBackup{Name: b.Name, Bytes: b.StoredBytes}
	switch there := c.have[b.Name]; {
	case c.plan.Unwanted[b.Name] != nil:
		r.NotKept = true
	case b.Problem != "" && len(c.Names) == 0:
		r.Problem, r.Incomplete = b.Problem, !b.Unreadable
		if b.Unreadable {
			err = fmt.Errorf("%w: %s: %s", ErrNotCopied, b.Name, b.Problem)
		}
	case there == nil || (b.IsSigned() && !there.IsSigned()) || lacksFiles(c.target, b):
		r.ServerSide, err = copyBackup(ctx, c.source.Repo, c.target.Repo, b, there != nil)
		r.Copied = err == nil
		if err != nil {
			r.Problem, r.Incomplete = err.Error(), errors.Is(err, stream.ErrIncomplete)
			err = fmt.Errorf("copy backup %s: %w", b.Name, err)
		}
	}
	return r, err
}

// withoutNewClearText removes the backups with which clear text would begin in the target, and returns the refusals. Without
// Names, it also refuses a log without encryption.
func (c *copier) withoutNewClearText(ctx context.Context, wanted []*repository.Backup) (_ []*repository.Backup, refused []error) {
	source, target, logs := c.source, c.target, len(c.Names) == 0
	for _, cluster := range repository.Clusters(wanted) {
		isNewClearText := func(b *repository.Backup) bool {
			return b.ClusterID == cluster && b.Problem == "" && !b.Encrypted() && c.have[b.Name] == nil && c.plan.Unwanted[b.Name] == nil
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
		err := checkPrecedent(c.precedent(ctx, cluster, newest), target.Repo, func() (bool, error) {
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

// precedent returns how the target stores a cluster, or the one that it has replaced. newest is its backup in the source, or nil.
func (c *copier) precedent(ctx context.Context, cluster string, newest *repository.Backup) repository.Encryption {
	inTarget := newestIn(ctx, c.target)
	if own := inTarget(cluster); own != repository.NoneKnown || newest == nil {
		return own
	}
	old := precedentOf(inTarget, cluster, func() []timeline.Claim { return newest.Continues })
	if cmp.Or(old, ofPredecessor(ctx, c.target, &newest.Manifest, nil)) == repository.ClearText {
		return repository.ClearText
	}
	return repository.NoneKnown // this cluster may be the older one, and its backups may be from before the encryption began
}

// chooseNamed returns the backups of Names, each once.
func (c *copier) chooseNamed(ctx context.Context) (chosen []*repository.Backup, _ error) {
	for _, name := range c.Names {
		b, _, err := c.source.Choose(ctx, repository.Choice{Cluster: c.Cluster, Name: name})
		if err != nil {
			return nil, err
		}
		if !slices.ContainsFunc(chosen, func(other *repository.Backup) bool { return other.Name == b.Name }) {
			chosen = append(chosen, b)
		}
	}
	return chosen, nil
}

// chooseAll returns all backups of the source, oldest first. Those that the target is proven to have are Assumed.
func (c *copier) chooseAll(ctx context.Context) ([]*repository.Backup, error) {
	if !c.Keep.IsZero() {
		c.plan = retention.PlanCopy(ctx, c.source, c.target, c.Keep, c.Cluster, c.Now())
	}
	known := c.source.CopiedTo(ctx, c.target)
	maps.Copy(known, c.plan.Unwanted)
	read := c.source.ReadEach
	if len(known) == 0 {
		read = c.source.Read // the credentials may not permit reading
	}
	all, err := read(ctx, slices.DeleteFunc(slices.Clone(c.source.Manifests), func(o repository.Object) bool { return known[o.Base] != nil }))
	all = slices.AppendSeq(all, maps.Values(known))
	repository.SortByAge(all)
	return all, err
}

// completeBackups returns, by name, the wanted backups that a repository already has and that
// have no problem.
func completeBackups(ctx context.Context, l *repository.Listing, wanted []*repository.Backup) (map[string]*repository.Backup, error) {
	have, asked := map[string]*repository.Backup{}, map[string]bool{}
	for _, b := range wanted {
		if b.Assumed { // see chooseAll
			have[b.Name] = b
		} else {
			asked[b.Name] = true
		}
	}
	there, err := l.Read(ctx, slices.DeleteFunc(slices.Clone(l.Manifests), func(o repository.Object) bool { return !asked[o.Base] }))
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
	if b.Unreadable {
		return false, errors.New(b.Problem)
	}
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

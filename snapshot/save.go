package snapshot

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"regexp"
	"slices"
	"syscall"
	"time"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/kube"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/internal/output/progress"
	"github.com/etcdkit/etcdkit/snapshot/changelog"
	"github.com/etcdkit/etcdkit/snapshot/codec"
	"github.com/etcdkit/etcdkit/snapshot/internal/stream"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/retention"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

// Defaults of SaveOptions.
const (
	DefaultStallTimeout = 30 * time.Second
	DefaultMaxDuration  = time.Hour
)

// Causes of a failed save.
var (
	ErrOptions  = errors.New("invalid options")
	ErrNoMember = errors.New("no member could provide a snapshot")
	ErrTooLong  = errors.New("the save took longer than --max-duration")
	// ErrNotLocked means that the backup is complete, but has no object lock.
	ErrNotLocked = errors.New("could not be locked")
)

// SaveOptions says how to take a backup. The zero value saves without compression and
// encryption.
type SaveOptions struct {
	codec.Codec
	PartSize int64 // of a multipart upload in bytes; 0 means derived from the size of the database
	Parallel int
	Labels   map[string]string
	Include  Include

	Stage         string     // folder for a temporary copy of the encoded snapshot; "" means none
	LimitUpload   int64      // bytes per second; requires Stage or HoldStream
	HoldStream    bool       // allow a slow upload to keep a read transaction open in etcd
	Keep          bool       // exempt the backup from pruning
	Overwrite     bool       // replace FILE without checks
	SkipUnchanged bool       // only write a small record if nothing has changed since the last backup
	RequireQuorum bool       // fail instead of using a learner, or a member without quorum
	Lock          store.Lock // set on data and manifest after both are stored

	Signing repository.Signing // for the manifest of a file; a repository has its own

	Runs       repository.Runs
	StaleAfter time.Duration // see CleanOptions

	StallTimeout time.Duration // longest time without data from etcd
	MaxDuration  time.Duration // of one stream, during which the member keeps a read transaction open

	// Copy, if set, is called before each attempt with the size of the database. The writer that it
	// returns receives the snapshot as etcd sends it.
	Copy func(size int64) io.Writer

	// Supersede are earlier lineages that the cluster replaces on purpose, see repository.Manifest, and the short IDs of backups
	// whose keys were deleted on purpose. timeline.AllLosses stands for all of them.
	Supersede []string
	// Queue, if set, says whether the cluster is only a queue, for which it is normal to be emptied. Later saves inherit that.
	Queue *bool
	// Apart, if set, is called after Continues. It returns a lineage whose log the cluster is known not to continue, or "".
	Apart func() string
	// Continues, if set, is called after the snapshot. It returns a lineage whose log the cluster is proven to
	// continue, or "". It gets the lineage that the save has proven in this way. A contradiction overrides this proof.
	Continues func(logged string) string
	// Confirm, if set, is called with a member before its snapshot. After an error, the next member is used.
	Confirm func(context.Context, Client) error
	// LastSave, if set, makes a save to a repository return ErrClearText instead of beginning clear text there. It returns how
	// this machine has last stored a cluster in the repository, and is called if that cannot be listed. "" stands for any cluster.
	LastSave func(cluster string) repository.Encryption
	// HasSecretKey says that the settings of the repository name a secret key. With LastSave, its first backup must be encrypted.
	HasSecretKey bool
	// SecretKeys, if set, is called when the public key has changed since the previous backup.
	SecretKeys func() SecretKeys
	// Base and Required are set by an archiver, as in repository.Writer.
	Base     changelog.Role
	Required bool

	examineFile bool // the stored file can be examined, so the snapshot gets the full check

	Target  string // as the user has named it, for the commands in warnings
	Context string // see repository.Writer

	Host, ToolVersion string
	Now               func() time.Time
	Progress          progress.Func
}

// GuardsClearText reports whether a backup would be clear text without permission.
func (o SaveOptions) GuardsClearText() bool { return o.LastSave != nil && len(o.Recipients) == 0 }

// plan sets the defaults of options and checks them.
func (o SaveOptions) plan() (SaveOptions, error) {
	if o.StallTimeout <= 0 {
		o.StallTimeout = DefaultStallTimeout
	}
	if o.MaxDuration <= 0 {
		o.MaxDuration = DefaultMaxDuration
	}
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.Progress == nil {
		o.Progress = progress.Discard
	}
	if o.LimitUpload > 0 && o.Stage == "" && !o.HoldStream {
		return o, hint.With(fmt.Errorf("%w: etcd would keep a read transaction open until the rate-limited upload ends", ErrOptions),
			"use --stage DIR to store the snapshot locally before the upload, or --hold-stream to accept this")
	}
	if err := o.Include.Check(o.Codec); err != nil {
		return o, err
	}
	for key := range o.Labels {
		if !validLabel(key) {
			return o, fmt.Errorf("%w: invalid label key %q: want up to 63 letters, digits, '.', '_', '-' and '/', with a letter or digit first", ErrOptions, key)
		}
	}
	if _, err := codec.ParseCompression(o.Compression); err != nil {
		return o, fmt.Errorf("%w: %w", ErrOptions, err)
	}
	return o, nil
}

// Saved is the result of a save.
type Saved struct {
	Manifest  *repository.Manifest
	Unchanged bool           // no backup was stored; Manifest describes the last one, which is still current
	Failed    []*MemberError // members that could not provide a snapshot
	Warnings  []string
	Notes     []string
	Cleaned   []retention.Leftover // leftovers of earlier runs
	Included  int                  // number of files that were stored with the backup
	Omitted   []error              // why some files of SaveOptions.Include were not stored
	Path      string               // the file that SaveFile has written
	Doubt     error                // why that is not the file that was asked for

	NewRepository     bool // the repository had no backups
	ForeignRepository bool // it had only backups of other clusters, which this one does not seem to replace

	target    string              // see SaveOptions
	queue     *bool               // see SaveOptions
	after     position            // of the cluster, after the snapshot
	replaced  bool                // see candidate
	flawless  *mvccdb.Flawless    // see candidate
	before    *repository.Listing // from before the snapshot; nil if it is unknown
	supersede []string            // see SaveOptions
	apart     []string            // lineages whose logs of changes contradict the snapshot
	logged    string              // lineage whose log of changes leads to the snapshot
	lastBase  *repository.Backup  // see keeper.hiddenBase

	zeroed       *mvccdb.ZeroedValues       // see candidate
	destroyedKey []byte                     // that of the first destroyed value
	damage       *repository.DestroyedError // of the first save of sparingDamage, if other members were asked
	spared       string                     // the name of that backup, if this is the second one

	acceptsAll  bool // supersede had timeline.AllLosses
	isWriteOnly bool // the credentials cannot read the earlier backups

	encryption []*kube.EncryptionConfig // among the stored files
}

// Save saves a snapshot in a repository: first the data, then the manifest, then the locks.
// Before that, it removes leftovers of dead runs.
func Save(ctx context.Context, src Source, repo store.Store, opts SaveOptions) (*Saved, error) {
	opts, err := opts.plan()
	if err != nil {
		return nil, err
	}
	opts.Target = cmp.Or(opts.Target, repo.URL())
	_, folder := repository.FolderOf(repo)
	opts.examineFile = folder && opts.Plain()
	k := &keeper{repo: repo, opts: opts, endpoints: src.Endpoints}
	k.run, err = opts.Runs.Start(repository.NewRun(), repository.RunFile{Repository: repository.PlaceOf(repo)})
	if errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.EROFS) { // usual in a container
		k.notes = append(k.notes, err.Error()+"; if this run is killed, its leftovers stay longer. XDG_STATE_HOME selects another directory")
	} else if err != nil {
		k.warn(err)
	}
	// This also checks that the store can be reached before a stream is opened.
	if err := k.clean(ctx); err != nil {
		k.run.End()
		return nil, fmt.Errorf("save snapshot: %w", err)
	}
	if k.listing != nil {
		k.logs, k.clusters = k.listing.Logs, k.listing.Clusters()
	}
	if id := output.ID(src.Presumed); src.Presumed != 0 && !slices.Contains(k.clusters, id) && (k.listing == nil || len(k.clusters) > 0) {
		k.run.End()
		return nil, hint.With(fmt.Errorf("save snapshot: no endpoint answers, and the repository shows no backup of %s, the cluster of this node's peers", id),
			"if the endpoint is a tunnel, open it; otherwise, add the other members to --endpoints")
	}
	saved, err := src.capture(ctx, opts, k.run.ID, k.sink(ctx))
	if errors.Is(err, store.ErrSendAgain) {
		saved, err = src.capture(ctx, opts, k.run.ID, k.sink(ctx))
	}
	if saved == nil {
		saved = &Saved{}
	}
	saved.before = k.listing
	if k.again && err == nil {
		if err := k.clean(ctx); err != nil {
			k.warn(err) // the backup exists anyway
		}
	}
	saved.Cleaned = k.cleaned
	defer func() {
		saved.Warnings, saved.Notes = append(k.warnings, saved.Warnings...), append(k.notes, saved.Notes...)
	}()
	switch {
	case err != nil:
	case saved.Unchanged:
		err = errors.Join(k.extendLock(ctx, saved.Manifest), k.recordSeen(ctx, saved.Manifest))
	default:
		if err = k.finish(ctx, saved); err == nil {
			saved.NewRepository = k.listing != nil && len(k.clusters) == 0
			k.warnNewCluster(ctx, saved, src.Endpoints)
		}
	}
	if err != nil {
		k.run.Abandon()
		return saved, err
	}
	k.run.End()
	if opts.Include.Node != nil {
		src.warnOfMissingKey(ctx, saved)
	}
	return saved, nil
}

// SaveTo writes a snapshot to w, encoded as opts say. If the member fails after the first
// byte was written, SaveTo fails too, because it cannot start again with another member.
func SaveTo(ctx context.Context, src Source, w io.Writer, opts SaveOptions) (*Saved, error) {
	if opts.Include.isSet() {
		return nil, errIncludeTarget()
	}
	opts, err := opts.plan()
	if err != nil {
		return nil, err
	}
	opts.Target = "FILE" // where the stream ends is unknown
	written := stream.NewCounted(nil)
	return src.capture(ctx, opts, repository.NewRun(), sink{
		put: func(ctx context.Context, _ *repository.Manifest, r io.Reader, _ int64) error {
			written = &stream.Counted{Src: r} // the stream computes its SHA-256
			out := newCancelWriter(ctx, w)
			defer close(out.pieces)
			return codec.Copy(out, written)
		},
		again: func() bool { return written.N == 0 },
	})
}

// copied returns a reader that copies src to Copy.
func (o SaveOptions) copied(src io.Reader, size int64) io.Reader {
	if o.Copy == nil {
		return src
	}
	return io.TeeReader(src, o.Copy(size))
}

// putOptions returns the options for the upload of a snapshot. size is the size of the
// database in bytes.
func (o SaveOptions) putOptions(m *repository.Manifest, size int64) store.PutOptions {
	return store.PutOptions{Size: size, MayShrink: o.Compressed(), PartSize: o.PartSize, Parallel: o.Parallel, Metadata: map[string]string{
		"etcd-version": m.EtcdVersion, "etcd-cluster-id": m.ClusterID, "etcd-member-id": m.MemberID,
		"etcd-revision-before": fmt.Sprint(m.RevisionBefore), "etcdkit-name": m.Name,
	}}
}

// validLabel reports whether key is a valid name of a label.
func validLabel(key string) bool {
	return regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._/-]{0,62}$`).MatchString(key)
}

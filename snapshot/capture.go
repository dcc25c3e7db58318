package snapshot

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"time"

	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/files/freespace"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/internal/stream"
	"github.com/etcdkit/etcdkit/snapshot/repository"
)

var (
	errNoQuorum = errors.New("the member has no quorum, or is a learner")
	errCorrupt  = errors.New("the member has the alarm CORRUPT")
)

// sink stores the encoded bytes of a snapshot.
type sink struct {
	// put stores src. If src does not end with io.EOF, put must not store anything.
	put func(ctx context.Context, m *repository.Manifest, src io.Reader, size int64) error
	// admit, if set, is called first for each member. ErrClearText ends the save, and after another error, the next member is used.
	admit func(ctx context.Context, c *candidate) error
	// begin, if set, is called before the snapshot.
	begin func(ctx context.Context, c *candidate, m *repository.Manifest)
	// stored, if set, is called after put and before the member is asked for its revision.
	stored func(ctx context.Context, c *candidate, m *repository.Manifest)
	// finish, if set, is called last, while the member can still be asked.
	finish func(ctx context.Context, c *candidate, saved *Saved) error
	// skip, if set, returns the manifest of an existing backup that makes a new one
	// unnecessary, or nil.
	skip func(c *candidate) *repository.Manifest
	// again reports whether put can be repeated with another member after a failure; nil
	// means always.
	again func() bool
}

// capture streams a snapshot from the best member into put. If that fails because of the
// member, it tries the next one.
func (s Source) capture(ctx context.Context, opts SaveOptions, run string, put sink) (saved *Saved, err error) {
	usable, failed, err := s.candidates(ctx, opts.StallTimeout)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, closeAll(usable)) }()
	saved = &Saved{target: opts.Target, supersede: opts.Supersede, queue: opts.Queue}
	for _, c := range failed {
		saved.Failed = append(saved.Failed, &MemberError{c.endpoint, c.err})
	}
	for _, c := range usable {
		c.awaitDefrag(ctx, opts.StallTimeout)
		err := c.checkSuits(ctx, opts)
		if err == nil && put.admit != nil {
			err = put.admit(ctx, c)
		}
		if errors.Is(err, ErrClearText) {
			return saved, err
		}
		if err != nil {
			saved.Failed = append(saved.Failed, &MemberError{c.endpoint, err})
			continue
		}
		if put.skip != nil {
			if m := put.skip(c); m != nil {
				saved.Manifest, saved.Unchanged = m, true
				return saved, nil
			}
		}
		m, err := c.save(ctx, opts, run, put)
		if err == nil {
			saved.Manifest, saved.after, saved.replaced, saved.flawless = m, c.after, c.replaced, c.flawless
			saved.zeroed = c.zeroed
			saved.judgeZeros(nil)
			saved.warn(c)
			if put.finish != nil {
				err = put.finish(ctx, c, saved)
			}
			return saved, err
		}
		broken, ok := errors.AsType[*MemberError](err)
		if !ok || ctx.Err() != nil || errors.Is(err, ErrTooLong) || (put.again != nil && !put.again()) {
			return saved, fmt.Errorf("save snapshot: %w", err)
		}
		saved.Failed = append(saved.Failed, broken)
	}
	return saved, fmt.Errorf("save snapshot: %w: %w", ErrNoMember, saved.failures())
}

// checkSuits returns an error if the options exclude the member.
func (c *candidate) checkSuits(ctx context.Context, opts SaveOptions) error {
	switch {
	case opts.RequireQuorum && !c.quorum:
		return errNoQuorum
	case opts.RequireQuorum && c.isCorrupt():
		return errCorrupt
	case opts.Confirm != nil:
		return opts.Confirm(ctx, c.client)
	}
	return nil
}

// failures joins the errors of all failed members.
func (s *Saved) failures() error {
	var errs []error
	var endpoints []string
	for _, f := range s.Failed {
		endpoints, errs = append(endpoints, f.Endpoint), append(errs, f)
	}
	return etcd.JoinByCause(endpoints, errs)
}

// warn adds the warnings about the member that has sent the snapshot.
func (s *Saved) warn(c *candidate) {
	if c.isCorrupt() {
		s.Warnings = append(s.Warnings, c.endpoint+" has the alarm CORRUPT, so this snapshot may have wrong data, and does not count as a good backup; save one from another member")
	}
	if c.unexamined != "" {
		s.Warnings = append(s.Warnings, fmt.Sprintf("the snapshot was stored without a check of its content: %s; verify it:%s", c.unexamined, hint.Command("etcdkit", "snapshot", "verify", s.target)))
	}
	if s.Manifest.MemberLost {
		event := " stopped answering"
		if c.replaced {
			event = " lost data or was replaced"
		}
		s.Warnings = append(s.Warnings, c.endpoint+event+" after it had sent the snapshot; the snapshot is complete. Check the cluster:"+hint.Command("etcdkit", "health"))
	}
	if c.status.IsLearner {
		s.Warnings = append(s.Warnings, fmt.Sprintf(
			"%s is a learner: its data, at revision %d, may be old, so this does not count as a good backup; use the endpoint of a voter", c.endpoint, c.revision))
		return
	}
	if !c.quorum {
		s.Warnings = append(s.Warnings, fmt.Sprintf(
			"no quorum: the snapshot contains the data of %s at revision %d, which may be old, so it does not count as a good backup", c.endpoint, c.revision))
	}
}

// save streams the snapshot of one member into put. The error is a *MemberError if the
// member caused it.
func (c *candidate) save(ctx context.Context, opts SaveOptions, run string, put sink) (*repository.Manifest, error) {
	start := opts.Now().UTC()
	m := &repository.Manifest{
		Schema: repository.Schema, CreatedAt: start.Truncate(time.Millisecond),
		ClusterID: output.ID(c.status.Header.GetClusterId()), MemberID: output.ID(c.status.Header.GetMemberId()), MemberName: c.name,
		Endpoint: c.endpoint, Quorum: c.isReliable(), Corrupt: c.isCorrupt(), EtcdVersion: c.status.Version, StorageVersion: c.status.StorageVersion,
		RevisionBefore: c.revision, Compression: opts.Compression, Recipients: opts.RecipientNames(), Labels: maps.Clone(opts.Labels), Keep: opts.Keep,
		Writer: repository.Writer{Host: opts.Host, Context: opts.Context, Run: run, Base: opts.Base, Required: opts.Required}, ToolVersion: opts.ToolVersion,
		RaftTerm: c.status.RaftTerm, AppliedIndex: c.status.RaftAppliedIndex,
	}
	m.Name = repository.BaseName(start, c.status.Header.GetMemberId(), run)
	m.Data = m.Name + repository.DataSuffix + opts.Ending()
	if put.begin != nil {
		put.begin(ctx, c, m)
	}

	plain, err := c.stream(ctx, opts, m, put)
	if err != nil {
		return nil, err
	}
	m.SnapshotBytes, m.SnapshotSHA256 = plain.Size, plain.Sum
	c.markReplaced(ctx)
	if put.stored != nil {
		put.stored(ctx, c, m)
	}
	if err := c.recordRevisionAfter(context.WithoutCancel(ctx), m); err != nil {
		// The snapshot is complete, and it may be the last one of this cluster.
		m.MemberLost, m.RevisionAfter = true, m.EarliestRevision()
	}
	m.TookSeconds = opts.Now().Sub(start).Seconds()
	return m, nil
}

// stream encodes the snapshot of a member and passes it to put.
func (c *candidate) stream(ctx context.Context, opts SaveOptions, m *repository.Manifest, put sink) (*stream.Checked, error) {
	if opts.Stage != "" && !opts.Compressed() {
		if err := freespace.Require(freespace.ForBackup(ctx), opts.Stage, c.status.DbSize, "--stage"); err != nil {
			return nil, err
		}
	}
	// MaxDuration only limits the stream: an upload from a stage may take longer. The
	// member gets no deadline, because it would end the stream with its own error.
	streamCtx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	putCtx, cancelPut := context.WithCancelCause(ctx)
	defer cancelPut(nil)
	defer time.AfterFunc(opts.MaxDuration, func() {
		cancel(ErrTooLong)
		if opts.Stage == "" { // the upload then determines the speed of the stream
			cancelPut(ErrTooLong)
		}
	}).Stop()
	source, err := c.startDownload(streamCtx, cancel, opts)
	if err != nil {
		return nil, err
	}
	received := opts.copied(source, c.status.DbSize)
	var full *fullCheck
	if opts.examineFile {
		full = startFullCheck(ctx)
	}
	if full != nil {
		defer full.Close()
		received = io.TeeReader(received, full)
	}
	plain := stream.NewChecked(received)
	content := &examination{expected: *m}
	if !opts.examineFile {
		plain.Examiner, plain.Accept = mvccdb.NewExaminer(), content.accept
		defer plain.Close() // after the encoder, which reads it
	}
	encoded, err := opts.Encode(plain)
	if err != nil {
		return nil, err
	}
	stored := stream.NewCounted(encoded)
	if opts.Plain() {
		stored.Hash = nil // the stored bytes are the snapshot, which plain already hashes
	}
	err = opts.staged(putCtx, stored, func(ctx context.Context, src io.Reader) error {
		return put.put(ctx, m, src, c.status.DbSize)
	})
	cancel(nil)                             // stops a pending read
	err = errors.Join(err, encoded.Close()) // waits for the encoder
	if err == nil {
		c.unexamined = content.record(m)
	}
	if err == nil && full != nil {
		c.flawless, _ = full.Finish(ctx) // otherwise, the file is examined
	}
	switch {
	case err != nil:
	case c.flawless != nil:
		c.zeroed = c.flawless.Origins.Zeroed
	case content.found != nil:
		c.zeroed = content.found.Origins.Zeroed
	}
	m.StoredBytes, m.StoredSHA256 = stored.N, plain.Sum
	if !opts.Plain() {
		m.StoredSHA256 = stored.Sum()
	}
	return plain, c.checkStream(plain, err)
}

// checkStream returns nil if the whole snapshot was stored. err is the error of the store, which is that of
// the member if the member has failed.
func (c *candidate) checkStream(plain *stream.Checked, err error) error {
	switch {
	case plain.Err != nil && plain.Err != io.EOF && err != nil && errors.Is(err, plain.Err): //nolint:errorlint // only the bare EOF is an end
		return &MemberError{c.endpoint, plain.Err}
	case err != nil:
		return err
	case plain.Sum == "":
		return fmt.Errorf("save snapshot: %w: the store stopped reading before the end", stream.ErrIncomplete)
	}
	return nil
}

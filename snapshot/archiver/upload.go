package archiver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/archiver/plan"
	"github.com/etcdkit/etcdkit/snapshot/changelog"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

// lastUpload limits the upload of the spool at the end of a run.
const lastUpload = time.Minute

// UploadSpool uploads what an earlier run has left in the spool, and reports failures. It needs no cluster: if that is
// lost, the spool has the only copy of its last changes.
func UploadSpool(ctx context.Context, o Options) {
	o = o.withDefaults()
	owner, stopOwner := startOwner(o)
	defer stopOwner()
	a := &archiver{Options: o, owner: owner}
	out, err := openOutbox(ctx, a)
	if err == nil {
		err = out.close(ctx)
		if m := out.lastStored.Load(); m != nil {
			repository.RefreshIndex(ctx, a.Repository, m.ClusterID)
		}
	}
	if err != nil {
		a.warn("%v", err)
	}
}

// upload uploads the spool whenever a segment was added, until ctx is done.
func (o *outbox) upload(ctx context.Context) {
	if o.spool == nil {
		return
	}
	defer o.stopped.Store(true)
	retry, failing := pause{}, false
	for {
		select {
		case <-ctx.Done():
			return
		case <-o.wake:
		}
		for err := o.uploadAll(ctx); ctx.Err() == nil; err = o.uploadAll(ctx) {
			if err == nil {
				if failing {
					o.note("the repository accepts segments again; the spool is empty")
				}
				retry, failing = pause{}, false
				break
			}
			if !failing {
				o.warnOf(err, "%v; new segments wait in %s", err, o.spool.URL())
			}
			failing = true
			o.stopped.Store(true)
			retry.wait(ctx)
		}
	}
}

// uploadAll uploads the segments in the spool, in the order of their revisions.
func (o *outbox) uploadAll(ctx context.Context) error {
	o.uploading.Lock()
	defer o.uploading.Unlock()
	for _, key := range o.queue() {
		switch err := o.uploadOne(ctx, key); {
		case errors.Is(err, errVanished), changelog.IsDamage(err):
			lost := plan.SegmentLost{Last: changelog.LastIn(key)}
			if base := o.state().base; base != nil {
				lost.Base = base.EarliestRevision()
			}
			o.observe(lost)
			o.warn("gap in the change log: %v", err)
			if changelog.IsDamage(err) {
				o.setAside(ctx, key)
			}
		case err != nil:
			return err
		}
		o.dequeue(key)
	}
	o.stuckAt.Store(nil)
	o.stopped.Store(false)
	o.requestStatus()
	return nil
}

func (o *outbox) uploadOne(ctx context.Context, key string) error {
	m, data, err := readSegment(ctx, o.spool, key)
	switch {
	case errors.Is(err, store.ErrNotExist):
		return o.removeUploaded(ctx, m)
	case err != nil:
		return err
	}
	if end := o.stuckAt.Load(); end == nil || end.Revision != m.First-1 {
		o.stuckAt.Store(&changelog.Mark{Revision: m.First - 1, To: cmp.Or(m.FirstMark, &changelog.Mark{To: o.Save.Now()}).To})
	}
	if err := o.store(ctx, m, data); err != nil {
		return err
	}
	o.stopped.Store(false)
	o.remove(ctx, m)
	return nil
}

// removeUploaded removes a manifest without data, which remains if a run was killed right after the upload. If the repository
// lacks the changes, the data was lost.
func (o *outbox) removeUploaded(ctx context.Context, m *changelog.Manifest) error {
	log := &changelog.Log{Repository: o.Repository, ClusterID: m.ClusterID, Lineage: m.Lineage}
	h, err := log.History(ctx, m.First-1, m.Last)
	if err != nil {
		return err
	}
	if h.Broken != nil {
		return fmt.Errorf("%s: %w: its data is missing in the spool and in the repository", m.Name, changelog.ErrDamaged)
	}
	o.remove(ctx, m)
	return nil
}

// close uploads the spool once more, for a limited time. What is left is uploaded by the next run.
func (o *outbox) close(ctx context.Context) error {
	if o.spool == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), lastUpload)
	defer cancel()
	if err := o.flush(ctx); err != nil {
		o.warn("%v", err)
	}
	return o.lock.Close()
}

// flush uploads the spool at the end of a run. It does not retry after a failure.
func (o *outbox) flush(ctx context.Context) error {
	if o.spool == nil || o.gaveUp {
		return nil
	}
	err := o.uploadAll(ctx)
	o.gaveUp = err != nil && ctx.Err() == nil
	if err != nil {
		segments, _ := o.waiting()
		return fmt.Errorf("the spool %s still contains %s for the next run: %w", o.spool.URL(), output.Count(segments, "segment"), err)
	}
	return nil
}

package verify

import (
	"context"
	"io"
	"sync"

	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/internal/output/progress"
	"github.com/etcdkit/etcdkit/snapshot/internal/stream"
)

// An examination reads every page and revision of a decoded snapshot. That of a local file can begin
// while the file is still being hashed, which takes only one processor.
type examination struct {
	result  func() (examined, error) // examines the snapshot, or waits until that is done
	stream  io.Writer                // gets the snapshot instead of a copy; nil if a file is examined
	cancel  func()
	running sync.WaitGroup
}

type examined struct {
	db     recordReader // nil if the snapshot cannot be opened
	report *mvccdb.Report
	sealed *sealedSecrets
}

// recordReader reads a record of an examined database again.
type recordReader interface {
	RecordAt(offset int64, rev mvccdb.Revision) (mvccdb.Record, error)
}

func newExamination(ctx context.Context, of *stream.Copy, report progress.Func) *examination {
	ctx, cancel := context.WithCancel(ctx)
	return &examination{cancel: cancel, result: sync.OnceValues(func() (examined, error) {
		db, err := mvccdb.Open(of.File, of.Size)
		if err != nil {
			return examined{}, err
		}
		found := examined{db: db, sealed: &sealedSecrets{byKey: map[string]sealedSecret{}}}
		found.report, err = db.Check(ctx, mvccdb.CheckOptions{SkipTrailer: true, GrowFast: true, Progress: report, Collect: found.sealed.collect})
		return found, err
	})}
}

// begin starts the examination in the background. The snapshot must be complete.
func (e *examination) begin() { e.running.Go(func() { _, _ = e.result() }) }

// stop ends an examination whose result is not needed.
func (e *examination) stop() {
	e.cancel()
	e.running.Wait()
}

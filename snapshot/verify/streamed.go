package verify

import (
	"context"
	"errors"
	"io"
	"sync"

	"github.com/etcdkit/etcdkit/internal/files/scratch"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/internal/output/progress"
	"github.com/etcdkit/etcdkit/snapshot/repository"
)

// errNeedsCopy means that the stream has not proved a database flawless. Only a copy shows what is wrong with it.
var errNeedsCopy = errors.New("the database must be examined in a copy")

// canStream reports whether the database can be examined while it is decoded, and would otherwise be copied. A drill
// needs the copy anyway, and without a manifest the file may not be a database.
func (s subject) canStream(opts Options) bool {
	return opts.Level != repository.LevelRestored && s.scratchBytes(opts) > 0
}

// newStreamedExamination returns an examination of the bytes that are written to its stream. Its result may be errNeedsCopy.
func newStreamedExamination(ctx context.Context, size int64, opts Options) (*examination, error) {
	stubs, err := scratch.NewFile(ctx, opts.Scratch, "etcdkit-scratch-")
	if err != nil {
		return nil, errNeedsCopy // which reports an unusable folder
	}
	sealed := &sealedSecrets{byKey: map[string]sealedSecret{}}
	checker := mvccdb.NewStreamChecker(stubs, mvccdb.StreamCheckOptions{Wanted: isSecret, Visit: sealed.add})
	return &examination{
		stream: &progressWriter{Writer: checker, total: size, report: opts.Progress},
		cancel: func() {
			checker.Close()
			_ = stubs.Close() // it is only read
		},
		result: sync.OnceValues(func() (examined, error) {
			flawless, _ := checker.Finish(ctx) // the copy also reports a full disk
			switch {
			case ctx.Err() != nil:
				return examined{}, context.Cause(ctx)
			case flawless == nil:
				return examined{}, errNeedsCopy
			}
			return examined{db: flawless, report: flawless.Report, sealed: sealed}, nil
		}),
	}, nil
}

// progressWriter reports how many bytes were written.
type progressWriter struct {
	io.Writer
	done, total int64
	report      progress.Func
}

func (w *progressWriter) Write(p []byte) (int, error) {
	w.done += int64(len(p))
	w.report(w.done, w.total)
	return w.Writer.Write(p)
}

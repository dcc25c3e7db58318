package histories

import (
	"context"

	"github.com/etcdkit/etcdkit/snapshot/changelog"
)

// backwardLog reads a window of a change log from its end, so that a limit can stop it.
type backwardLog struct {
	*changelog.Log
	window changelog.Window
	rest   changelog.Part   // what has not been read
	parts  []changelog.Part // of rest, nil before it is divided
	isRead bool
}

// readWhile calls read with the newest unread part for as long as its last revision is needed. After an error, the caller
// must read the whole window from its beginning: only the oldest fault says what is missing.
func (l *backwardLog) readWhile(ctx context.Context, isNeeded func(revision int64) bool, read func(changelog.Part) error) (err error) {
	for err == nil && !l.isRead && isNeeded(l.rest.Last) {
		if l.parts == nil {
			l.parts, err = l.Divide(ctx, l.rest)
		}
		if last := len(l.parts) - 1; last >= 0 {
			err = read(l.parts[last])
			l.rest.Last, l.parts = l.parts[last].Begin.Revision, l.parts[:last]
		}
		l.isRead = err != nil || len(l.parts) == 0
	}
	return err
}

package verify

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"syscall"

	etcdutl "go.etcd.io/etcd/etcdutl/v3/snapshot"
	"go.uber.org/zap"

	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/repository"
)

// askEtcdutl adds the opinion of upstream's "etcdutl snapshot status" on a snapshot in which our reader has found no damage.
//
// If the two disagree, the result is unknown and not bad. Either can be wrong, and because of a bad result a
// restore would skip the backup, and a prune could delete it.
func (v verifier) askEtcdutl(ctx context.Context, snapshot *os.File, ours *mvccdb.Report, opts Options) error {
	const check = "etcdutl"
	path, found := pathOf(snapshot)
	if !found {
		v.add(check, repository.ResultSkipped, "the temporary copy has no path, because /proc is not mounted", 0)
		return nil
	}
	start := opts.Now()
	theirs, err := statusByEtcdutl(ctx, path)
	took := opts.Now().Sub(start)
	_, isSystemError := errors.AsType[syscall.Errno](err)
	switch {
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case isSystemError:
		return fmt.Errorf("read %s with etcdutl: %w", v.Name, err)
	case err != nil:
		v.add(check, repository.ResultUnknown, "etcdkit finds no damage, but upstream's check fails: "+withoutData(err), took)
	case theirs.Hash != ours.Hash || theirs.TotalKey != ours.LiveRecords:
		v.add(check, repository.ResultUnknown, fmt.Sprintf("upstream's check finds %s and the hash %x, but our own finds %d and %x",
			output.Count(theirs.TotalKey, "key"), theirs.Hash, ours.LiveRecords, ours.Hash), took)
	default:
		v.add(check, repository.ResultOK, "upstream's check agrees", took)
	}
	return nil
}

// statusByEtcdutl returns when ctx ends. Upstream's function cannot be interrupted, so it then goes on in the background.
func statusByEtcdutl(ctx context.Context, path string) (etcdutl.Status, error) {
	type answer struct {
		status etcdutl.Status
		err    error
	}
	answers := make(chan answer, 1)
	go func() {
		status, err := etcdutl.NewV3(zap.NewNop()).Status(path)
		answers <- answer{status, err}
	}()
	select {
	case a := <-answers:
		return a.status, a.err
	case <-ctx.Done():
		return etcdutl.Status{}, context.Cause(ctx)
	}
}

// withoutData returns the first words of an error of etcdutl. The rest can quote keys and values.
func withoutData(err error) string {
	message := err.Error()
	if end := strings.IndexAny(message, ",:\"\n"); end >= 0 {
		return message[:end]
	}
	return message
}

// pathOf returns a path that opens the same file. A temporary copy has no name, except on Windows.
func pathOf(file *os.File) (path string, found bool) {
	own, err := file.Stat()
	if err != nil {
		return "", false
	}
	if named, err := os.Stat(file.Name()); err == nil && os.SameFile(own, named) {
		return file.Name(), true
	}
	for _, folder := range []string{"/proc/self/fd/", "/dev/fd/"} {
		path := fmt.Sprint(folder, file.Fd())
		if _, err := os.Stat(path); err == nil {
			return path, true
		}
	}
	return "", false
}

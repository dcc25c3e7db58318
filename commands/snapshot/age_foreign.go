package snapshot

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/sources"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/snapshot/verify"
)

// withForeign takes the snapshots of other tools into account. verdict is that on etcdkit's own backups. Without --foreign,
// it only says that a failed check has left them out.
func (f *ageFlags) withForeign(ctx context.Context, a *app.App, repo *sources.Source, age *repository.Freshness, verdict error) error {
	isTooOld := errors.Is(verdict, repository.ErrTooOld)
	if mayCount := f.foreign && verdict == nil; !isTooOld && !mayCount {
		return verdict
	}
	found, err := repository.ReadContents(ctx, repo.Store, "")
	if err != nil {
		age.OK = false
		return cmp.Or(verdict, sources.Unreachable(err))
	}
	foreign := slices.DeleteFunc(findForeign(ctx, a, found), isBeingWritten)
	if len(foreign) == 0 {
		return verdict
	}
	if !f.foreign {
		return hint.Append(verdict, fmt.Sprintf("left out %s of other tools; to count them, add --foreign", output.Count(len(foreign), "snapshot")))
	}
	newest := foreign[len(foreign)-1]
	if newest.ModifiedAt.Before(age.NewestAt) {
		return verdict
	}
	err = judgeForeign(ctx, a, repo.Store, newest, age)
	age.OK, age.Problems = err == nil, nil
	if err != nil {
		age.Problems = []string{err.Error()}
	}
	return err
}

// isBeingWritten reports whether a snapshot has the name that etcd's client gives it until it is complete.
func isBeingWritten(f repository.Foreign) bool { return strings.HasSuffix(f.Name, ".part") }

// judgeForeign reads a snapshot of another tool. If it is whole, it becomes the newest and the verified backup.
func judgeForeign(ctx context.Context, a *app.App, repo store.Store, f repository.Foreign, age *repository.Freshness) error {
	name := store.WithSlash(repo.URL()) + f.Name
	file := &repository.Single{Store: repository.WithoutSigning(repo), Key: f.Name, Size: f.StoredBytes}
	v, err := verify.Object(ctx, file, name, verify.Options{Level: repository.LevelDecoded, Now: a.Now})
	if err == nil {
		err = judgeVerified([]*repository.Verification{v})
	}
	if err != nil {
		reason := "to see the reason:" + hint.Command("etcdkit", "snapshot", "verify", name)
		if errors.Is(err, cli.ErrVerdict) {
			return cli.Verdict(hint.With(fmt.Errorf("the newest snapshot, %s, is not whole", f.Name), "%s", reason))
		}
		return cli.CannotTell(hint.Replace(fmt.Errorf("the newest snapshot, %s, cannot be checked: %w", f.Name, err), "%s", reason))
	}
	if repository.InFuture(f.ModifiedAt, a.Now()) {
		return judgeAge(fmt.Errorf("%w: %s has a time in the future", repository.ErrClock, f.Name))
	}
	seconds := max(0, a.Now().Sub(f.ModifiedAt).Seconds())
	age.Newest, age.NewestAt, age.AgeSeconds = f.Name, f.ModifiedAt, &seconds
	age.Verified, age.VerifiedAt, age.VerifiedAgeSeconds = f.Name, f.ModifiedAt, &seconds
	age.LogRevision, age.LogEnd, age.LogMark = 0, time.Time{}, nil
	for _, limit := range []float64{age.MaxSeconds, age.VerifiedMaxSeconds} {
		if limit > 0 && seconds > limit {
			err := fmt.Errorf("%w: the newest snapshot, %s, is %s old; the limit is %s",
				repository.ErrTooOld, f.Name, output.Elapsed(a.Now().Sub(f.ModifiedAt)), output.Seconds(limit))
			return cli.Verdict(hint.With(err, "check the job of the tool that takes these snapshots"))
		}
	}
	return nil
}

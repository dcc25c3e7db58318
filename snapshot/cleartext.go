package snapshot

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/kube"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/codec"
	"github.com/etcdkit/etcdkit/snapshot/internal/stream"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

// ErrClearText means that nothing was stored, because clear text would begin in a repository without permission.
var ErrClearText = errors.New("refusing to store clear text")

// ErrSecretsInBucket is the ErrClearText for a repository that may have no key yet.
var ErrSecretsInBucket = fmt.Errorf("%w in a bucket", ErrClearText)

// precedent is what is known about the backups in a repository.
type precedent struct {
	newest       repository.Encryption // of the cluster in question
	hasClearText bool                  // of any cluster
}

// precedentIn reads the precedent for a cluster; "" stands for any.
func precedentIn(ctx context.Context, l *repository.Listing, cluster string) precedent {
	return precedent{newest: l.Of(cluster).NewestEncryption(ctx), hasClearText: l.HasClearText()}
}

// check decides whether a backup without encryption may follow. It calls hasSecrets only if the answer matters.
func (p precedent) check(repo store.Store, hasSecrets func() (bool, error)) error {
	if p.newest == repository.Encrypted {
		return fmt.Errorf("%w: the newest backup of this cluster in %s is encrypted", ErrClearText, repo.URL())
	}
	if _, isFolder := repository.FolderOf(repo); isFolder || p.hasClearText || p.newest == repository.ClearText {
		return nil
	}
	switch found, err := hasSecrets(); {
	case err != nil:
		return hint.Append(fmt.Errorf("look for Kubernetes Secrets before storing clear text in a bucket: %w", err), "to skip this check, add --allow-clear-text")
	case found:
		return fmt.Errorf("%w: the data has Kubernetes Secrets, and no unencrypted backup is known to be in %s", ErrSecretsInBucket, repo.URL())
	}
	return nil
}

// checkClearText refuses to begin clear text with the snapshot of a member.
func (k *keeper) checkClearText(ctx context.Context, c *candidate) error {
	if !k.opts.GuardsClearText() {
		return nil
	}
	of := func(cluster string) precedent {
		if k.listing != nil {
			return precedentIn(ctx, k.listing, cluster)
		}
		return precedent{newest: k.opts.LastSave(cluster)}
	}
	p := of(output.ID(c.status.Header.GetClusterId()))
	if p.newest == repository.NoneKnown { // a restore gives the same cluster a new ID
		claims, _ := readClaimsOf(ctx, c) // the save notes this error later
		for _, claim := range slices.Backward(claims) {
			p = of(claim.ClusterID)
			if p.newest != repository.NoneKnown {
				break
			}
		}
	}
	if p.newest == repository.NoneKnown && k.followsEncrypted(ctx, c) {
		p.newest = repository.Encrypted
	}
	return p.check(k.repo, func() (bool, error) {
		ctx, cancel := context.WithTimeout(ctx, k.opts.StallTimeout)
		defer cancel()
		found, err := kube.HasSecrets(ctx, c.client)
		if etcd.Is(err, rpctypes.ErrPermissionDenied) || etcd.Is(err, rpctypes.ErrUserEmpty) {
			return false, nil // only root gets a snapshot, and that error names the cause
		}
		return found, err
	})
}

// followsEncrypted reports whether a cluster without backups has taken the place of one whose last backup is encrypted. A
// restore by hand leaves no claim, so only the address or the context shows that.
func (k *keeper) followsEncrypted(ctx context.Context, c *candidate) bool {
	if k.listing == nil {
		return false
	}
	own := &repository.Manifest{Endpoint: c.endpoint, Writer: repository.Writer{Host: k.opts.Host, Context: k.opts.Context}}
	old := predecessor(own, k.listing.LastOfEach(ctx), k.endpoints)
	return old != nil && old.Encrypted()
}

// backupHasSecrets reports whether a backup without encryption has a Kubernetes Secret.
func backupHasSecrets(ctx context.Context, repo store.Store, b *repository.Backup) (bool, error) {
	body, _, err := repo.Get(ctx, b.Key(b.Data))
	if err != nil {
		return false, err
	}
	defer body.Close()
	plain, _, err := codec.Decode(stream.WithContext(ctx, body), nil)
	if err != nil {
		return false, err
	}
	defer plain.Close()
	unpacked := &stream.Copy{Flag: "TMPDIR"}
	defer unpacked.Remove()
	if err := unpacked.Fill(plain); err != nil {
		return false, err
	}
	return fileHasSecrets(ctx, unpacked, b.SnapshotBytes)
}

// fileHasSecrets reports whether a snapshot has any revision of a Kubernetes Secret.
func fileHasSecrets(ctx context.Context, unpacked *stream.Copy, size int64) (found bool, err error) {
	db, err := mvccdb.Open(unpacked.File, size)
	if err != nil {
		return false, err
	}
	search := func(b *mvccdb.Batch) (bool, error) {
		return slices.ContainsFunc(b.Records, func(r mvccdb.Record) bool { return kube.IsSecret(r.Key, r.Value) }), nil
	}
	err = mvccdb.Scan(ctx, db, mvccdb.Options{Buckets: []string{mvccdb.KeyBucket}}, search, func(inBatch bool) error {
		found = found || inBatch
		return nil
	})
	return found, err
}

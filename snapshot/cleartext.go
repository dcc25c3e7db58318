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
	"github.com/etcdkit/etcdkit/snapshot/timeline"
)

// ErrClearText means that nothing was stored, because clear text would begin in a repository without permission.
var ErrClearText = errors.New("refusing to store clear text")

// ErrSecretsInBucket is the ErrClearText for a repository that may have no key yet.
var ErrSecretsInBucket = fmt.Errorf("%w in a bucket", ErrClearText)

// precedentOf returns how the newest backup of a cluster is stored, or else that of a cluster that it continues: a restore gives
// the same cluster a new ID. claims is called only if that matters.
func precedentOf(newest func(cluster string) repository.Encryption, cluster string, claims func() []timeline.Claim) repository.Encryption {
	if own := newest(cluster); own != repository.NoneKnown {
		return own
	}
	for _, claim := range slices.Backward(claims()) {
		if old := newest(claim.ClusterID); old != repository.NoneKnown {
			return old
		}
	}
	return repository.NoneKnown
}

// newestIn returns a function that says how the newest backup of a cluster in a listing is stored; "" stands for any cluster.
func newestIn(ctx context.Context, l *repository.Listing) func(cluster string) repository.Encryption {
	return func(cluster string) repository.Encryption { return l.Of(cluster).NewestEncryption(ctx) }
}

// ofPredecessor returns how the last backup of the cluster is stored whose place that of m has taken. A restore by hand leaves no
// claim, so only the address or the context shows that.
func ofPredecessor(ctx context.Context, l *repository.Listing, m *repository.Manifest, endpoints []string) repository.Encryption {
	old := predecessor(m, l.LastOfEach(ctx), endpoints)
	byAddress := *m
	byAddress.Writer.Context = ""
	switch {
	case old == nil:
		return repository.NoneKnown
	case old.Encrypted():
		return repository.Encrypted
	case old.Writer.Host == m.Writer.Host, byAddress.MaySucceed(&old.Manifest, endpoints): // many clusters have the same name for their context
		return repository.ClearText
	}
	return repository.NoneKnown
}

// checkPrecedent decides whether a backup without encryption may follow the precedent of its cluster. It calls hasSecrets only if
// the answer matters.
func checkPrecedent(precedent repository.Encryption, repo store.Store, hasSecrets func() (bool, error)) error {
	if precedent == repository.Encrypted {
		return fmt.Errorf("%w: the newest backup of this cluster in %s is encrypted", ErrClearText, repo.URL())
	}
	if _, isFolder := repository.FolderOf(repo); isFolder || precedent == repository.ClearText {
		return nil
	}
	switch found, err := hasSecrets(); {
	case err != nil:
		return hint.Append(fmt.Errorf("look for Kubernetes Secrets before storing clear text in a bucket: %w", err), "to skip this check, add --allow-clear-text")
	case found:
		return fmt.Errorf("%w: the data has Kubernetes Secrets, or will have them, and no unencrypted backup of this cluster is known to be in %s", ErrSecretsInBucket, repo.URL())
	}
	return nil
}

// checkClearText refuses to begin clear text with the snapshot of a member.
func (k *keeper) checkClearText(ctx context.Context, c *candidate) error {
	if !k.opts.GuardsClearText() {
		return nil
	}
	newest := k.opts.LastSave
	if k.listing != nil {
		newest = newestIn(ctx, k.listing)
	}
	precedent := precedentOf(newest, output.ID(c.status.Header.GetClusterId()), func() []timeline.Claim {
		claims, _ := readClaimsOf(ctx, c) // the save notes this error later
		return claims
	})
	if precedent == repository.NoneKnown && k.listing != nil {
		own := &repository.Manifest{Endpoint: c.endpoint, Writer: repository.Writer{Host: k.opts.Host, Context: k.opts.Context}}
		precedent = ofPredecessor(ctx, k.listing, own, k.endpoints)
	}
	if precedent == repository.NoneKnown && newest("") == repository.Encrypted { // it may have been restored on a new address
		return fmt.Errorf("%w: this is the first backup of this cluster in %s, and the newest backup there is encrypted", ErrClearText, k.repo.URL())
	}
	if precedent == repository.NoneKnown && k.opts.HasSecretKey {
		return fmt.Errorf("%w: the repository %s has a secret key, but no public key", ErrClearText, k.repo.URL())
	}
	return checkPrecedent(precedent, k.repo, func() (bool, error) {
		ctx, cancel := context.WithTimeout(ctx, k.opts.StallTimeout)
		defer cancel()
		found, err := kube.MayHoldSecrets(ctx, c.client)
		if etcd.Is(err, rpctypes.ErrPermissionDenied) || etcd.Is(err, rpctypes.ErrUserEmpty) {
			return false, nil // only root gets a snapshot, and that error names the cause
		}
		return found, err
	})
}

// backupHasSecrets is fileHasSecrets for a backup without encryption.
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
	if err := unpacked.Fill(ctx, plain); err != nil {
		return false, err
	}
	return fileHasSecrets(ctx, unpacked, b.SnapshotBytes)
}

// fileHasSecrets reports whether a snapshot has any revision of a Kubernetes Secret. All data of an API server counts as such,
// because this snapshot would permit the later ones.
func fileHasSecrets(ctx context.Context, unpacked *stream.Copy, size int64) (found bool, err error) {
	db, err := mvccdb.Open(unpacked.File, size)
	if err != nil {
		return false, err
	}
	type evidence struct {
		kube.Finder
		hasSecret bool
	}
	search := func(b *mvccdb.Batch) (*evidence, error) {
		e := &evidence{}
		for _, r := range b.Records {
			e.Add(r.Key, r.Value)
			e.hasSecret = e.hasSecret || kube.IsUsualSecret(r.Key)
		}
		return e, nil
	}
	var all kube.Finder
	err = mvccdb.Scan(ctx, db, mvccdb.Options{Buckets: []string{mvccdb.KeyBucket}}, search, func(e *evidence) error {
		all.Merge(&e.Finder)
		found = found || e.hasSecret
		return nil
	})
	return found || len(all.Prefixes()) > 0, err
}

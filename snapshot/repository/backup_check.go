package repository

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"aead.dev/minisign"

	"github.com/etcdkit/etcdkit/snapshot/internal/stream"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

// KeyNames returns a text that is equal for backups with the same recipients and the same signing key. It reads the signature, but does
// not verify it.
func (b *Backup) KeyNames(ctx context.Context, repo store.Store) (string, error) {
	names := slices.Sorted(slices.Values(b.Recipients))
	if b.IsSigned() {
		var signature minisign.Signature
		raw, err := readObject(ctx, repo, b.Key(b.Name+ManifestSuffix+SignatureSuffix), maxSignature)
		if err == nil {
			err = signature.UnmarshalText(raw)
		}
		if err != nil {
			return "", fmt.Errorf("read the signature of backup %s: %w", b.Name, err)
		}
		names = append(names, keyID(signature.KeyID))
	}
	return strings.Join(names, "\n"), nil
}

// IsTrusted reports whether the manifest can be read from the [Trusted] part of a repository.
func (b *Backup) IsTrusted(ctx context.Context, repo store.Store) bool {
	_, err := readSmall(ctx, Trusted(repo), b.Key(b.Name+ManifestSuffix))
	return err == nil
}

// IsIntact reports whether the stored data can be read and matches the manifest. It needs no identity.
func (b *Backup) IsIntact(ctx context.Context, repo store.Store) bool {
	return b.CheckStored(ctx, repo) == nil
}

// CheckStored returns stream.ErrIncomplete if the stored data differs from the manifest, or the error of reading it.
func (b *Backup) CheckStored(ctx context.Context, repo store.Store) error {
	body, _, err := repo.Get(ctx, b.Key(b.Data))
	if err != nil {
		return err
	}
	defer body.Close()
	defer context.AfterFunc(ctx, func() { _ = body.Close() })() // ends the copy
	stored := stream.NewCounted(body)
	if _, err = io.Copy(io.Discard, stored); err == nil && stored.Sum() != b.StoredSHA256 {
		return fmt.Errorf("read %s: %w: %w", b.Name, stream.ErrIncomplete, errOther)
	}
	return err
}

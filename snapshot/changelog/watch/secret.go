package watch

import (
	"context"
	"crypto/aes"
	"crypto/cipher"
	"crypto/sha256"
	"errors"
	"fmt"
	"strings"

	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/internal/etcd/etcdlock"
	"github.com/etcdkit/etcdkit/snapshot/changelog"
)

// A hash of a transaction would let readers of the repository guess its values. The writer of an encrypted log therefore
// encrypts the hash with a secret that is stored in the cluster. The next writer reads the secret from the cluster's history.

// LockKey is the prefix of the archiver's lock in etcd. It is outside the prefix of Kubernetes. The key of
// each run has such a secret as its value.
const LockKey = etcdlock.Prefix + "archive"

// HasLockSecret reports whether the hash is encrypted with the value of a lock. With any other key, a forged manifest could
// test a guess of its value.
func (p Position) HasLockSecret() bool {
	e := p.Proof.EncryptedContent
	return e != nil && strings.HasPrefix(e.Key, LockKey+"/")
}

// ReadSecret reads a key whose value is random, for Follower.Secret. It returns nil if the key is missing or has no value.
// Revision 0 selects the current value.
func ReadSecret(ctx context.Context, c Client, key string, revision int64) (*mvccpb.KeyValue, error) {
	ctx, cancel := context.WithTimeout(ctx, markTimeout)
	defer cancel()
	found, err := c.Get(ctx, key, clientv3.WithRev(revision))
	if err != nil {
		return nil, fmt.Errorf("read the key %q: %w", key, err)
	}
	if len(found.Kvs) == 0 || len(found.Kvs[0].GetValue()) == 0 {
		return nil, nil
	}
	return found.Kvs[0], nil
}

// newCipher returns an authenticated cipher whose key is derived from a random secret.
func newCipher(secret []byte) (cipher.AEAD, error) {
	key := sha256.Sum256(secret)
	block, err := aes.NewCipher(key[:])
	if err != nil {
		return nil, err
	}
	return cipher.NewGCMWithRandomNonce(block)
}

// ProofOf returns the hash of a transaction in the form that the repository may contain. The proof is empty if the
// hash must be encrypted, and that is impossible.
func (f *Follower) ProofOf(content string) (proof changelog.ContentProof) {
	if len(f.Codec.Recipients) == 0 || content == "" {
		return changelog.ContentProof{LastContent: content}
	}
	if c, err := newCipher(f.Secret.GetValue()); err == nil && f.Secret != nil {
		proof.EncryptedContent = &changelog.EncryptedHash{
			Key: string(f.Secret.GetKey()), Revision: f.Secret.GetModRevision(), Hash: c.Seal(nil, nil, []byte(content), nil),
		}
	}
	return proof
}

// WithContent completes the position with the hash that an earlier run has encrypted. LastContent stays empty if the cluster
// has compacted a deleted or overwritten secret. The error is ErrHistory if the cluster never contained the secret, and ErrCompacted if the
// end of the log is compacted.
func (p Position) WithContent(ctx context.Context, c Client) (Position, error) {
	e := p.Proof.EncryptedContent
	if p.LastContent != "" || e == nil {
		return p, nil
	}
	secret, err := ReadSecret(ctx, c, e.Key, e.Revision)
	if errors.Is(err, rpctypes.ErrCompacted) {
		secret, err = ReadSecret(ctx, c, e.Key, p.First-1)
		if err == nil && secret.GetModRevision() != e.Revision {
			return p, nil
		}
	}
	switch {
	case errors.Is(err, rpctypes.ErrCompacted):
		return p, ErrCompacted
	case err != nil && !errors.Is(err, rpctypes.ErrFutureRev):
		return p, err
	}
	opener, err := newCipher(secret.GetValue())
	if err != nil {
		return p, err
	}
	content, err := opener.Open(nil, nil, e.Hash, nil)
	if err != nil {
		return p, fmt.Errorf("%w: revision %d lacks the lock of the previous run", ErrHistory, e.Revision)
	}
	p.LastContent = string(content)
	return p, nil
}

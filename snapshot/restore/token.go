package restore

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"strconv"
	"strings"

	"github.com/etcdkit/etcdkit/internal/hint"
)

// The default token is tokenPrefix and the first tokenDigits digits of the snapshot's SHA-256. If the
// bump is not the automatic one, tokenBump and the bump follow.
const (
	tokenPrefix = "etcdkit-"
	tokenDigits = 12
	tokenBump   = "-bump-"
)

// Token returns the cluster token that a restore with the automatic bump uses if Options.Token is empty.
// It is derived from the database, from the entries of the log that were applied,
// and from the options that change the data. All members that are restored from one snapshot get the same token. It
// differs from the token of the old cluster, so a member that still has old data
// cannot join.
func (c *Copied) Token() string {
	sum := c.DatabaseSHA256
	if c.Replayed != nil && c.Replayed.Entries > 0 {
		sum = sha256.Sum256(append(sum[:], c.Replayed.digest[:]...))
	}
	if c.toRevision > 0 {
		sum = sha256.Sum256(fmt.Appendf(sum[:], "to revision %d %x", c.toRevision, c.changes))
	}
	if c.toRevision > 0 && c.leaseTTL > 0 && c.leaseTTL != DefaultLeaseTTL {
		sum = sha256.Sum256(fmt.Appendf(sum[:], "lease %d", c.leaseTTL))
	}
	if c.variant != "" {
		sum = sha256.Sum256(append(sum[:], c.variant...))
	}
	return tokenPrefix + hex.EncodeToString(sum[:])[:tokenDigits]
}

// IsToken reports whether token has the form of a default token.
func IsToken(token string) bool {
	token, _, _ = strings.Cut(token, tokenBump)
	digits, ok := strings.CutPrefix(token, tokenPrefix)
	return ok && len(digits) == tokenDigits && strings.Trim(digits, "0123456789abcdef") == ""
}

// selectToken returns the token of a restore with a bump. If members with different bumps got one token, they would form
// a cluster that looks healthy, although a transaction that compares revisions succeeds only on some of them.
func (c *Copied) selectToken(opts Options, bump uint64) (string, error) {
	own := c.Token()
	if bump != UsualBump {
		own += tokenBump + strconv.FormatUint(bump, 10)
	}
	if err := c.checkTokenSource(opts); err != nil {
		return "", err
	}
	if opts.CheckToken && IsToken(opts.Token) && opts.Token != own {
		return "", hint.With(fmt.Errorf("--initial-cluster-token %s belongs to another --bump-revision; the token for this bump is %s", opts.Token, own),
			"restore every member with the same --bump-revision; to change it, run --dry-run with the new bump and without a token, and restore all members again")
	}
	return cmp.Or(opts.Token, own), nil
}

// checkTokenSource returns an error if opts.Token was derived from another snapshot: members restored from two
// snapshots would form one cluster with different data.
func (c *Copied) checkTokenSource(opts Options) error {
	own := c.Token()
	if !opts.CheckToken || !IsToken(opts.Token) || strings.HasPrefix(opts.Token, own) {
		return nil
	}
	return hint.With(fmt.Errorf("--initial-cluster-token %s belongs to another snapshot; the token of this snapshot is %s", opts.Token, own),
		"restore every member from the same snapshot, with the same --to-revision, --unknown-lease-ttl, --compact and --disable-auth")
}

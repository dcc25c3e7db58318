package mvccdb

import (
	"errors"
	"fmt"
	"math/bits"
	"slices"

	"github.com/coreos/go-semver/semver"
	"google.golang.org/protobuf/proto"
)

// BucketNames returns the names of etcd's buckets. etcd creates an empty bucket
// for a name that it does not find, so a damaged name would lose its data.
func BucketNames() []string {
	return []string{KeyBucket, MetaBucket, LeaseBucket, AlarmBucket, ClusterBucket, MembersBucket, removedBucket, AuthBucket, UsersBucket, RolesBucket}
}

const removedBucket = "members_removed"

// The following functions return the names of single records in a bucket. If
// etcd does not find such a record, it assumes that the record was never
// written.

func metaNames() []string {
	return []string{"consistent_index", "term", "confState", "storageVersion", "scheduledCompactRev", "finishedCompactRev"}
}

func clusterNames() []string { return []string{"clusterVersion", "downgrade"} }

func authNames() []string { return []string{"authEnabled", "authRevision"} }

// bucketDamage returns damage for bucket names that are damaged or missing.
// names contains all buckets of a file. isDamaged means that other damage may hide some.
func bucketDamage(names []string, isDamaged bool) (wrong []*Damage) {
	for _, name := range names {
		if known := nearMiss([]byte(name), BucketNames()); known != "" {
			wrong = append(wrong, &Damage{Page: NoPage, What: fmt.Sprintf("bucket %q must be named %q", name, known)})
		}
	}
	missing := "is missing: a bbolt database, but not an etcd database"
	if isDamaged {
		missing = "is missing or unreadable"
	}
	for _, name := range []string{KeyBucket, MetaBucket} {
		if !slices.Contains(names, name) {
			wrong = append(wrong, &Damage{Page: NoPage, What: fmt.Sprintf("bucket %q %s", name, missing)})
		}
	}
	return wrong
}

// maxFlipped is the maximum number of bits in which a damaged name differs from
// the known one. New names of later versions of etcd differ in more bits.
const maxFlipped = 2

// nearMiss returns the original name of a damaged one. It returns "" for a
// known or new name.
func nearMiss(name []byte, known []string) string {
	if slices.Contains(known, string(name)) {
		return ""
	}
	for _, k := range known {
		if len(k) != len(name) {
			continue
		}
		flipped := 0
		for i := range name {
			flipped += bits.OnesCount8(name[i] ^ k[i])
		}
		if flipped <= maxFlipped {
			return k
		}
	}
	return ""
}

// checkName returns an error if the name of a record is damaged.
func checkName(e Element, known []string) error {
	if k := nearMiss(e.RawKey, known); k != "" {
		return fmt.Errorf("record %q must be named %q", e.RawKey, k)
	}
	return nil
}

// checkVersion returns an error if the record does not contain a valid version.
// An empty record is valid.
func checkVersion(e Element) error {
	if len(e.RawValue) == 0 {
		return nil
	}
	if _, err := semver.NewVersion(string(e.RawValue)); err != nil {
		return fmt.Errorf("%q is %q, which is not a version", e.RawKey, e.RawValue)
	}
	return nil
}

var errUnknownField = errors.New("the record is not encoded as etcd encodes it: it has an unknown field")

// decodeKnown decodes a message. It returns an error for a field that etcd would ignore, because one
// changed bit turns a known field into such a one.
func decodeKnown(raw []byte, to proto.Message) error {
	if err := proto.Unmarshal(raw, to); err != nil {
		return err
	}
	all := proto.Size(to)
	if err := (proto.UnmarshalOptions{DiscardUnknown: true}).Unmarshal(raw, to); err != nil {
		return err
	}
	if proto.Size(to) != all {
		return errUnknownField
	}
	return nil
}
